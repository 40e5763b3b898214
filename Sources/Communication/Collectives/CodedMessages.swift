// Holds what all compressed exchanges share: the timing of codecs, and the memory for encoded messages.

internal import Compression
internal import Kernels
internal import Messaging
internal import Platform
internal import SwitchModel

/// How long encoding and decoding take on a modelled clock. Section 3.1.2 of the book assumes that they take no time.
public enum CodecTime: Sendable, Equatable {
    /// Encoding and decoding take no time, as in the book.
    case none
    /// The time that a built-in codec declares for a megabyte, in a training run on the virtual clock. Anywhere else,
    /// coding takes no time.
    case declared
    /// Each call is charged with its real duration on this machine. The modelled time therefore differs between runs.
    case measured
    /// This many seconds for each megabyte that is encoded, and the same for each that is decoded. A megabyte is 10^6
    /// bytes, or 250,000 floats.
    case perMegabyte(seconds: Double)

    /// The seconds to encode or decode this many floats once. Nil for `measured`, where the time is not known in
    /// advance.
    package func seconds(floats: Int) -> Double? {
        switch self {
        case .none, .declared: 0
        case .measured: nil
        case .perMegabyte(let seconds): seconds * Double(4 * floats) / 1e6
        }
    }
}

extension CodecTime: CustomStringConvertible {
    public var description: String {
        switch self {
        case .none: "none"
        case .declared: "declared"
        case .measured: "measured"
        case .perMegabyte(let seconds): "\(seconds)"
        }
    }
}

/// Measures how long a rank encodes and decodes, and charges that time to the modelled clock.
///
/// Reading the clock takes as long as encoding a few hundred floats. So for short vectors only a sample of the calls is
/// measured. The sample is random, because the calls may follow a pattern. With `CodecTime.measured` every call is
/// measured, because each is charged with its own duration.
final class CodingClock {
    let codecTime: CodecTime
    /// The number of floats that were encoded or decoded.
    private(set) var floats = 0
    private var timedCalls = TimedCodecCalls()
    private var callsUntilTimed = 0
    private var randomState: UInt32 = 1
    private let timesAll: Bool
    /// Whether the codec works on the calling thread. See `DelegatingCodec`.
    private let isOnThisThread: Bool
    /// Whether the codecs read lists, so that a call is short however long its vector is.
    var readsLists = false

    init(_ codecTime: CodecTime, isOnThisThread: Bool = true) {
        self.codecTime = codecTime
        self.isOnThisThread = isOnThisThread
        timesAll = codecTime == .measured
    }

    /// The estimated seconds of all encoding and decoding.
    var seconds: Double { timedCalls.seconds(ofAll: floats) }

    /// Runs `body`, which encodes or decodes `count` floats, and returns its error. Sets `seconds` to the duration if
    /// the call is measured.
    @inline(__always) func time(
        _ count: Int, _ seconds: inout Double, _ communicator: Communicator, _ body: () throws(CodecError) -> Void
    ) -> CodecError? {
        floats &+= count
        let fewestAlwaysTimed = 16_384
        let isShort = readsLists || count < fewestAlwaysTimed
        if isShort && !timesAll {
            callsUntilTimed &-= 1
            if callsUntilTimed >= 0 { return Self.failure(of: body) }
            // A linear congruential generator. Its top five bits put the next measured call 1 to 32 calls away.
            randomState = randomState &* 1_664_525 &+ 1_013_904_223
            callsUntilTimed = Int(randomState >> 27)
        }
        // Both clocks overestimate: real time includes other threads that had the core, and processor time includes
        // the slow system call that reads it. So the smaller time counts. That system call is skipped for sampled
        // short calls, and for a rank that has its own core on the wall clock.
        let readsThreadTime = isOnThisThread && (timesAll || !isShort) && !communicator.worksInRealTime
        let threadStart = readsThreadTime ? threadSeconds() : nil
        let start = monotonicNanoseconds()
        let failure = Self.failure(of: body)
        seconds = Double(monotonicNanoseconds() - start) / 1e9
        if let threadStart { seconds = min(seconds, threadSeconds() - threadStart) }
        timedCalls.add(seconds: seconds, floats: count)
        return failure
    }

    @inline(__always) private static func failure(of body: () throws(CodecError) -> Void) -> CodecError? {
        do throws(CodecError) {
            try body()
            return nil
        } catch { return error }
    }

    /// Charges the rank's modelled clock for encoding or decoding this many floats. `seconds` is the measured duration,
    /// which counts only with `CodecTime.measured`. If the rank is a straggler, its slowdown applies to this time, too.
    @inline(__always) func charge(_ floats: Int, _ seconds: Double, _ communicator: Communicator) throws {
        if codecTime == .none || !communicator.isModel { return }
        try communicator.compute(seconds: codecTime.seconds(floats: floats) ?? seconds, isStep: false) {}
    }
}

/// The base class of compressed exchanges. It holds one rank's codecs, residuals and encoded messages, and counts their
/// times and sizes.
///
/// A "site" is a point in the exchange at which the rank compresses a part of the vector. Each site has a codec, its
/// own random draws and, with error feedback, a residual.
public class CodedMessages {
    /// The number of elements of a vector, d.
    package let elements: Int
    /// The rank that owns these codecs and messages, from 0.
    public let rank: Int
    /// The number of workers, N, without a dedicated server.
    public let workers: Int
    package let hasFeedback: Bool
    var codecTime: CodecTime { coding.codecTime }
    /// Seconds of processor time spent on encoding and decoding. For short vectors this is an estimate from the elapsed
    /// time of some calls.
    package var codecSeconds: Double { coding.seconds }
    /// The number of floats that were encoded or decoded during `codecSeconds`.
    package var codedFloats: Int { coding.floats }
    /// The size of everything that was encoded, at 4 bytes for each float.
    package private(set) var uncompressedBytes = 0
    /// The size of the encoded messages. `uncompressedBytes / encodedBytes` is the codec's true compression ratio K.
    package private(set) var encodedBytes = 0
    /// The bytes of the encoded messages that this rank has sent or passed on.
    package var sentBytes: Int { sentInExchanges }
    private var sentInExchanges = 0
    /// Bytes of the messages that this rank has sent and received.
    private(set) var exchangedBytes = 0
    /// The number of messages that this rank has sent and received.
    private(set) var exchangedMessages = 0

    /// The bytes of the floats that were encoded, divided by the bytes of their messages; nil before the first message.
    package var compressionRatio: Double? { encodedBytes > 0 ? Double(uncompressedBytes) / Double(encodedBytes) : nil }

    /// Whether this rank's messages to neighbours decoded to zeros for more than the first half of its run. Only
    /// `CompressedGossip` overrides the default.
    package var sentNothing: Bool { false }

    let seed: UInt64
    let sites: CompressionSites
    let messages: MessageSlots
    let coding: CodingClock

    /// `slots` is the number of encoded messages that the instance can hold. Default: one for each compression site.
    init(
        sites: CompressionSites, slots: Int? = nil, elements: Int, rank: Int, workers: Int, hasFeedback: Bool,
        seed: UInt64, codecTime: CodecTime
    ) throws(InputError) {
        self.sites = sites
        self.elements = elements
        self.rank = rank
        self.workers = workers
        self.hasFeedback = hasFeedback
        self.seed = seed
        let usesOtherThread = sites.count > 0 && sites.codec(of: 0).codec is any DelegatingCodec
        coding = CodingClock(codecTime, isOnThisThread: !usesOtherThread)
        let longestMessage = (0..<sites.count).reduce(0) { max($0, sites.codec(of: $1).maximumEncodedBytes) }
        messages = try MessageSlots(count: slots ?? sites.count, capacity: longestMessage)
    }

    /// The size of a site's message in bytes.
    ///
    /// If the size varies, this is the rounded mean of all messages that this rank has sent and received. Before the
    /// first message it is the largest possible size, or with `isTypical` the size for normally distributed numbers.
    func messageBytes(of site: Int, isTypical: Bool = false) -> Int {
        let codec = sites.codec(of: site)
        if codec.fixedBytes != nil { return codec.maximumEncodedBytes }
        if exchangedMessages > 0 { return (exchangedBytes + exchangedMessages / 2) / exchangedMessages }
        return isTypical ? sites.typicalBytes(of: site) : codec.maximumEncodedBytes
    }

    /// Runs an exchange and counts its messages. When this returns or throws, no peer reads posted memory any more.
    func exchange(over communicator: Communicator, _ body: () throws -> Void) throws {
        let sent = communicator.sent
        let received = communicator.received
        // Without a modelled clock, the rank's timeline shows the whole exchange as a transfer, including its coding.
        if !communicator.isModel { communicator.enter(.transfer) }
        defer { if !communicator.isModel { communicator.enter(.computing) } }
        do {
            try body()
            try communicator.completeAll()
        } catch {
            // Waits in `withdraw` before the error unwinds, because peers may still be reading posted memory.
            if !(error is FabricError) { communicator.withdraw(because: error) }
            throw error
        }
        sentInExchanges += communicator.sent.bytes - sent.bytes
        exchangedBytes += communicator.sent.bytes - sent.bytes + communicator.received.bytes - received.bytes
        exchangedMessages +=
            communicator.sent.messages - sent.messages + communicator.received.messages - received.messages
    }

    /// Runs `body`, which encodes or decodes this many floats, and charges the modelled clock as `codecTime` says.
    @inline(__always) final func code(
        _ floats: Int, _ communicator: Communicator, _ body: () throws(CodecError) -> Void
    ) throws {
        var failure: CodecError?
        var seconds = 0.0
        communicator.unpriced { failure = coding.time(floats, &seconds, communicator, body) }
        if let failure { throw failure }
        try coding.charge(floats, seconds, communicator)
    }

    /// Encodes a site's elements of the vector into a message slot, by default the site's own slot.
    final func encode(_ chunk: FloatVector, at site: Int, step: UInt64, into slot: Int? = nil) throws(CodecError) {
        let slot = slot ?? site
        let length = try unsafe sites.encode(chunk, at: site, step: step, into: messages.space(slot))
        keep(length, in: slot, encodedFrom: chunk.count)
    }

    /// Notes that a message of `length` bytes has been written into a slot.
    final func keep(_ length: Int, in slot: Int, encodedFrom floats: Int) {
        messages.setLength(length, of: slot)
        count(floats: floats, encodedBytes: length)
    }

    final func count(floats: Int, encodedBytes bytes: Int) {
        uncompressedBytes += 4 * floats
        encodedBytes += bytes
    }

    /// Receives an encoded message, which `body` reads in place. Throws the error that `body` returns. If `releasing`
    /// is false, the caller must release the message to its sender later.
    @inline(__always) final func receive(
        by codec: SiteCodec, from peer: Int, _ communicator: Communicator, releasing: Bool,
        _ body: (UnsafeRawBufferPointer) -> CodecError?
    ) throws {
        let failure = try unsafe communicator.receive(
            byteCount: codec.fixedBytes, from: peer, releasing: releasing
        ) { bytes -> CodecError? in
            guard bytes.count <= codec.maximumEncodedBytes else {
                return .wrongLength(found: bytes.count, expected: codec.maximumEncodedBytes)
            }
            return unsafe body(bytes)
        }
        if let failure { throw failure }
    }
}

/// Memory for encoded messages, which peers may read. Slots have the same size, and each begins with the length of its
/// message.
final class MessageSlots {
    private let memory: PageBuffer<UInt8>
    private let count: Int
    private let capacity: Int
    /// `stride` is the distance in bytes between two slots. `offset` is the position of the message within its slot.
    private let stride: Int
    private let offset: Int

    /// `Communicator.post` copies messages of up to this many bytes.
    private static let longestCopied = 1_024

    /// Slots for messages of up to `capacity` bytes.
    init(count: Int, capacity: Int) throws(InputError) {
        self.count = count
        self.capacity = capacity
        // Slots for long messages are aligned to pairs of cache lines, to avoid false sharing between their readers.
        // Short messages need no alignment, because peers get copies of them.
        let isLong = capacity > Self.longestCopied
        // The length takes the first 8 bytes of a slot. A long message starts on the next cache line.
        offset = isLong ? 64 : 8
        let alignmentMask = isLong ? 127 : 7
        stride = (offset + capacity + alignmentMask) & ~alignmentMask
        memory = try PageBuffer(count: count * stride, hugePages: true)
    }

    private func start(_ slot: Int) -> UnsafeMutableRawPointer {
        precondition(slot >= 0 && slot < count, "message \(slot) of \(count)")
        return unsafe UnsafeMutableRawPointer(memory.pointer + slot * stride)
    }

    /// The writable memory for the message in a slot.
    func space(_ slot: Int) -> UnsafeMutableRawBufferPointer {
        unsafe UnsafeMutableRawBufferPointer(start: start(slot) + offset, count: capacity)
    }

    subscript(slot: Int) -> UnsafeRawBufferPointer {
        let start = unsafe start(slot)
        return unsafe UnsafeRawBufferPointer(start: start + offset, count: start.load(as: Int.self))
    }

    func setLength(_ length: Int, of slot: Int) { unsafe start(slot).storeBytes(of: length, as: Int.self) }

    /// Copies a message into a slot. It must fit.
    func store(_ message: UnsafeRawBufferPointer, in slot: Int) {
        setLength(message.count, of: slot)
        unsafe space(slot).copyMemory(from: message)
    }
}

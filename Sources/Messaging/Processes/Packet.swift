// Defines what travels between processes. One thread at a time owns a packet.

internal import Platform

/// What a packet is, and the numbers that go with it.
struct PacketHeader: BitwiseCopyable {
    enum Kind: UInt8, BitwiseCopyable {
        /// From one coordinator to another.
        case control
        /// The last packet of a process. The payload is its error, if `detail` is 1.
        case goodbye
        /// A message from rank `from` to rank `to`, on the lane `number`: see `Inbox`. `version` is its stamp.
        case letter
        /// Rank `from` has read letters of rank `to` with the weight `detail`.
        case credit
        /// `detail` ranks have arrived at barrier number `version`.
        case barrier
        /// Rank `from` has ended, after `version` barriers.
        case left
        /// The run has failed. The payload is the reason.
        case failed
        /// The user has asked a process to stop.
        case stop
        /// A rank has begun pause number `version`.
        case pausing
        /// Asks process 0 to count an update: see `Communicator.countUpdate`.
        case count
        /// Requests to the owner of `window`: see `WindowOwner`.
        case read, borrow, giveBack, update, submit
        /// The answer to request `number` of rank `to`.
        case answer
    }

    // The widest fields come first, so that the header fits into `Packet.headerBytes`.
    var byteCount = 0
    /// The sender's `Communicator.endsBefore`.
    var endsBefore = UInt64.max
    var version: UInt64 = 0
    /// An update is dropped if its staleness is at least this. For `submit`: the stamp, and in its answer the progress.
    var bound = UInt64.max
    /// The sending process.
    var process: Int32 = 0
    /// The run that the packet belongs to, counted from 1.
    var run: UInt32 = 0
    var from: Int32 = 0
    var to: Int32 = 0
    /// The index of a window, in the order in which the windows were opened.
    var window: Int32 = 0
    var detail: Int32 = 0
    /// The number of a rank's request.
    var number: UInt32 = 0
    var kind: Kind
    var isClosed = false
    var isUpdate = false

    init(_ kind: Kind, from: Int = 0, to: Int = 0) {
        self.kind = kind
        self.from = Int32(from)
        self.to = Int32(to)
    }

    /// The header of the answer to this request.
    var answer: PacketHeader {
        var answer = PacketHeader(.answer, to: Int(from))
        answer.number = number
        return answer
    }
}

/// A header, and a payload that lies right behind it, or in the memory of a rank.
@safe final class Packet: @unchecked Sendable {
    // Sendable: a thread that hands a packet on does not use it again.

    static let headerBytes = 64
    /// The size from which memory is reused. The kernel would otherwise have to clear new pages for each packet.
    private static let leastReused = 64 << 10
    private static let spare = Locked<[(address: UInt, capacity: Int)]>([])

    private let memory: UnsafeMutableRawPointer
    private let capacity: Int
    private var borrowed: UnsafeMutableRawPointer?

    /// A packet whose payload has `byteCount` arbitrary bytes.
    init(_ header: PacketHeader, byteCount: Int = 0) {
        precondition(MemoryLayout<PacketHeader>.size <= Self.headerBytes, "the header would overlap the payload")
        let needed = Self.headerBytes + byteCount
        let reused =
            needed < Self.leastReused
            ? nil
            : Self.spare.withLock { spare in
                spare.lastIndex { (needed...2 * needed).contains($0.capacity) }.map { spare.remove(at: $0) }
            }
        capacity = reused?.capacity ?? needed
        unsafe memory =
            unsafe UnsafeMutableRawPointer(bitPattern: reused?.address ?? 0)
            ?? .allocate(byteCount: needed, alignment: byteCount > 1_024 ? 64 : 16)
        self.header = header
        self.header.byteCount = byteCount
    }

    convenience init(_ header: PacketHeader, bytes: [UInt8]) {
        self.init(header, byteCount: bytes.count)
        unsafe payload.copyBytes(from: bytes)
    }

    /// A packet with room for any short payload.
    static func reusable() -> Packet { Packet(PacketHeader(.control), byteCount: Wire.inlineBytes) }

    var isReusable: Bool { capacity == Self.headerBytes + Wire.inlineBytes }

    /// The payload must be longer than `Wire.inlineBytes`.
    convenience init(_ header: PacketHeader, borrowing payload: UnsafeMutableRawBufferPointer) {
        self.init(header)
        self.header.byteCount = payload.count
        unsafe borrowed = payload.baseAddress
    }

    deinit {
        guard capacity >= Self.leastReused else {
            unsafe memory.deallocate()
            return
        }
        let own = (address: UInt(bitPattern: unsafe memory), capacity: capacity)
        let oldest = Self.spare.withLock { spare in
            spare.append(own)
            return spare.count > 8 ? spare.removeFirst().address : 0
        }
        unsafe UnsafeMutableRawPointer(bitPattern: oldest)?.deallocate()
    }

    var header: PacketHeader {
        get { unsafe memory.load(as: PacketHeader.self) }
        set { unsafe memory.storeBytes(of: newValue, as: PacketHeader.self) }
    }

    var payload: UnsafeMutableRawBufferPointer {
        unsafe UnsafeMutableRawBufferPointer(start: borrowed ?? memory + Self.headerBytes, count: header.byteCount)
    }

    /// The header and the first `payloadBytes` bytes of the payload.
    func head(payloadBytes: Int) -> UnsafeRawBufferPointer {
        unsafe UnsafeRawBufferPointer(start: memory, count: Self.headerBytes + payloadBytes)
    }

    var bytes: [UInt8] { unsafe Array(payload) }
    var text: String { String(decoding: bytes, as: UTF8.self) }

    /// Copies floats of `vector` into the payload, from byte `offset` on.
    func store(_ vector: Vector, _ range: Range<Int>? = nil, at offset: Int = 0) {
        let floats = unsafe UnsafeBufferPointer(rebasing: vector.floats[range ?? 0..<vector.count])
        unsafe UnsafeMutableRawBufferPointer(rebasing: payload[offset...]).copyMemory(from: .init(floats))
    }

    /// Fills `vector` from the payload, from byte `offset` on.
    func load(into vector: Vector, at offset: Int = 0) {
        unsafe UnsafeMutableRawBufferPointer(vector.floats).copyMemory(
            from: .init(rebasing: payload[offset..<offset + 4 * vector.count]))
    }
}

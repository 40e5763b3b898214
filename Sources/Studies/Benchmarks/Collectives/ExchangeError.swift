// Measures the error and the messages of a compressed average of whole gradients, without running its ranks.
// The main thread starts it.

package import Collectives
import Compression
import Kernels
import Messaging
import Platform
internal import SwitchModel
package import Training

/// The first step of a `CompressedAverage` of N workers, with the same chunks and random draws.
///
/// A real exchange holds several vectors for each worker. Here the workers take turns on one result, so the memory does
/// not grow with N. If all have the same gradient (`input.isShared`), the result is made one chunk at a time on each
/// core.
///
/// A site is a place in the exchange at which a rank encodes, with random draws of its own. Chunk c has site c.
package struct ExchangeError: Sendable {
    /// The sums from which the error and the compression ratio follow.
    package struct Totals: Sendable {
        fileprivate var squaredError = 0.0
        fileprivate var squaredNorm = 0.0
        fileprivate var plainBytes = 0
        fileprivate var encodedBytes = 0
        /// Empty if the messages have a fixed size.
        fileprivate(set) var sizes = MessageSizes()

        /// |result - mean|^2 / |mean|^2; nil if the mean is 0.
        package var relativeSquaredError: Double? { squaredNorm > 0 ? squaredError / squaredNorm : nil }
        var compressionRatio: Double? { encodedBytes > 0 ? Double(plainBytes) / Double(encodedBytes) : nil }

        fileprivate mutating func add(_ other: Totals) {
            squaredError += other.squaredError
            squaredNorm += other.squaredNorm
            plainBytes += other.plainBytes
            encodedBytes += other.encodedBytes
            sizes.merge(other.sizes)
        }
    }

    private let exchange: CompressedExchange
    private let input: CodecInput
    private let count: Int
    private let workers: Int
    private let seed: UInt64

    /// If three workers encode a chunk of at least this length to equal messages, the codec counts as deterministic.
    private static let lengthToShowDeterminism = 4_096
    /// A sum of 16-bit floats ("halves") runs on at most this many elements, for all workers together.
    private static let mostHalves = 1 << 21

    /// Beyond this many random numbers in all, a sample of shorter vectors stands for them.
    private static let mostRandomNumbers = 1 << 24
    private static let sample = (workers: 16, count: 1 << 15)

    /// The length of the real vectors, and their number of chunks, if a sample of random numbers stands for them.
    private let whole: (count: Int, chunks: Int)?

    package init(_ exchange: CompressedExchange, of input: CodecInput, count: Int, workers: Int, seed: UInt64) {
        self.exchange = exchange
        self.input = input
        self.seed = seed
        // The error of independent numbers hardly depends on N, unless every worker adds to it in turn.
        let takesSample =
            input.recordedCount == nil && count > Self.mostRandomNumbers / workers && exchange.stages <= 2
            && !exchange.sumsHalves && exchange.codec.hasFixedSize
        let hasChunks = exchange.route.collective == .multiServer || exchange.codedGroups != nil
        let chunks = hasChunks ? workers : 1
        whole = takesSample ? (count, chunks) : nil
        groups = takesSample ? nil : exchange.codedGroups?.groups
        self.workers = takesSample ? min(workers, Self.sample.workers) : workers
        // What a codec that adds up sends, and so its error, depends on the length of the vector.
        let isShortened = takesSample && !exchange.codec.isSummable
        let sampleCount = min(Self.sample.count, max(1, count / chunks) * min(chunks, self.workers))
        self.count = isShortened ? sampleCount : count
    }

    /// Whether the error is that of some elements or workers only.
    var isSample: Bool { whole != nil || exchange.sumsHalves && count > Self.mostHalves / workers }

    private var configuration: CodecConfiguration { exchange.codec }
    private var collective: CompressedCollective { exchange.route.collective }
    private var isRing: Bool { collective == .ring }
    private var hasServerPerChunk: Bool { collective == .multiServer || exchange.codedGroups != nil }
    private var chunkCount: Int { isRing || hasServerPerChunk ? workers : 1 }
    /// If the codec works only between groups, each of them counts as one worker, whose gradient is their mean. The
    /// random draws then differ from those of the real exchange.
    private let groups: [[Int]]?
    /// The elements of the chunk with the index `site`.
    private func chunk(_ site: Int) -> Range<Int> { count * site / chunkCount..<count * (site + 1) / chunkCount }

    /// The threads that work on chunks. Together they hold at most half of the chunks. Short vectors get one thread,
    /// and so does a codec that delegates its work to a single other thread.
    private var threads: Int {
        guard input.isShared, count >= 1 << 18, !configuration.delegatesCoding else { return 1 }
        return max(1, min(Affinity.processCPUCount, chunkCount / 2))
    }

    /// The memory besides a shared input: the result, a message, and the codec's buffers. Different gradients also need
    /// their sum, and room to read one.
    package var memoryBytes: Int {
        let floats =
            exchange.sumsHalves ? 2 * min(count.multiplied(by: workers), Self.mostHalves) : count / chunkCount + 1
        let bytesPerFloat = 4
        let ofThreads = floats.multiplied(by: 4 * bytesPerFloat * threads)
        let ofGradients = input.isShared ? 0 : count.multiplied(by: 5 * bytesPerFloat)
        return ofThreads + ofGradients
    }

    /// Throws if the codec refuses the length or the values of a chunk, and `CancellationError` after a stop request.
    package func measure(stop: StopRequest) throws -> Totals {
        var totals = Totals()
        if exchange.sumsHalves {
            try sumHalves(into: &totals, stop: stop)
        } else if collective == .natural, !ExchangeRoute.gathering.contains(exchange.route),
            case .sums(let codec) = try configuration.makeCodec(count: count).aggregation
        {
            try sum(by: codec, into: &totals, stop: stop)
        } else if input.isShared {
            let threads = threads
            let totalsByThread = try WorkerTeam(placement: .unpinned(workers: threads)).results { thread in
                try stride(from: thread, to: chunkCount, by: threads).map { site in
                    var chunkTotals = Totals()
                    try average(site..<site + 1, into: &chunkTotals, stop: stop)
                    return chunkTotals
                }
            }
            // Add in the order of the chunks, so that the number of threads does not change the sums.
            for site in 0..<chunkCount { totals.add(totalsByThread[site % threads][site / threads]) }
        } else {
            try average(0..<chunkCount, into: &totals, stop: stop)
        }
        if let whole, count < whole.count {
            let chunkLength = max(1, whole.count / whole.chunks)
            totals.plainBytes = 4 * chunkLength
            totals.encodedBytes = try configuration.makeCodec(count: chunkLength).maximumEncodedBytes
        }
        return totals
    }

    /// Averages the chunks of adjacent sites.
    private func average(_ sites: Range<Int>, into totals: inout Totals, stop: StopRequest) throws {
        let range = chunk(sites.lowerBound).lowerBound..<chunk(sites.upperBound - 1).upperBound
        let nonemptySites = sites.filter { !chunk($0).isEmpty }
        if nonemptySites.isEmpty { return }
        let result = try Vector(count: range.count)
        let gradients = try Gradients(input, count: count, workers: workers, groups: groups, seed: seed)
        let workers = groups?.count ?? workers
        let coder = try Coder(configuration, longest: nonemptySites.map { chunk($0).count }.max() ?? 0)
        func part(_ site: Int) -> UnsafeMutablePointer<Float> {
            unsafe result.floats.baseAddress! + (chunk(site).lowerBound - range.lowerBound)
        }
        func encode(_ values: UnsafePointer<Float>, count: Int, rank: Int, site: Int) throws {
            try unsafe coder.encode(
                values, count: count, CompressedAverage.draw(seed: seed, rank: rank, site: site, step: 0))
            coder.countMessage(rank: rank, site: site)
        }
        let looksForEqualMessages = input.isShared && range.count >= Self.lengthToShowDeterminism
        // The message of rank 0, as long as all ranks so far have sent the same one; otherwise nil.
        var commonMessage: [UInt8]?
        // On the ring, chunk c goes round once, in the turns c..<c + N. The rank of a turn is the turn modulo N.
        for turn in isRing ? Array(0..<2 * workers - 1) : gradients.ranksByFile {
            let activeSites = nonemptySites.filter { !isRing || ($0..<$0 + workers).contains(turn) }
            if activeSites.isEmpty { continue }
            if stop.isRequested { throw CancellationError() }
            let rank = turn % workers
            // Ranks 0 to 2 have sent the same message, so all others would, too.
            if rank == 3, commonMessage != nil {
                for other in rank..<workers { coder.countMessage(rank: other, site: activeSites[0]) }
                try unsafe coder.add(Float(workers - rank) / Float(workers), to: part(activeSites[0]))
                break
            }
            try unsafe gradients.read(rank) { gradient in
                for site in activeSites {
                    let values = unsafe gradient + chunk(site).lowerBound
                    let length = chunk(site).count
                    if isRing {
                        unsafe addScaled(into: part(site), values, scale: 1, count: length)
                        try unsafe encode(part(site), count: length, rank: rank, site: site)
                        try unsafe coder.decode(into: part(site))
                        continue
                    }
                    try unsafe encode(values, count: length, rank: rank, site: site)
                    if looksForEqualMessages && rank == 0 { commonMessage = coder.message }
                    if let common = commonMessage, common != coder.message { commonMessage = nil }
                    try unsafe coder.add(1 / Float(workers), to: part(site))
                }
            }
        }
        // A server compresses the mean once more. With many servers, the rank of each chunk does so at site N. A single
        // server is rank N.
        for site in nonemptySites where exchange.stages == 2 {
            let server = hasServerPerChunk ? (rank: site, site: chunkCount) : (rank: workers, site: 0)
            try unsafe encode(part(site), count: chunk(site).count, rank: server.rank, site: server.site)
            try unsafe coder.decode(into: part(site))
        }
        if isRing { result.scale(by: 1 / Float(workers)) }
        totals.add(coder.totals)
        try gradients.compare(result, in: range, into: &totals)
    }

    /// Runs a sum in 16 bits, whose error depends on the order of its additions. It treats all elements alike, so evenly
    /// spaced ones can stand for a long vector.
    private func sumHalves(into totals: inout Totals, stop: StopRequest) throws {
        guard count > 0 else { return }
        let length = min(count, Self.mostHalves / workers)
        let sources = Set((0..<workers).map(input.source)).count
        let samples = try (0..<sources).map { rank in
            if stop.isRequested { throw CancellationError() }
            return try input.gradient(count: length, seed: seed, rank: rank).thinned(to: length)
        }
        let error = try exchange.errorOfFirstStep(elements: length, workers: workers, seed: seed) {
            samples[$0 % sources]
        }
        if let error {
            // The error is already relative.
            totals.squaredError = error
            totals.squaredNorm = 1
        }
        totals.plainBytes = 4 * count
        totals.encodedBytes = 2 * count
    }

    /// Averages with a linear codec, whose contributions are summed. Equal gradients then count as one.
    private func sum(by initialCodec: any SummedCodec, into totals: inout Totals, stop: StopRequest) throws {
        var codec = initialCodec
        let workers = input.isShared ? 1 : workers
        let gradients = try Gradients(input, count: count, workers: workers, seed: seed)
        let draw = CodecDraw(seed: seed, step: 0)
        let share = 1 / Float(workers)
        // The floats that the codec sends in all its rounds, one round after the other.
        var floats = [Float](repeating: 0, count: codec.roundCounts.reduce(0, +))
        var start = 0
        for (round, length) in codec.roundCounts.enumerated() {
            let afterEarlierRounds = floats
            var sums = [Float](repeating: 0, count: length)
            for rank in gradients.ranksByFile {
                if stop.isRequested { throw CancellationError() }
                floats = afterEarlierRounds
                // Each worker begins with a codec that remembers nothing.
                if round == 0, rank > 0, codec.hasMemory,
                    case .sums(let fresh) = try configuration.makeCodec(count: count).aggregation
                {
                    codec = fresh
                }
                try unsafe gradients.read(rank) { gradient in
                    var span = floats.mutableSpan
                    try unsafe codec.contribute(
                        Span(_unsafeStart: gradient, count: count), to: round, share: share, draw: draw, floats: &span)
                }
                for i in sums.indices { sums[i] += floats[start + i] }
            }
            floats.replaceSubrange(start..<start + length, with: sums)
            start += length
        }
        totals.plainBytes = 4 * count
        totals.encodedBytes = 4 * floats.count
        let result = try Vector(count: count)
        var span = floats.mutableSpan
        var target = unsafe MutableSpan(_unsafeElements: result.floats)
        try codec.recover(from: &span, share: share, draw: draw, into: &target)
        try gradients.compare(result, in: 0..<count, into: &totals)
    }
}

/// The workers' gradients, one at a time, and their exact mean.
private final class Gradients {
    private let input: CodecInput
    private let workers: Int
    private let groups: [[Int]]?
    private let seed: UInt64
    /// A worker's gradient, and the sum of those of the `summed` ranks. Both are empty for a shared input.
    private let gradient: Vector
    private let sum: Vector
    private var summed: Set<Int> = []
    /// The first rank whose gradient is in `gradient`.
    private var loaded: Int?

    /// All ranks, in an order that reads each file once.
    var ranksByFile: [Int] {
        if let groups { return Array(groups.indices) }
        return (0..<workers).sorted { (input.source(of: $0), $0) < (input.source(of: $1), $1) }
    }

    init(_ input: CodecInput, count: Int, workers: Int, groups: [[Int]]? = nil, seed: UInt64) throws {
        self.groups = groups
        self.input = input
        self.workers = workers
        self.seed = seed
        gradient = try Vector(count: input.isShared ? 0 : count)
        sum = try Vector(count: gradient.count)
    }

    /// Calls `body` with the gradient of a rank, or with the mean of the group of that number.
    func read(_ rank: Int, _ body: (UnsafePointer<Float>) throws -> Void) throws {
        if case .recorded(let values, _) = input {
            return try unsafe values.withUnsafeBufferPointer { try unsafe body($0.baseAddress!) }
        }
        guard let members = groups?[rank] else { return try unsafe body(load(rank).floats.baseAddress!) }
        let mean = try Vector(count: gradient.count)
        for member in members { mean.add(times: try load(member)) }
        mean.scale(by: 1 / Float(members.count))
        try withExtendedLifetime(mean) { try unsafe body(mean.floats.baseAddress!) }
    }

    private func load(_ rank: Int) throws -> Vector {
        if loaded != input.source(of: rank) {
            try input.gradient(count: gradient.count, seed: seed, rank: rank).fill(gradient, iteration: 0)
            loaded = input.source(of: rank)
        }
        if summed.insert(rank).inserted { sum.add(times: gradient) }
        return gradient
    }

    /// Adds the error of `result`, which has the elements in `range` of an average. All ranks must have been read.
    func compare(_ result: Vector, in range: Range<Int>, into totals: inout ExchangeError.Totals) throws {
        var error = 0.0
        var norm = 0.0
        func add(_ exact: UnsafePointer<Float>, over divisor: Double) {
            let average = unsafe result.floats
            for i in 0..<range.count {
                let mean = unsafe Double(exact[range.lowerBound + i]) / divisor
                let difference = unsafe Double(average[i]) - mean
                error += difference * difference
                norm += mean * mean
            }
        }
        if input.isShared {
            try unsafe read(0) { unsafe add($0, over: 1) }
        } else {
            unsafe add(sum.floats.baseAddress!, over: Double(workers))
        }
        totals.squaredError += error
        totals.squaredNorm += norm
    }
}

/// Encodes one chunk after the other into one message, each as a codec's first vector.
private final class Coder {
    /// The sizes of the counted messages.
    private(set) var totals = ExchangeError.Totals()
    private let configuration: CodecConfiguration
    private var codec: any Codec
    private var buffer: PageBuffer<UInt8>
    private var length = 0

    init(_ configuration: CodecConfiguration, longest: Int) throws {
        self.configuration = configuration
        codec = try configuration.makeCodec(count: longest)
        buffer = try PageBuffer(count: codec.maximumEncodedBytes)
    }

    var message: [UInt8] { unsafe Array(UnsafeBufferPointer(start: buffer.pointer, count: length)) }

    func encode(_ values: UnsafePointer<Float>, count: Int, _ draw: CodecDraw) throws {
        if codec.count != count || codec.hasMemory { codec = try configuration.makeCodec(count: count) }
        if codec.maximumEncodedBytes > buffer.count { buffer = try PageBuffer(count: codec.maximumEncodedBytes) }
        var bytes = unsafe MutableRawSpan(_unsafeStart: buffer.pointer, byteCount: buffer.count)
        length = try unsafe codec.encode(Span(_unsafeStart: values, count: count), draw: draw, into: &bytes)
    }

    /// Counts the last message as that of a rank's site.
    func countMessage(rank: Int, site: Int) {
        totals.plainBytes += 4 * codec.count
        totals.encodedBytes += length
        if !codec.hasFixedSize { totals.sizes[rank: rank, site: site] = length }
    }

    /// Adds the last message, decoded and times `scale`.
    func add(_ scale: Float, to target: UnsafeMutablePointer<Float>) throws {
        try unsafe codec.decode(buffer.pointer, length, adding: scale, to: target)
    }

    /// Decodes the last message.
    func decode(into values: UnsafeMutablePointer<Float>) throws {
        try unsafe codec.decode(buffer.pointer, length, into: values)
    }
}

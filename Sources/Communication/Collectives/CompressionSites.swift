internal import Compression
internal import Kernels
internal import Platform

/// The iteration that an exchange belongs to.
struct Iteration {
    let step: UInt64
    /// The step size gamma_t. When it changes, residuals are rescaled.
    let stepSize: Double
}

/// The sites of one rank. A site is a point at which the rank compresses a part of the vector. It has a codec, a
/// residual and its own random draws.
///
/// Each of N ranks may have N sites. To save memory, all sites of a rank share one buffer, and their other properties
/// are computed from the site's number.
final class CompressionSites {
    enum Elements {
        /// A single site for the whole vector. `weight` is the weight of its residual in the total of all ranks.
        case whole(weight: Double)
        /// One site for each of N chunks. With `sendsBack`, site N covers the rank's own chunk again, for the result
        /// that the rank sends back as a server.
        case chunks(of: Int, sendsBack: Bool)
    }

    /// The number of sites.
    let count: Int
    private let elements: Elements
    /// The number of floats in the whole vector.
    private let length: Int
    private let seed: UInt64
    private let rank: Int
    private let workers: Int
    private let configuration: CodecConfiguration
    /// The codecs. Stateless codecs are shared: there is one for each site length, the shortest first. Site lengths
    /// differ by at most 1. If the codecs keep state, each site has its own codec instead.
    private let codecs: [SiteCodec]
    private let hasCodecPerSite: Bool
    private let shortestLength: Int
    /// The residuals of all sites; nil without error feedback.
    private let feedback: FeedbackMemory?

    init(
        _ elements: Elements, length: Int, codec configuration: CodecConfiguration, hasFeedback: Bool, rank: Int,
        workers: Int, seed: UInt64
    ) throws(InputError) {
        self.elements = elements
        self.length = length
        self.seed = seed
        self.rank = rank
        self.workers = workers
        count =
            switch elements {
            case .whole: 1
            case .chunks(let chunks, let sendsBack): chunks + (sendsBack ? 1 : 0)
            }
        let siteLengths = (0..<count).map { Self.range($0, elements, length: length, rank: rank).count }
        shortestLength = siteLengths.min() ?? 0
        // `contracting` shrinks the vectors if error feedback would otherwise amplify the codec's error.
        let configuration = hasFeedback ? configuration.contracting : configuration
        self.configuration = configuration
        var codecs: [SiteCodec] = []
        func makeCodec(_ siteLength: Int) throws(InputError) -> SiteCodec {
            // Counts a few hundred bytes for the codec object and its settings. They add up if each site has its own
            // codec.
            try MemoryCount.add(512)
            let countedBefore = MemoryCount.bytes
            let codec = try configuration.makeCodec(count: siteLength)
            // Page buffers count themselves. Codecs of other packages may have further memory.
            try MemoryCount.add(max(0, codec.memoryBytes - (MemoryCount.bytes - countedBefore)))
            return SiteCodec(codec)
        }
        for siteLength in Set(siteLengths).sorted() { codecs.append(try makeCodec(siteLength)) }
        hasCodecPerSite = codecs.contains(where: \.codec.hasMemory)
        if hasCodecPerSite {
            codecs = []
            for siteLength in siteLengths { codecs.append(try makeCodec(siteLength)) }
        }
        self.codecs = codecs
        let hasCodecPerSite = hasCodecPerSite
        let shortestLength = shortestLength
        feedback =
            hasFeedback
            ? try FeedbackMemory(
                floatCounts: siteLengths.enumerated().map { site, siteLength in
                    codecs[hasCodecPerSite ? site : siteLength - shortestLength].feedback.floatCount
                }) : nil
    }

    private func range(of site: Int) -> Range<Int> { Self.range(site, elements, length: length, rank: rank) }

    private static func range(_ site: Int, _ elements: Elements, length: Int, rank: Int) -> Range<Int> {
        switch elements {
        case .whole: return 0..<length
        case .chunks(let chunks, _):
            let chunk = site == chunks ? rank : site
            return length * chunk / chunks..<length * (chunk + 1) / chunks
        }
    }

    @inline(__always) func codec(of site: Int, count siteLength: Int) -> SiteCodec {
        codecs[hasCodecPerSite ? site : siteLength - shortestLength]
    }

    func codec(of site: Int) -> SiteCodec { codec(of: site, count: range(of: site).count) }

    /// The size of a site's message for standard normal numbers. A sample stands for a long vector, unless the codec
    /// accepts only the full length.
    func typicalBytes(of site: Int) -> Int {
        let whole = codec(of: site).codec
        let longestSample = 1 << 20
        let short = whole.count > longestSample ? try? configuration.makeCodec(count: longestSample) : nil
        let sampled = short ?? whole
        var stream = RandomStream(seed: 1)
        let vector = (0..<sampled.count).map { _ in Float(stream.nextNormal()) }
        var bytes = [UInt8](repeating: 0, count: sampled.maximumEncodedBytes)
        var span = bytes.mutableSpan
        var raw = unsafe span.mutableBytes
        guard let length = try? sampled.encode(vector.span, draw: CodecDraw(seed: 1), into: &raw) else {
            return whole.maximumEncodedBytes
        }
        // With a setting such as `k`, a message does not grow with the vector. Neither does its largest size.
        return Int(
            (Double(length) * Double(whole.maximumEncodedBytes) / Double(max(1, sampled.maximumEncodedBytes))).rounded()
        )
    }

    /// The weight of a site's residual in the total residual, Omega_t of Lemma 3.4.1 of the book.
    private func weight(of site: Int) -> Double {
        switch elements {
        case .whole(let weight): weight
        case .chunks(let chunks, _): site == chunks ? 1 : 1 / Double(workers)
        }
    }

    func begin(_ iteration: Iteration) { feedback?.begin(stepSize: iteration.stepSize) }

    /// Encodes `chunk`, the site's part of the vector, and returns the message's length. A `notFinite` error's index
    /// refers to the whole vector.
    func encode(
        _ chunk: FloatVector, at site: Int, step: UInt64, into memory: UnsafeMutableRawBufferPointer
    ) throws(CodecError) -> Int {
        let vector = unsafe Span(_unsafeElements: UnsafeBufferPointer(chunk))
        var bytes = unsafe MutableRawSpan(_unsafeBytes: memory)
        let draw = CompressedAverage.draw(seed: seed, rank: rank, site: site, step: step)
        let siteCodec = codec(of: site, count: chunk.count)
        do throws(CodecError) {
            guard let feedback else { return try siteCodec.codec.encode(vector, draw: draw, into: &bytes) }
            return try feedback.encode(vector, at: site, by: siteCodec.feedback, draw: draw, into: &bytes)
        } catch { throw error.moved(by: range(of: site).lowerBound) }
    }

    /// Like `encode`, for the site's part of a sorted list. The codec must be a `ListCodec`.
    func encode(
        _ list: SparseEntries, in range: Range<Int>, at site: Int, step: UInt64,
        into memory: UnsafeMutableRawBufferPointer
    ) throws(CodecError) -> Int {
        var bytes = unsafe MutableRawSpan(_unsafeBytes: memory)
        let draw = CompressedAverage.draw(seed: seed, rank: rank, site: site, step: step)
        let codec = codec(of: site, count: range.count).lists!
        let first = range.lowerBound
        do throws(CodecError) {
            guard let feedback else { return try unsafe codec.encode(list, from: first, draw: draw, into: &bytes) }
            return try unsafe feedback.encode(list, from: first, at: site, by: codec, draw: draw, into: &bytes)
        } catch { throw error.moved(by: first) }
    }

    /// Like `encode`, for `share` times the sum of some messages of `codec`, which must be the site's codec. Overwrites
    /// the start of `chunk`.
    func encode(
        sumOf messages: [UnsafeRawBufferPointer], times share: Float, by codec: SignCodec, in chunk: FloatVector,
        at site: Int, into memory: UnsafeMutableRawBufferPointer
    ) throws(CodecError) -> Int {
        let scratch = chunk.baseAddress!
        guard let feedback else {
            return try unsafe codec.encode(sumOf: messages, times: share, scratch: scratch, feedback: nil, into: memory)
        }
        return try unsafe feedback.update(site, by: self.codec(of: site).feedback) { state, scale throws(CodecError) in
            try unsafe codec.encode(
                sumOf: messages, times: share, scratch: scratch, feedback: (state, scale), into: memory)
        }
    }

    /// Adds the residuals, times their weights, to the elements they belong to.
    func addResiduals(to sum: inout [Double]) {
        guard let feedback else { return }
        for site in 0..<count {
            let start = range(of: site).lowerBound
            let weight = weight(of: site)
            feedback.withResidual(at: site, by: codec(of: site).feedback) { residual in
                for i in residual.indices { sum[start + i] += weight * Double(residual[i]) }
            }
        }
    }
}

extension CodecError {
    /// The same error for a longer vector, in which the encoded one begins at `first`.
    fileprivate func moved(by first: Int) -> CodecError {
        if case .notFinite(let index, let value) = self { .notFinite(index: first + index, value: value) } else { self }
    }
}

/// A codec, together with cached copies of the properties that are read for every message.
final class SiteCodec {
    let codec: any Codec
    let feedback: FeedbackCodec
    let maximumEncodedBytes: Int
    /// The size of every message in bytes; nil if it varies.
    let fixedBytes: Int?
    /// Nil unless the codec can read lists.
    private(set) lazy var lists = ListCodec(codec)

    init(_ codec: any Codec) {
        self.codec = codec
        feedback = FeedbackCodec(codec)
        maximumEncodedBytes = codec.maximumEncodedBytes
        fixedBytes = codec.hasFixedSize ? maximumEncodedBytes : nil
    }

    /// Decodes `message` into `floats`, times `scale` if there is one.
    func decode(_ message: UnsafeRawBufferPointer, scale: Float?, into floats: FloatVector) throws(CodecError) {
        if let scale {
            unsafe floats.update(repeating: 0)
            return try unsafe decode(message, adding: scale, to: floats)
        }
        var vector = unsafe MutableSpan(_unsafeElements: floats)
        try unsafe codec.decode(RawSpan(_unsafeBytes: message), into: &vector)
    }

    /// Decodes `message` and adds it, times `scale`, to `floats`.
    func decode(_ message: UnsafeRawBufferPointer, adding scale: Float, to floats: FloatVector) throws(CodecError) {
        var vector = unsafe MutableSpan(_unsafeElements: floats)
        try unsafe codec.decode(RawSpan(_unsafeBytes: message), adding: scale, to: &vector)
    }
}

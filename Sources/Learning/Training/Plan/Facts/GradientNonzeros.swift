// Counts the nonzeros of sparse gradients, and chooses default codecs for them. The coordinator's thread uses this
// code.

internal import Collectives
internal import Compression
internal import Measurement
internal import Platform

/// The number of nonzeros in the gradients of a run on sparse rows. Without a codec, only these are sent.
struct GradientNonzeros {
    /// `sign` suits a gradient only if at least this share of its elements are nonzero.
    private static let leastDensityForSigns = 0.125

    private let workers: Int
    private let parameters: Int
    /// The nonzeros of one worker's gradient, and of the sums over half of the workers and over all.
    private let ofOne, ofHalf, ofAll: Int

    /// Nil unless several workers exchange sparse gradients.
    init?(of run: RunPlan) {
        let problem = run.problem
        guard run.workers > 1, problem.hasSparseGradients, let rows = run.capabilities.sparseRows else { return nil }
        workers = run.workers
        parameters = problem.parameterCount
        let batch = run.options.batchSize
        func count(ofRows count: Int) -> Int {
            let hasFilePerProcess = run.options.attached.files != nil
            guard hasFilePerProcess else {
                return rows.parameters(inRows: min(count, problem.rowCount), of: problem.rowCount)
            }
            // Processes with different files must get the same result, so they can only use the files' sizes. The
            // square root allows for features that rows share.
            let all = run.trainingRows
            let density = Double(all.nonzeros) / Double(max(1, all.rows)) / Double(max(1, all.features))
            let distinctRows = (Double(count) * Double(batch)).squareRoot()
            return Int(min(1, density * distinctRows) * Double(problem.parameterCount))
        }
        let allRows = run.workers.multiplied(by: batch)
        ofOne = count(ofRows: batch)
        ofHalf = count(ofRows: allRows / 2)
        ofAll = count(ofRows: allRows)
    }

    /// The share of the parameters that the sum of all gradients touches.
    var density: Double { Double(max(1, ofAll)) / Double(parameters) }

    /// The length of a chunk, if the vector is divided among the workers.
    private var chunkLength: Int { (parameters + workers - 1) / workers }

    private func inChunk(_ nonzeros: Int) -> Int { (nonzeros + workers - 1) / workers }

    /// The bytes of one chunk's list, if the whole vector has this many nonzeros.
    private func listBytes(_ nonzeros: Int) -> Int {
        NonzerosCodec.encodedBytes(count: chunkLength, nonzeros: inChunk(nonzeros))
    }

    /// The bytes in one iteration of a ring that sends lists.
    ///
    /// The lists grow during the first half of the ring, so they hold the rows of half the workers on average. In the
    /// second half, they hold the rows of all.
    var bytesOfRing: Double { Double(workers * (workers - 1)) * Double(listBytes(ofHalf) + listBytes(ofAll)) }

    /// A codec that sends fewer bytes than lists do; nil if `usual` is a suitable one, or if the gradients are too
    /// dense for lists.
    ///
    /// The measure is a chunk's way to its server and back, because no AllReduce sends less.
    func codec(insteadOf usual: CodecConfiguration, hasFeedback: Bool) throws(InputError) -> CodecConfiguration? {
        let bytesOfLists = listBytes(ofOne) + listBytes(ofAll)
        guard listBytes(ofAll) < listBytes(parameters) else { return nil }
        let bytesOfUsual = try 2 * usual.makeCodec(count: chunkLength).maximumEncodedBytes
        // Signs spread the few nonzeros of a gradient over all parameters, so feedback would hold nearly all of it back.
        let isTooSparse = Double(ofOne) < Self.leastDensityForSigns * Double(parameters)
        let losesGradient = isTooSparse && usual.sampleCodec is SignCodec
        guard bytesOfUsual > bytesOfLists || losesGradient else { return nil }
        // With fewer elements in a message, the headers would outweigh what a codec saves.
        guard inChunk(ofOne) + inChunk(ofAll) >= 24 else { return try CodecConfiguration(parsing: "nonzeros") }
        guard hasFeedback else { return try CodecConfiguration(parsing: "nonzeros+\(usual)") }
        // Error feedback adds a residual that would make the lists dense, so top-k fixes their length at the mean of
        // both ways. With 3 bytes for an element instead of 6, that halves the bytes. It never exceeds `usual`.
        let keptInBytesOfUsual = workers * max(24, bytesOfUsual / 3)
        let fraction = Double(min(ofOne + ofAll, keptInBytesOfUsual)) / 2 / Double(parameters)
        return try CodecConfiguration(parsing: "top-k:fraction=\(Self.twoDigits(of: fraction))+quantize:bits=8")
    }

    /// A codec for messages that go to all workers, with half the bytes of `bytesOfRing`; nil if `usual` sends no more
    /// than that ring, or if the gradients are too dense for lists.
    func gatheredCodec(insteadOf usual: CodecConfiguration) throws(InputError) -> CodecConfiguration? {
        let bytesOfLists = listBytes(ofHalf) + listBytes(ofAll)
        guard listBytes(ofAll) < listBytes(parameters),
            try usual.makeCodec(count: parameters).maximumEncodedBytes > bytesOfLists
        else { return nil }
        let fraction = Double(max(1, inChunk(ofHalf + ofAll))) / Double(parameters)
        return try CodecConfiguration(parsing: "top-k:fraction=\(Self.twoDigits(of: fraction))+quantize:bits=8")
    }

    /// A number below 1, rounded down to two significant digits.
    private static func twoDigits(of number: Double) -> Double {
        var power = 10.0
        while number * power < 10 { power *= 10 }
        return (number * power).rounded(.down) / power
    }
}

extension RunPlan {
    /// The codec for gradients in the options. Default: `usual`, unless that would send more than no codec.
    func gradientCodec(usually usual: String, hasFeedback: Bool) throws(InputError) -> CodecConfiguration {
        let codec = try codec(default: usual)
        guard options.exchange.codec == nil else { return codec }
        return try GradientNonzeros(of: self)?.codec(insteadOf: codec, hasFeedback: hasFeedback) ?? codec
    }

    /// The same for a codec whose messages go to all workers.
    func gatheredCodec(usually usual: String) throws(InputError) -> CodecConfiguration {
        let codec = try codec(default: usual)
        guard options.exchange.codec == nil else { return codec }
        return try GradientNonzeros(of: self)?.gatheredCodec(insteadOf: codec) ?? codec
    }
}

extension SparseRowProblem {
    /// The number of different parameters that `count` evenly spaced rows touch.
    fileprivate func parameters(inRows count: Int, of rowCount: Int) -> Int {
        let runs = UnsafeMutablePointer<ParameterRun>.allocate(capacity: mostRunsPerRow)
        defer { unsafe runs.deallocate() }
        var seenStarts: Set<Int> = []
        var parameters = 0
        for k in 0..<count {
            let runCount = unsafe findParameters(of: k * rowCount / count, runs)
            for index in 0..<runCount {
                let run = unsafe runs[index]
                if seenStarts.insert(run.first).inserted { parameters += run.count }
            }
        }
        return parameters
    }
}

// Averages the workers' own models for an evaluation. Runs on the coordinator's thread, with the team of evaluators.

internal import Platform

/// The mean of N models. The result is bit-identical for any number of threads.
struct ModelMean {
    /// The thread team is only used if all models together have at least this many floats. For fewer, waking the team
    /// takes longer than it saves.
    private static let fewestForTeam = 1 << 19
    /// The number of parameters that are averaged at a time, which limits the memory for sums in double precision.
    private static let blockLength = 1 << 17

    private(set) var values: [Float] = []
    private let weights: [Double]

    /// Averages `models`, with one weight for each. Default: equal weights.
    init(of models: [[Float]], weights: [Double]? = nil, team: WorkerTeam) {
        self.weights = weights ?? Array(repeating: 1, count: models.count)
        var values = [Float](repeating: 0, count: models.first?.count ?? 0)
        unsafe values.withUnsafeMutableBufferPointer { values in
            for block in Self.blocks(of: models) {
                let mean = mean(of: models, in: block, team)
                for i in mean.indices { unsafe values[block.lowerBound &+ i] = Float(mean[i]) }
            }
        }
        self.values = values
    }

    /// The consensus distance (1/N) sum_n norm(x_n - mean)^2. Returns 0 if the models differ only by float32 rounding.
    func consensusDistance(of models: [[Float]], team: WorkerTeam) -> Double {
        var distances = [Double](repeating: 0, count: models.count)
        var meanNormSquared = 0.0
        for block in Self.blocks(of: models) {
            let mean = mean(of: models, in: block, team)
            meanNormSquared = mean.reduce(meanNormSquared) { $0 + $1 * $1 }
            distances = unsafe Self.inParallel(of: models.indices, for: models, team) { [distances] ranks, sums in
                for rank in ranks {
                    let model = models[rank]
                    var sum = distances[rank]
                    for i in block {
                        let difference = Double(model[i]) - mean[i - block.lowerBound]
                        sum += difference * difference
                    }
                    unsafe sums[rank - ranks.lowerBound] = sum
                }
            }
        }
        let distance = distances.reduce(0, +) / Double(models.count)
        // 2^-44 is the square of a relative difference of 2^-22, which is a few units in the last place of a float.
        let roundingNoise = meanNormSquared * 0x1p-44
        return distance < roundingNoise ? 0 : distance
    }

    private func mean(of models: [[Float]], in block: Range<Int>, _ team: WorkerTeam) -> [Double] {
        let total = weights.reduce(0, +)
        return unsafe Self.inParallel(of: block, for: models, team) { [weights] range, sums in
            // Without checks of the bounds, these loops become vector code.
            for (model, weight) in zip(models, weights) {
                unsafe model[range].withUnsafeBufferPointer { part in
                    for i in 0..<part.count { unsafe sums[i] += weight * Double(part[i]) }
                }
            }
            for i in 0..<range.count { unsafe sums[i] /= total }
        }
    }

    private static func blocks(of models: [[Float]]) -> [Range<Int>] {
        let count = models.first?.count ?? 0
        return stride(from: 0, to: count, by: blockLength).map { $0..<min(count, $0 + blockLength) }
    }

    /// Returns a result for each element of `whole`, which the team's threads split among them. `body` gets a part, and
    /// the part's results, which begin as 0.
    private static func inParallel(
        of whole: Range<Int>, for models: [[Float]], _ team: WorkerTeam,
        _ body: @Sendable (Range<Int>, UnsafeMutablePointer<Double>) -> Void
    ) -> [Double] {
        var results = [Double](repeating: 0, count: whole.count)
        unsafe results.withUnsafeMutableBufferPointer { results in
            guard let base = results.baseAddress else { return }
            let totalFloats = models.count * (models.first?.count ?? 0)
            if totalFloats < fewestForTeam { return unsafe body(whole, base) }
            // Each thread writes only its own part, and `run` returns after all have ended.
            nonisolated(unsafe) let first = unsafe base
            team.run { thread in
                let start = whole.count * thread / team.count
                let end = whole.count * (thread + 1) / team.count
                unsafe body(whole.lowerBound + start..<whole.lowerBound + end, first + start)
            }
        }
        return results
    }
}

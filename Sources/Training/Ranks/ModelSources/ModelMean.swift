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
        values.reserveCapacity(models.first?.count ?? 0)
        for block in Self.blocks(of: models) {
            let rounded = mean(of: models, in: block, team).map { Float($0) }
            values += rounded
        }
    }

    /// The consensus distance (1/N) sum_n norm(x_n - mean)^2. Returns 0 if the models differ only by float32 rounding.
    func consensusDistance(of models: [[Float]], team: WorkerTeam) -> Double {
        var distances = [Double](repeating: 0, count: models.count)
        var squares = 0.0
        for block in Self.blocks(of: models) {
            let mean = mean(of: models, in: block, team)
            squares = mean.reduce(squares) { $0 + $1 * $1 }
            distances = Self.inShares(of: models.indices, for: models, team) { [distances] ranks in
                ranks.map { rank in
                    let model = models[rank]
                    var sum = distances[rank]
                    for i in block {
                        let difference = Double(model[i]) - mean[i - block.lowerBound]
                        sum += difference * difference
                    }
                    return sum
                }
            }
        }
        let distance = distances.reduce(0, +) / Double(models.count)
        return distance < squares * 0x1p-44 ? 0 : distance
    }

    private func mean(of models: [[Float]], in block: Range<Int>, _ team: WorkerTeam) -> [Double] {
        let total = weights.reduce(0, +)
        return Self.inShares(of: block, for: models, team) { [weights] range in
            var sums = [Double](repeating: 0, count: range.count)
            for (model, weight) in zip(models, weights) {
                for i in range { sums[i - range.lowerBound] += weight * Double(model[i]) }
            }
            return sums.map { $0 / total }
        }
    }

    private static func blocks(of models: [[Float]]) -> [Range<Int>] {
        let count = models.first?.count ?? 0
        return stride(from: 0, to: count, by: blockLength).map { $0..<min(count, $0 + blockLength) }
    }

    /// Splits the range `whole` among the team's threads, calls `body` for each part, and concatenates the results.
    private static func inShares(
        of whole: Range<Int>, for models: [[Float]], _ team: WorkerTeam, _ body: @Sendable (Range<Int>) -> [Double]
    ) -> [Double] {
        if models.count * (models.first?.count ?? 0) < fewestForTeam { return body(whole) }
        let shares = Locked([[Double]](repeating: [], count: team.count))
        team.run { rank in
            func start(_ rank: Int) -> Int { whole.lowerBound + whole.count * rank / team.count }
            let own = body(start(rank)..<start(rank + 1))
            shares.withLock { $0[rank] = own }
        }
        return shares.withLock { $0.flatMap(\.self) }
    }
}

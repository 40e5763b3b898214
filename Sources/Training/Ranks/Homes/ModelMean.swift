// Averages the workers' own models for an evaluation. The coordinator's thread uses it, with the team of evaluators.

internal import Platform

/// The mean of N models. Its bits do not depend on the number of threads.
struct ModelMean {
    /// With fewer floats in all models together, waking the team takes longer than it saves.
    private static let fewestForTeam = 1 << 19

    let values: [Double]

    /// `weights` has one for each model. Default: equal weights.
    init(of models: [[Float]], weights: [Double]? = nil, team: WorkerTeam) {
        let weights = weights ?? Array(repeating: 1, count: models.count)
        let total = weights.reduce(0, +)
        values = Self.inShares(of: models.first?.count ?? 0, for: models, team) { range in
            var sums = [Double](repeating: 0, count: range.count)
            for (model, weight) in zip(models, weights) {
                for i in range { sums[i - range.lowerBound] += weight * Double(model[i]) }
            }
            return sums.map { $0 / total }
        }
    }

    /// (1/N) sum_n norm(x_n - mean)^2; 0 if it is no more than float32 rounding, some units in the last place.
    func consensusDistance(of models: [[Float]], team: WorkerTeam) -> Double {
        let distances = Self.inShares(of: models.count, for: models, team) { [values] range in
            models[range].map { x in zip(x, values).reduce(0) { $0 + (Double($1.0) - $1.1) * (Double($1.0) - $1.1) } }
        }
        let distance = distances.reduce(0, +) / Double(models.count)
        return distance < values.reduce(0) { $0 + $1 * $1 } * 0x1p-44 ? 0 : distance
    }

    /// Divides 0..<count among the team, and joins what `body` returns for the shares.
    private static func inShares(
        of count: Int, for models: [[Float]], _ team: WorkerTeam, _ body: @Sendable (Range<Int>) -> [Double]
    ) -> [Double] {
        if models.count * (models.first?.count ?? 0) < fewestForTeam { return body(0..<count) }
        let shares = Locked([[Double]](repeating: [], count: team.count))
        team.run { rank in
            let own = body(count * rank / team.count..<count * (rank + 1) / team.count)
            shares.withLock { $0[rank] = own }
        }
        return shares.withLock { $0.flatMap(\.self) }
    }
}

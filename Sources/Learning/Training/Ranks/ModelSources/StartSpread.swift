// Gives each worker a different initial model (`--start spread:R`). Runs on the coordinator's thread before the run.

internal import Kernels
internal import Messaging

/// Random initial models, which violate the book's Assumption 8 on purpose. Their mean is x_0, and (1/N) sum_n norm(x_n
/// - x_0)^2 is R^2.
struct StartSpread {
    let radius: Double
    let seed: UInt64

    /// Overwrites the workers' models.
    func scatter(_ models: [Vector], around start: [Float]) {
        var mean = [Double](repeating: 0, count: start.count)
        for (rank, x) in models.enumerated() {
            // Use the random stream of step 1, because x_0 itself was drawn from that of step 0.
            var stream = RandomStream(seed: seed, for: .modelStart, rank: UInt32(rank), step: 1)
            for j in mean.indices {
                x[j] = Float(stream.nextNormal())
                mean[j] += Double(x[j]) / Double(models.count)
            }
        }
        // Centre the random offsets, scale them to the radius R, and add x_0.
        for x in models { for j in mean.indices { x[j] -= Float(mean[j]) } }
        let meanNormSquared = models.reduce(0) { $0 + $1.sumOfSquares } / Double(models.count)
        let factor = Float(radius / meanNormSquared.squareRoot())
        for x in models { for j in start.indices { x[j] = start[j] + factor * x[j] } }
    }
}

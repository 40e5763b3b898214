import Foundation
import Testing

/// A target is reached by a model that some worker has.
struct TargetOfMeanTests {
    private struct Run: Decodable {
        let secondsToTarget, seconds: Double
        let updatesToTarget: Int
    }

    private let workspace = try! Workspace()

    private func run(_ algorithm: String) throws -> Run {
        try workspace.write("data", sampleRows(240))
        let outcome = try workspace.relaxed(
            "train data --algorithm \(algorithm) --workers 4 --batch-size 8 --step-size 0.1 --evaluate-every 1 --target-loss 0.68 "
                + "--clock virtual --compute 1ms --latency 1 --transfer-per-mb 0 --json -")
        return try decode(Run.self, outcome.output)
    }

    /// Recursive doubling takes two latencies of a second, and so does gossip on a ring.
    @Test(arguments: [
        ("local-sgd:period=1000", 0.0, 2.0), ("dsgd:topology=ring", 2, 2), ("local-sgd:period=1", 2, 0),
        ("gradient-aggregation", 2, 0),
    ])
    func `the time includes the exchange of a mean that nobody holds`(algorithm: String, perStep: Double, once: Double)
        throws
    {
        let run = try run(algorithm)
        #expect(abs(run.secondsToTarget - (Double(run.updatesToTarget) * (1e-3 + perStep) + once)) < 1e-9)
        #expect(run.seconds == run.secondsToTarget)
    }
}

import Datasets
import Kernels
import Objectives
import Platform
import Synchronization
import Testing

/// Compares the measured number of lost updates with the true one. Each update adds 1 to one coordinate, so the sum
/// shows how many were lost.
@Suite struct LostUpdateConcurrencyTests {
    @Test(arguments: [2, 3]) func `of updates that all load before any of them stores, all but one are lost`(
        workers: Int
    )
        throws
    {
        let barrier = Barrier(count: workers)
        let (sum, lost, overwritten) = try run(workers: workers, rounds: 50) { barrier.wait() }
        // In each round the last store wins. All workers loaded the same value, so the value grows by 1.
        if workers == 2 { #expect(sum == 50 && lost == 50 && overwritten == 50) }
        #expect(lost > 0 && sum < 50 * workers)
        #expect(sum + overwritten == 50 * workers)
    }

    @Test func `what remains and what was overwritten are all that was added`() throws {
        let (sum, _, overwritten) = try run(workers: 4, rounds: 3_000) {}
        #expect(sum + overwritten == 12_000)
        let (alone, lost, _) = try run(workers: 1, rounds: 100) {}
        #expect(alone == 100 && lost == 0)
    }

    @Test(arguments: [-1, 1e-9] as [Float], 0..<3)
    func `a monitored step changes the model like any other, also with a penalty`(
        derivative: Float, nonzero: Int
    ) throws {
        // Features 0, 1 and 3 occur in one, three and two rows, so their penalty weights differ.
        let data = try SparseDataset(
            rows: [(1, [(0, 1), (1, 2), (3, -1)]), (-1, [(1, 1)]), (1, [(1, 0.5), (3, 1)])])
        let penalty = try SparsePenalty(data)
        let models = try [false, true].map { isMonitored -> [Float] in
            let model = try SharedParameters(count: 5)
            for j in 0..<5 { model[j] = Float(j) - 1.5 }
            var dither: UInt64 = 1
            withUnsafeMutablePointer(to: &dither) { dither in
                let step = LinearStep(
                    objective: LinearObjective(loss: .hinge, l2: 0.5), features: 4, rows: data.rows,
                    model: model.pointer, penaltyWeights: penalty.weights.pointer, dither: dither)
                if isMonitored {
                    #expect(step.applyWatching(0, derivative: derivative, stepSize: 0.25, nonzero: nonzero) == nil)
                } else {
                    step.apply(0, derivative: derivative, stepSize: 0.25)
                }
            }
            return model.values
        }
        withExtendedLifetime((data, penalty)) {}
        #expect(models[0] == models[1])
    }

    private func run(
        workers: Int, rounds: Int, meanwhile: @Sendable () -> Void
    ) throws -> (sum: Int, lost: Int, overwritten: Int) {
        let data = try SparseDataset(featureCount: 1, rows: [(1, [(0, 1)])])
        let model = try SharedParameters(count: 1)
        let lost = Atomic<Int>(0)
        let overwritten = Atomic<Int>(0)
        let team = try WorkerTeam(placement: .unpinned(workers: workers))
        team.run { _ in
            let step = LinearStep(
                objective: LinearObjective(loss: .hinge, l2: 0, intercept: false), features: 1, rows: data.rows,
                model: model.pointer, penaltyWeights: nil)
            for _ in 0..<rounds {
                let found = step.applyWatching(0, derivative: -1, stepSize: 1, nonzero: 0, meanwhile: meanwhile)
                guard let found else { continue }
                lost.add(1, ordering: .relaxed)
                overwritten.add(Int(found), ordering: .relaxed)
            }
        }
        withExtendedLifetime(data) {}
        return (Int(model[0]), lost.load(ordering: .relaxed), overwritten.load(ordering: .relaxed))
    }
}

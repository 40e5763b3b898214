import Datasets
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing
import Training

/// The first messages and computations that a run records.
@Suite struct RunTimelineTests {
    private func timeline(_ algorithm: String, workers: Int, keeping events: Int) throws -> Timeline? {
        let team = try WorkerTeam(placement: .unpinned(workers: 1))
        let rows: [(label: Float, features: [(UInt32, Float)])] = (0..<12).map { row in
            let label: Float = row % 2 == 0 ? 1 : -1
            return (label, [(0, Float(row)), (1, 1)])
        }
        let data = try SparseDataset(rows: rows)
        let problem = LinearProblem(
            objective: LinearObjective(loss: .logistic, l2: 0, intercept: false), train: data, test: nil)
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        // Two floats take a second, after a second of latency.
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 1, secondsPerMegabyte: 1e6 / 8))
        options.clock.computeSeconds = 3
        options.epochs = 1
        options.batchSize = 1
        options.keptEvents = events
        return try TrainingRun(problem: problem, workers: workers, team: team, options: options).run().timeline
    }

    @Test func `the events of asgd with two workers match a calculation by hand`() throws {
        let found = try #require(try timeline("asgd", workers: 2, keeping: 12))
        // From, to, start. Each message takes two seconds, and rank 2 is the server.
        let messages = [(2, 0, 0.0), (2, 1, 2), (0, 2, 5), (2, 0, 7), (1, 2, 7), (2, 1, 9), (0, 2, 12), (2, 0, 14)]
        for (passage, expected) in zip(found.passages, messages) {
            #expect((passage.from, passage.to) == (expected.0, expected.1))
            #expect(abs(passage.start - expected.2) < 1e-9 && abs(passage.end - expected.2 - 2) < 1e-9)
        }
        let work: [(Int, Double, UInt64)] = [(0, 2, 0), (1, 4, 1), (0, 9, 1), (1, 11, 1)]
        for (done, expected) in zip(found.work, work) {
            #expect(done.rank == expected.0 && done.staleness == expected.2 && !done.isCoding)
            #expect(abs(done.start - expected.1) < 1e-9 && abs(done.end - expected.1 - 3) < 1e-9)
        }
        #expect(found.passages.count + found.work.count == 12 && found.work.count == 4)
    }

    @Test func `a run records no more events than requested`() throws {
        #expect(try timeline("dsgd", workers: 3, keeping: 0) == nil)
        #expect(try #require(try timeline("dsgd", workers: 3, keeping: 5)).passages.count <= 5)
    }
}

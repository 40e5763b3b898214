import Datasets
import Measurement
import Objectives
import Platform
import TestSupport
import Testing

@testable import Training

@Suite struct WorkerCountTrialTests {
    private func choice(_ algorithm: String, rows: Int, epochs: Int) throws -> RunRecord.WorkerChoice? {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.epochs = epochs
        let problem = LinearProblem(objective: LinearObjective(), train: try classificationRows(rows))
        return try WorkerCountTrial(for: problem, options: options, cores: 2) { .unpinned(workers: $0) }?
            .choose(timesLayouts: false)
    }

    @Test(arguments: ["hogwild:layout=shared", "buckwild", "svrg", "saga", "coordinate-descent"])
    func `algorithms that race in shared memory get a trial, unless the job is shorter`(algorithm: String) throws {
        let short = try #require(try choice(algorithm, rows: 300, epochs: 1))
        #expect(short.workers == 1 && short.trial.isEmpty)
        let long = try #require(try choice(algorithm, rows: 300, epochs: 10_000))
        #expect(long.trial.map(\.workers) == [1, 2] && long.cores == 2)
    }

    /// The choice of `hogwild` on a described machine. `timing` replaces the clock.
    private func choice(
        _ rows: SparseDataset, epochs: Int, maxSeconds: Double? = nil, on described: DescribedMachine,
        timing: @escaping WorkerCountTrial.Timing = { _, _ in 1 }
    ) throws -> RunRecord.WorkerChoice {
        let (problem, machine) = (LinearProblem(objective: LinearObjective(), train: rows), try described.topology())
        var options = TrainingOptions(Algorithm(Hogwild.self))
        (options.epochs, options.maxSeconds) = (epochs, maxSeconds)
        var trial = try WorkerCountTrial(for: problem, options: options, cores: machine.usableCoreCount) {
            count throws(InputError) in try Placement(.physicalFirst, workers: count, on: machine)
        }
        trial?.timing = timing
        return try #require(try trial?.choose(timesLayouts: true))
    }

    @Test func `a short job takes as many workers as share a cache, without a trial`() throws {
        let rows = try skewedRows(16_384, features: 50_000)
        for perCache in [6, 8] {
            let found = try choice(rows, epochs: 100, on: .cores(24, perCache: perCache))
            #expect(found.trial.isEmpty && found.workers == perCache && found.layout == "frequent", "\(found)")
        }
    }

    @Test(arguments: [(1, "shared"), (2, "shared"), (2, "frequent"), (2, "per-core")])
    func `a long job takes the candidate that the clock prefers`(workers: Int, layout: String) throws {
        let found = try choice(skewedRows(2_000, features: 200), epochs: 100_000, on: .cores(2, perCache: 2)) {
            $0 == workers && $1 == layout ? 2e6 : 1e6
        }
        #expect(found.workers == workers && found.layout == layout, "\(found)")
        #expect(Set(found.trial.map(\.layout)).count == 3 && found.estimates?.map(\.workers) == [1, 2])
    }

    @Test func `a time limit can make a job too short for a trial`() throws {
        let found = try choice(skewedRows(2_000), epochs: 100_000, maxSeconds: 0.01, on: .cores(2, perCache: 2))
        #expect(found.trial.isEmpty && found.estimates != nil)
    }

    @Test(arguments: [("32M", true), ("16K", false)])
    func `two workers do not copy a model that exceeds the cache`(size: String, copies: Bool) throws {
        let rows = try skewedRows(8_000, features: 50_000)
        let found = try choice(rows, epochs: 100_000, on: .cores(2, perCache: 2, size: size))
        #expect(found.trial.contains { $0.layout != "shared" } == copies, "\(found)")
        #expect(found.trial.contains { $0.workers == 2 && $0.layout == "shared" })
    }

    @Test func `a real trial times each layout`() throws {
        let problem = LinearProblem(objective: LinearObjective(), train: try skewedRows(500, features: 50))
        var options = TrainingOptions(Algorithm(Hogwild.self))
        options.epochs = 1_000_000
        let trial = try WorkerCountTrial(for: problem, options: options, cores: 2) { .unpinned(workers: $0) }
        let found = try #require(try trial?.choose(timesLayouts: true))
        #expect(Set(found.trial.map(\.layout)) == ["shared", "frequent", "per-core"])
        #expect(found.trial.allSatisfy { $0.rowsPerSecond > 0 })
    }

    @Test(arguments: ["asgd", "sgd", "cyclades", "gradient-aggregation", "backup-workers:take=2"])
    func `other algorithms keep one worker for each core`(algorithm: String) throws {
        #expect(try choice(algorithm, rows: 300, epochs: 10_000) == nil)
    }
}

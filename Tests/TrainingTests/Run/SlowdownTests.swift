import Datasets
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Synchronization
import Testing

@testable import Training

/// The stalls of a straggler on a real thread. A busy machine only makes them longer, so the tests check lower bounds.
@Suite struct SlowdownTests {
    private func withLog(_ body: (ThreadLog) -> Void) {
        let paused = UnsafeMutablePointer<Atomic<UInt64>>.allocate(capacity: 1)
        defer { paused.deallocate() }
        paused.initialize(to: Atomic(0))
        let log = ThreadLog(keptEvents: 0, threads: 1, ThreadLog.Clock(paused: paused))
        log.begin()
        while log.computingSeconds < 1e-3 {}
        body(log)
    }

    @Test func `a stall stretches the computation by the factor of its step`() {
        withLog { log in
            Slowdown(log) { $0 == 7 ? 4 : 1 }.stall(step: 7)
            #expect(log.computingSeconds > 3.6e-3)
        }
    }

    @Test func `what is excused or settled is not stretched`() {
        withLog { log in
            let slowdown = Slowdown(log) { _ in 2 }
            slowdown.settle()
            #expect(slowdown.settledSeconds >= 1e-3)
            slowdown.excuse {
                let start = log.computingSeconds
                while log.computingSeconds < start + 1e-3 {}
            }
            #expect(slowdown.settledSeconds >= 2e-3)
        }
    }

    @Test(arguments: ["hogwild:layout=shared", "hogwild:layout=per-core", "dsgd"])
    func `only the straggler stalls, once for each of its gradients`(algorithm: String) throws {
        let rows: [(label: Float, features: [(UInt32, Float)])] = (0..<512).map { ($0 % 2 == 0 ? 1 : -1, [(0, 1)]) }
        let problem = LinearProblem(
            objective: LinearObjective(loss: .logistic, l2: 0, intercept: false), train: try SparseDataset(rows: rows),
            test: nil)
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.epochs = 1
        options.batchSize = 1
        options.clock.straggler = .constant(rank: 1, factor: 2)
        let team = try WorkerTeam(placement: .unpinned(workers: 2))
        let run = try TrainingRun(problem: problem, workers: 2, team: team, options: options)
        let record = try run.run().record
        if let trainer = (run.runner as? InPlaceRunner)?.trainer as? RowStepTrainer {
            #expect(trainer.workers.map(\.slowdown?.count) == [nil, trainer.workers[1].updates])
            #expect(trainer.workers[1].updates > 0)
        } else {
            let workers = try #require(run.runner as? RankRunner).group.local.workers
            #expect(workers.map(\.slowdown?.count) == [nil, record.updates])
        }
    }

    @Test func `padding comes before the factor, and counts for each minibatch`() {
        withLog { log in
            let slowdown = Slowdown(log, paddedSeconds: 2e-3) { _ in 3 }
            slowdown.stall(step: 0, minibatches: 2)
            #expect(log.computingSeconds > 12e-3)
            let tally = slowdown.tally
            #expect(tally.minibatches == 2 && tally.factors == 6 && tally.usualSeconds >= 4e-3)
            #expect(tally.seconds >= 3 * tally.usualSeconds - 1e-9)
        }
    }

    private func paddedOptions(_ algorithm: String, batchSize: Int = 1) throws -> TrainingOptions {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.epochs = 1
        options.batchSize = batchSize
        options.clock.computeSeconds = 1e-4
        return options
    }

    @Test(arguments: [
        ("hogwild", 1), ("hogwild", 4), ("hogwild:layout=per-core", 4), ("asgd", 1), ("gradient-aggregation", 4),
        ("local-sgd:period=4", 2), ("fedavg:period=4", 2), ("backup-workers:take=2", 4),
    ])
    func `real threads pad each gradient once`(algorithm: String, batchSize: Int) throws {
        let problem = LinearProblem(objective: LinearObjective(), train: try classificationRows(256), test: nil)
        let run = try trainingRun(problem, workers: 2, paddedOptions(algorithm, batchSize: batchSize))
        let record = try run.run().record
        let gradients = Double(record.samples) / Double(batchSize)
        #expect(record.seconds >= 0.9 * gradients / 2 * 1e-4)
        let padded: Double? = record.figures["paddedGradientSeconds"]
        #expect(padded ?? 0 > 0.99e-4)
        if let trainer = (run.runner as? InPlaceRunner)?.trainer as? RowStepTrainer {
            #expect(trainer.workers.allSatisfy { $0.slowdown?.count == $0.updates })
        } else {
            // A worker of `asgd` may compute one more gradient than the run needs.
            let workers = try #require(run.runner as? RankRunner).group.local.computing
            #expect(
                (gradients...gradients + 2).contains(workers.reduce(0) { $0 + ($1.slowdown?.tally.minibatches ?? 0) }))
        }
    }

    @Test func `trials, pilots and twins are not padded`() throws {
        let problem = LinearProblem(objective: LinearObjective(), train: try classificationRows(256), test: nil)
        var options = try paddedOptions("hogwild")
        #expect(options.forTuningTrial(on: problem).clock.paddedSeconds == nil)
        #expect(try options.forPilot(sendsMessages: false).clock.paddedSeconds == nil)
        options.stepRule.clipNorm = 1
        let run = RunPlan(problem: problem, workers: 2, options: options)
        let twin = try run.makeTwin(team: team(2), stop: StopRequest()).twin
        let trainer = try #require(twin as? InPlaceTwin).trainer
        #expect(trainer.workers.allSatisfy { $0.slowdown == nil })
        options.clock = clockOptions("virtual")
        #expect(options.forTuningTrial(on: problem).clock.computeSeconds == 1e-6)
    }

    @Test func `a stall of days ends with the run, or with a message`() {
        withLog { log in
            var (asked, interrupted) = (0, false)
            let slowdown = Slowdown(log) { _ in 1e9 }
            slowdown.mustEnd = {
                asked += 1
                return asked == 3
            }
            slowdown.stall(step: 0)
            Slowdown(log) { _ in 1e9 }.stall(step: 0) {
                interrupted = true
                return true
            }
            #expect(asked == 3 && interrupted)
        }
    }
}

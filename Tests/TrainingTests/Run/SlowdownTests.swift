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

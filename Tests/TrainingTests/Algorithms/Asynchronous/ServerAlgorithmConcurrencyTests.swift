import Datasets
import Foundation
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import TestSupport
import Testing

@testable import Training

/// ssp, ringmaster-asgd, rennala-sgd, dc-asgd and step sizes that depend on the delay: what they guarantee, and their
/// models as the papers define them.
@Suite struct ServerAlgorithmConcurrencyTests {
    static let clocks: [FabricClock] = [
        .native, .wall(try! NetworkCost(latencySeconds: 1e-5, secondsPerMegabyte: 1e-3)),
        .virtual(try! NetworkCost(latencySeconds: 1e-5, secondsPerMegabyte: 1)),
    ]
    static let all = ["ssp:bound=1", "ringmaster-asgd:bound=2", "rennala-sgd:batch=3", "dc-asgd:adaptive=yes"]

    private func run(
        _ algorithm: String, workers: Int, rows: Int = 400, width: Int = 6, stop: StopRequest = StopRequest(),
        _ change: (inout TrainingOptions) -> Void = { _ in }, meanwhile: (@Sendable () -> Void)? = nil
    ) throws -> TrainingResult {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.stepSize = StepSize(0.05)
        options.order = .sequential
        options.epochs = 1
        options.keepsUpdateLog = true
        options.clock.computeSeconds = 1e-3
        options.clock.kind = Self.clocks[2]
        change(&options)
        return try trainingRun(
            TargetProblem(rows: rows, width: width, meanwhile: meanwhile), workers: workers, options, stop: stop
        ).run()
    }

    /// For each update, in order: how many updates its worker was ahead of the slowest of `workers` when it read the
    /// model.
    private func leads(_ result: TrainingResult, workers: Int) -> [Int] {
        let log = result.updateLog.sorted { $0.writeVersion < $1.writeVersion }
        // The number of updates by each worker before version t.
        var made: [[Int]] = [Array(repeating: 0, count: workers)]
        for entry in log {
            var next = made[made.count - 1]
            next[entry.worker] += 1
            made.append(next)
        }
        return log.map { entry in
            let then = made[Int(entry.readVersion)]
            return then[entry.worker] - then.min()!
        }
    }

    // MARK: ssp

    @Test(arguments: [0, 1, 3]) func `ssp never exceeds its bound in an hour with lognormal stragglers`(bound: Int)
        throws
    {
        let workers = 6
        let result = try run("ssp:bound=\(bound)", workers: workers, width: 2) {
            $0.epochs = 1_000
            $0.evaluationsPerEpoch = 0
            $0.maxSeconds = 3_600
            $0.clock.computeSeconds = 5
            $0.clock.straggler = .lognormal(sigma: 1, seed: 3)
        }
        #expect(result.record.status == .timeLimit && result.record.seconds >= 3_600)
        let leads = leads(result, workers: workers)
        // No worker waits for one that has ended, so the last update of each worker may exceed the bound.
        let whole = leads.dropLast(workers)
        #expect(whole.count > 2_000 / (bound == 0 ? 2 : 1) && whole.max() == bound)
        let taus = result.updateLog.map { Int($0.writeVersion - $0.readVersion) }
        #expect(taus.max()! <= (2 * bound + 1) * (workers - 1))
    }

    @Test func `the throughput of ssp rises with its bound, up to that of asgd`() throws {
        func updates(_ algorithm: String) throws -> Double {
            Double(
                try run(algorithm, workers: 8, width: 2) {
                    $0.epochs = 1_000
                    $0.evaluationsPerEpoch = 0
                    $0.maxSeconds = 1
                    $0.clock.straggler = .lognormal(sigma: 1, seed: 3)
                }.record.updates)
        }
        let found = try [0, 1, 4, 64].map { try updates("ssp:bound=\($0)") }
        #expect(zip(found, found.dropFirst()).allSatisfy { $0 * 1.05 < $1 })
        let asgd = try updates("asgd")
        #expect(found[3] > 0.95 * asgd && found[3] <= 1.001 * asgd && found[0] < 0.6 * asgd, "\(found) \(asgd)")
    }

    @Test func `ssp with a bound that is never reached equals asgd bit for bit`() throws {
        let results = try ["asgd", "ssp:bound=1000000"].map { algorithm in
            try run(algorithm, workers: 4) { $0.clock.straggler = .constant(rank: 2, factor: 3) }
        }
        #expect(results[0].parameters == results[1].parameters && results[0].updateLog == results[1].updateLog)
    }

    // MARK: All algorithms

    @Test(arguments: pairwise(all, clocks, [(1, 1), (3, 20), (8, 5)]))
    func `a run completes on every clock, with any number of evaluations`(
        algorithm: String, clock: FabricClock, counts: (Int, Int)
    ) throws {
        let (workers, evaluations) = counts
        let record = try run(algorithm, workers: workers, width: 100) {
            $0.clock.kind = clock
            $0.clock.computeSeconds = clock.isModel ? 1e-5 : nil
            $0.clock.straggler = clock.isModel ? .constant(rank: workers - 1, factor: 3) : .none
            $0.evaluationsPerEpoch = evaluations
        }.record
        #expect(record.status == .completed && record.points.count == evaluations + 1)
        let gradients = algorithm.hasPrefix("rennala") ? 3 : 1
        let steps = Int((400 / Double(gradients)).rounded())
        #expect((steps..<steps + workers).contains(Int(record.updates)))
        #expect(record.samples == record.updates * UInt64(gradients))
        let losses = record.points.map(\.loss)
        #expect(losses.last! < 0.9 * losses[0] && losses.allSatisfy { $0.isFinite })
    }

    @Test(arguments: all + ["asgd", "ad-psgd"])
    func `each evaluation sees new updates, whatever the threads did before they paused`(algorithm: String)
        throws
    {
        for workers in [3, 8] {
            func result(replaying order: RecordedOrder? = nil) throws -> TrainingResult {
                try run(algorithm, workers: workers, rows: 12) {
                    $0.clock.kind = .native
                    $0.clock.computeSeconds = nil
                    $0.evaluationsPerEpoch = 12
                    $0.recordsOrder = order == nil && algorithm != "ad-psgd"
                    $0.replay = order
                }
            }
            let recorded = try result()
            let points = recorded.record.points
            #expect(zip(points, points.dropFirst()).allSatisfy { $0.updates < $1.updates })
            // A gradient in flight when the last step is made may still be applied, but no new one starts.
            #expect(recorded.record.updates < 12 + workers)
            if algorithm == "ad-psgd" { continue }
            let order = try #require(recorded.order)
            #expect(try result(replaying: order).record.points.map(\.loss) == points.map(\.loss))
        }
    }

    @Test(arguments: pairwise(all + ["ssp:bound=0"], clocks, [2, 16]))
    func `time limits and stop requests end all workers, even if some wait for others`(
        algorithm: String, clock: FabricClock, workers: Int
    ) throws {
        let limited = try run(algorithm, workers: workers) {
            $0.clock.kind = clock
            $0.clock.computeSeconds = clock.isModel ? 1e-4 : nil
            $0.clock.straggler = clock.isModel ? .constant(rank: 0, factor: 20) : .none
            $0.epochs = 100_000
            $0.evaluationsPerEpoch = 0
            $0.maxSeconds = 0.02
        }
        // On a real clock the limit can pass before the first update.
        #expect(limited.record.status == .timeLimit && (limited.record.updates > 0 || !clock.isVirtual))
        let stop = StopRequest()
        let gradients = Locked(0)
        let stopped = try run(algorithm, workers: workers, stop: stop) {
            $0.clock.kind = clock
            $0.clock.computeSeconds = clock.isModel ? 1e-4 : nil
            $0.epochs = 1_000_000_000 / 400
            $0.evaluationsPerEpoch = 0
            $0.keepsUpdateLog = false
        } meanwhile: {
            gradients.withLock { count in
                count += 1
                if count == 100 { stop.request() }
            }
        }
        #expect(stopped.record.status == .interrupted && stopped.record.updates > 0)
    }

    @Test(arguments: ["asgd", "ssp", "ringmaster-asgd"]) func `one worker on sparse rows equals sgd bit for bit`(
        algorithm: String
    ) throws {
        let rows = try classificationRows(300, features: 40)
        let models = try ["sgd", algorithm].map { name in
            var options = TrainingOptions(try Algorithm(parsing: name))
            options.epochs = 2
            return try trainingRun(
                LinearProblem(objective: LinearObjective(loss: .logistic, l2: 1e-3), train: rows), workers: 1, options
            ).run().parameters
        }
        #expect(models[0] == models[1])
    }

    @Test(arguments: all, [1, 4]) func `real threads on sparse rows learn as well as sgd`(
        algorithm: String, workers: Int
    ) throws {
        // Under load, one worker may make all the last updates. Its share of the rows must be enough to learn from.
        let rows = try classificationRows(3_000, features: 40)
        let losses = try ["sgd", algorithm].map { name in
            var options = TrainingOptions(try Algorithm(parsing: name))
            options.epochs = 2
            // With the mean of three gradients, a step may be three times as large.
            options.stepSize = StepSize(name.hasPrefix("rennala") ? 0.3 : 0.1)
            return try trainingRun(
                LinearProblem(objective: LinearObjective(loss: .logistic, l2: 1e-2), train: rows), workers: workers,
                options
            ).run().record.points.last!.loss
        }
        #expect(abs(losses[1] - losses[0]) < 0.05, "\(losses)")
        #expect(losses[0] < log(2) - 0.1, "a model that learns nothing must fail")
    }

    // MARK: Dropped gradients

    @Test(arguments: clocks)
    func `ringmaster applies only updates with a staleness below R, and counts the dropped ones`(clock: FabricClock)
        throws
    {
        let (workers, bound) = (5, UInt64(3))
        let result = try run("ringmaster-asgd:bound=\(bound)", workers: workers) {
            $0.clock.kind = clock
            $0.clock.computeSeconds = clock.isModel ? 1e-4 : nil
        }
        #expect(result.updateLog.allSatisfy { $0.writeVersion - $0.readVersion < bound })
        #expect(result.record.staleness.all.count == result.record.updates)
        let exchange = try #require(result.record.exchange)
        let (dropped, share) = try (#require(exchange.droppedGradients), #require(exchange.droppedShare))
        #expect(share == Double(dropped) / Double(dropped + result.record.updates))
        guard clock.isVirtual else { return }
        // Five equal workers that take turns would have tau = 4. A worker whose gradient is dropped reads the model
        // again, after the others.
        #expect(dropped > 50)
        let lenient = try run("ringmaster-asgd", workers: workers).record
        #expect(lenient.exchange?.droppedGradients == 0 && lenient.staleness.all.max == UInt64(workers - 1))
        #expect(try run("asgd", workers: workers).record.exchange?.droppedGradients == nil)
    }

    @Test func `rennala uses the mean of the first B gradients at its current model, and drops older ones`()
        throws
    {
        let workers = 4
        let batch = 3
        let rows = 120
        let problem = TargetProblem(rows: rows, width: 6)
        let result = try run("rennala-sgd:batch=\(batch)", workers: workers, rows: rows) {
            $0.clock.straggler = .constant(rank: 1, factor: 2.5)
        }
        #expect(result.record.updates == 40 && result.record.points.last!.epoch == 1)
        #expect(result.updateLog.allSatisfy { $0.readVersion == $0.writeVersion })
        let dropped = Int(try #require(result.record.exchange?.droppedGradients))
        #expect(dropped > 5)
        // All B gradients are in flight until their update, the same number in every step.
        #expect(result.record.staleness.concurrencyMean == Double(batch))
        #expect(result.record.staleness.concurrencyMax == batch)
        // The log does not show the rows of dropped gradients, so this checks only counts: every model has B gradients,
        // and the slow worker has the fewest.
        for t in 0..<40 { #expect(result.updateLog.filter { $0.writeVersion == t }.count == batch) }
        let counts = (0..<workers).map { worker in result.updateLog.filter { $0.worker == worker }.count }
        #expect(counts[1] < counts.enumerated().filter { $0.offset != 1 }.map(\.element).min()!)
        // Gradients of an incomplete batch are dropped when the run ends. Here the third batch has 2 of its 3
        // gradients.
        let cut = try run("rennala-sgd:batch=\(batch)", workers: 1, rows: rows) { $0.maxSeconds = 7.5e-3 }
        #expect(cut.record.updates == 2 && cut.record.exchange?.droppedGradients == 2)
        #expect(cut.updateLog.map(\.writeVersion) == [0, 0, 0, 1, 1, 1])
        // With one worker nothing is dropped, and the model is that of minibatches of B rows in order.
        let alone = try run("rennala-sgd:batch=\(batch)", workers: 1, rows: rows)
        #expect(alone.record.exchange?.droppedGradients == 0)
        var model = problem.start.map(Double.init)
        for t in 0..<40 {
            model = model.indices.map { i in
                let sum = (0..<batch).reduce(0) { $0 + problem.gradient(of: t * batch + $1, at: model, i) }
                return model[i] - 0.05 * sum / Double(batch)
            }
        }
        for (found, expected) in zip(alone.parameters, model) { #expect(abs(Double(found) - expected) < 1e-4) }
    }

    // MARK: Steps and gradients that depend on the delay

    /// Replays a log, with each worker's rows in order, and returns the final model. `step` returns x after an update
    /// along g, which was computed at `read`.
    private func replay(
        _ result: TrainingResult, workers: Int, rows: Int = 400,
        _ step: (_ x: [Double], _ g: [Double], _ read: [Double], _ tau: Double) -> [Double]
    ) throws -> [Double] {
        let problem = TargetProblem(rows: rows, width: 6)
        let samplers = try (0..<workers).map { rank in
            try RowSampler(
                .sequential, rowCount: rows, rank: rank, workers: workers, seed: 1, batchSize: 1, name: "",
                beginsAnywhere: false)
        }
        var models = [problem.start.map(Double.init)]
        for entry in result.updateLog.sorted(by: { $0.writeVersion < $1.writeVersion }) {
            samplers[entry.worker].advance()
            let (row, read) = (samplers[entry.worker].chosen[0], models[Int(entry.readVersion)])
            let g = read.indices.map { problem.gradient(of: row, at: read, $0) }
            models.append(step(models[models.count - 1], g, read, Double(entry.writeVersion - entry.readVersion)))
        }
        return models[models.count - 1]
    }

    @Test(arguments: ["asgd", "ssp:bound=9", "ringmaster-asgd:bound=100000", "dc-asgd:lambda=0.0000001"], clocks)
    func `step sizes are multiplied by the factor for their delay`(algorithm: String, clock: FabricClock) throws {
        let scratch = try Scratch()
        let table = try scratch.file("table.csv", "tau,factor\n0,1\n2,0.5\r\n5,0.125\n")
        let workers = 4
        let laws: [(String, (Double) -> Double)] = [
            ("delay-adaptive", { 4 / max(4, $0) }), ("inverse", { 1 / (1 + $0) }), ("constant", { _ in 1 }),
            ("table:\(table)", { $0 < 2 ? 1 : $0 < 5 ? 0.5 : 0.125 }),
        ]
        for (law, factor) in laws {
            let separator = algorithm.contains(":") ? "," : ":"
            let result = try run("\(algorithm)\(separator)step=\(law)", workers: workers) {
                $0.clock.kind = clock
                $0.clock.computeSeconds = clock.isModel ? 1e-4 : nil
                $0.clock.straggler = clock.isModel ? .constant(rank: 2, factor: 4) : .none
            }
            if clock.isVirtual { #expect(result.record.staleness.all.max >= 6) }
            let model = try replay(result, workers: workers) { x, g, _, tau in
                x.indices.map { x[$0] - 0.05 * factor(tau) * g[$0] }
            }
            for (found, expected) in zip(result.parameters, model) { #expect(abs(Double(found) - expected) < 1e-4) }
        }
    }

    @Test func `sparse steps in shared memory use the factor for their delay, too`() throws {
        let rows = try classificationRows(300, features: 40)
        var models: [[Float]] = []
        // A single worker has tau = 0. The factor for 0 is not 1, so the result shows whether the table is used.
        let scratch = try Scratch()
        let table = try scratch.file("table.csv", "0,0.25\n")
        for (algorithm, size) in [
            ("sgd", Float(0.025)), ("asgd:step=table:\(table)", 0.1), ("ssp:step=table:\(table)", 0.1),
            ("ringmaster-asgd:step=table:\(table)", 0.1),
        ] {
            var options = TrainingOptions(try Algorithm(parsing: algorithm))
            options.epochs = 1
            options.stepSize = StepSize(Double(size))
            models.append(
                try trainingRun(
                    LinearProblem(objective: LinearObjective(loss: .logistic), train: rows), workers: 1, options
                ).run().parameters)
        }
        #expect(models.allSatisfy { $0 == models[0] })
    }

    @Test(arguments: ["0.5", "2"], clocks) func `dc-asgd corrects gradients for the changes since their read`(
        lambda: String, clock: FabricClock
    ) throws {
        let workers = 4
        for isAdaptive in [false, true] {
            let result = try run(
                "dc-asgd:limit=no,lambda=\(lambda),adaptive=\(isAdaptive ? "yes" : "no")", workers: workers
            ) {
                $0.clock.kind = clock
                $0.clock.computeSeconds = clock.isModel ? 1e-4 : nil
                $0.stepSize = StepSize(0.02)
            }
            let factor = Double(lambda)!
            var meanSquare = [Double](repeating: 0, count: 6)
            let model = try replay(result, workers: workers) { x, g, read, _ in
                x.indices.map { i in
                    meanSquare[i] = 0.95 * meanSquare[i] + 0.05 * g[i] * g[i]
                    let lambda = isAdaptive ? factor / (meanSquare[i] + 1e-7).squareRoot() : factor
                    return x[i] - 0.02 * (g[i] + lambda * g[i] * g[i] * (x[i] - read[i]))
                }
            }
            for (found, expected) in zip(result.parameters, model) { #expect(abs(Double(found) - expected) < 1e-3) }
        }
    }

    // MARK: Input

    @Test(arguments: [
        ("ssp:bound=-1", "bound=-1"), ("ssp:bound=x", "bound=x"), ("ringmaster-asgd:bound=0", "bound=0"),
        ("rennala-sgd:batch=0", "batch=0"), ("rennala-sgd:step=inverse", "setting step"),
        ("dc-asgd:lambda=0", "lambda=0"),
        ("dc-asgd:adaptive=maybe", "adaptive=maybe"), ("asgd:step=invers", "did you mean inverse?"),
        ("asgd:step=table:", "table:FILE"), ("asgd:step=table:/no/such/file", "/no/such/file: found no such file"),
    ]) func `invalid settings are refused`(algorithm: String, words: String) throws {
        let error = #expect(throws: InputError.self) { try run(algorithm, workers: 2) }
        #expect(error?.description.contains(words) == true, "\(error?.description ?? "")")
    }

    @Test(arguments: [
        ("", ": found no line"), ("1,1\n", ":1: found \"1,1\", expected tau 0"), ("0,1\n0,2\n", ":2: found \"0,2\""),
        ("tau,factor\n0,1\n3,x\n", ":3: found \"3,x\""), ("0,-1", ":1: found \"0,-1\""),
        ("0,1\n5\n", ":2: found \"5\""),
        ("0,1\n2000000,1\n", ":2: found \"2000000,1\""), ("0,inf", ":1: found \"0,inf\""),
        ("0,0\n5,0\n", ": found only factors of 0"),
    ]) func `an invalid table of factors is refused with the line number`(text: String, words: String) throws {
        let scratch = try Scratch()
        let table = try scratch.file("table.csv", text)
        let error = #expect(throws: InputError.self) { try run("asgd:step=table:\(table)", workers: 2) }
        #expect(error?.description.contains(words) == true, "\(error?.description ?? "")")
    }
}

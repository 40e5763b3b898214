import Datasets
import Measurement
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// asgd in virtual time: section 4.1 on the switch model.
@Suite struct ASGDTests {
    private func run(
        workers: Int, compute: Double, latency: Double = 1e-5, rows: Int = 400,
        _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> TrainingResult {
        var options = TrainingOptions()
        options.algorithm = Algorithm(ASGD.self)
        options.stepSize = StepSize(0.05)
        options.epochs = 1
        options.keepsUpdateLog = true
        options.clock.computeSeconds = compute
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: latency, secondsPerMegabyte: 1))
        change(&options)
        return try TrainingRun(
            problem: TargetProblem(rows: rows, width: 100), workers: workers,
            team: WorkerTeam(placement: .unpinned(workers: 1)), options: options
        ).run()
    }

    @Test(arguments: [1, 2, 3, 8, 16]) func `with N equal workers, the staleness is N - 1 after the first round`(
        count: Int
    ) throws {
        let result = try run(workers: count, compute: 0.1)
        let log = result.updateLog.sorted { $0.writeVersion < $1.writeVersion }
        #expect(log.map(\.writeVersion) == (0..<400).map { UInt64($0) })
        for (t, entry) in log.enumerated() {
            #expect(entry.writeVersion - entry.readVersion == UInt64(min(t, count - 1)))
        }
        // The workers take turns.
        #expect(log.enumerated().allSatisfy { $0.element.worker == log[$0.offset % count].worker })
        // In one cycle of a pull, a computation and a push, every worker makes one update.
        let message = 1e-5 + 4 * 100 / 1e6
        #expect(abs(result.record.seconds - (0.1 + 2 * message) * 400 / Double(count)) < 0.2)
        #expect(result.record.deterministic && result.record.staleness.all.count == 400)
    }

    @Test func `if the server is the bottleneck, an update takes as long as its message`() throws {
        let message = 1e-3 + 4 * 100 / 1e6
        for count in [4, 8] {
            let record = try run(workers: count, compute: 1e-6, latency: 1e-3).record
            #expect(abs(record.seconds / 400 - message) < 0.01 * message)
            // A pull reads the model when its transfer starts. So it includes the updates that were applied while it
            // queued.
            #expect(record.staleness.all.max == 2)
            #expect(abs(try #require(record.exchange?.predictedSecondsPerIteration) - message) < 0.01 * message)
        }
    }

    @Test(arguments: [2, 4, 8, 32]) func `model copies made on request age while they queue for a busy port`(
        count: Int
    ) throws {
        let result = try run(workers: count, compute: 1e-6, latency: 1e-3) {
            $0.algorithm = Algorithm(ASGD.self, settings: "read=asked")
        }
        // Between a worker's request and its update, every other worker makes one update, as without a queue.
        let log = result.updateLog.sorted { $0.writeVersion < $1.writeVersion }
        for (t, entry) in log.enumerated() {
            #expect(entry.writeVersion - entry.readVersion == UInt64(min(t, count - 1)))
        }
        let sent = try run(workers: count, compute: 1e-6, latency: 1e-3).record
        #expect(abs(result.record.seconds - sent.seconds) < 1e-9)
    }

    @Test func `copies on request are refused with several servers, with pipelining and on the native clock`() {
        for (text, kind) in [("read=asked,servers=2", true), ("read=asked,pipelined=2", true), ("read=asked", false)] {
            #expect(throws: InputError.self) {
                _ = try run(workers: 2, compute: 1e-3) {
                    $0.algorithm = Algorithm(ASGD.self, settings: text)
                    if !kind { $0.clock.kind = .native }
                }
            }
        }
    }

    @Test(arguments: [1, 10]) func `evaluations do not change a run, with or without a slow worker`(factor: Double)
        throws
    {
        let results = try [0, 1, 20].map { evaluations in
            try run(workers: 4, compute: 1e-3) {
                $0.evaluationsPerEpoch = evaluations
                $0.clock.straggler = .constant(rank: 2, factor: factor)
            }
        }
        for other in results.dropFirst() {
            #expect(other.parameters == results[0].parameters)
            #expect(other.record.seconds == results[0].record.seconds)
            #expect(other.updateLog == results[0].updateLog)
        }
        #expect(results[2].record.points.map(\.updates) == Array(stride(from: UInt64(0), through: 400, by: 20)))
        let losses = results[2].record.points.map(\.loss)
        #expect(losses[20] < 0.9 * losses[0] && losses[20] == results[1].record.points[1].loss)
    }

    @Test func `a slow worker makes fewer updates, and they are staler`() throws {
        let result = try run(workers: 3, compute: 1e-2) { $0.clock.straggler = .constant(rank: 2, factor: 5) }
        let counts = (0..<3).map { worker in result.updateLog.filter { $0.worker == worker }.count }
        #expect(counts[2] * 4 < counts[0] && counts[2] > 10)
        let taus = result.updateLog.filter { $0.worker == 2 }.map { $0.writeVersion - $0.readVersion }
        #expect(taus.allSatisfy { (8...12).contains($0) })
    }

    @Test func `a time limit ends all workers, and the record counts the updates in the log`() throws {
        let result = try run(workers: 4, compute: 1e-2) {
            $0.epochs = 100
            $0.maxSeconds = 1.2345
        }
        #expect(result.record.status == .timeLimit && result.record.deterministic)
        #expect(result.updateLog.count == Int(result.record.updates) && result.record.seconds < 1.3)
        #expect((450..<500).contains(result.record.updates))
    }
}

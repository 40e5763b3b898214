import Datasets
import Measurement
import Messaging
import Objectives
import Platform
import Testing

@testable import Training

/// Training whose threads race on purpose. These tests also run under ThreadSanitizer.
@Suite struct StalenessConcurrencyTests {
    @Test(arguments: [2, 3, 8], [1, 5])
    func `the staleness of asgd obeys its sum rule`(workers: Int, batch: Int) throws {
        let result = try train(classificationRows(600), workers: workers) {
            $0.algorithm = .asgd
            $0.staleness = .exact
            $0.batchSize = batch
            $0.keepsUpdateLog = true
        }
        let log = result.updateLog
        let staleness = result.record.staleness
        #expect(log.count == Int(result.record.updates))
        // Each update has its own position in one order.
        #expect(Set(log.map(\.writeVersion)) == Set(0..<UInt64(log.count)))
        // A worker reads before it writes, and after its own last write.
        for worker in 0..<workers {
            let own = log.filter { $0.worker == worker }.sorted { $0.writeVersion < $1.writeVersion }
            #expect(own.allSatisfy { $0.readVersion <= $0.writeVersion })
            #expect(zip(own, own.dropFirst()).allSatisfy { $0.writeVersion < $1.readVersion })
            // tau is the number of updates between the read and the write, all of them by others.
            for entry in own {
                let between = log.filter {
                    $0.writeVersion >= entry.readVersion && $0.writeVersion < entry.writeVersion
                }
                #expect(between.count == Int(entry.writeVersion - entry.readVersion))
                #expect(between.allSatisfy { $0.worker != worker })
            }
            let recorded = staleness.perWorker[worker]
            #expect(recorded.count == UInt64(own.count))
            // mean * count has a rounding error, so it is rounded before the comparison with the sum.
            #expect(
                (recorded.mean * Double(own.count)).rounded()
                    == Double(own.reduce(0) { $0 + $1.writeVersion - $1.readVersion }))
        }
        let total = log.reduce(0) { $0 + $1.writeVersion - $1.readVersion }
        #expect((staleness.all.mean * Double(log.count)).rounded() == Double(total))
        #expect(staleness.all.max == log.map { $0.writeVersion - $0.readVersion }.max())
        #expect(staleness.all.histogram.reduce(0) { $0 + $1[1] } == UInt64(log.count))
    }

    @Test(arguments: [2, 3, 4])
    func `asgd workers in lockstep are stale, and replaying the log gives the same model`(
        workers: Int
    ) throws {
        let rounds = 64
        let problem = ObservedProblem(
            LinearProblem(objective: LinearObjective(), train: try classificationRows(rounds * workers)),
            keepsAll: true)
        var options = TrainingOptions()
        options.algorithm = .asgd
        options.epochs = 1
        options.stepSize = StepSize(0.2)
        options.staleness = .exact
        options.keepsUpdateLog = true
        let training = try trainingRun(problem, workers: workers, options)
        // In each round all workers read before any of them writes, on any number of cores. After the last round, a
        // worker that has not seen the end continues. The model takes only its intended number of updates, so one
        // gradient of each worker may come too late.
        let meeting = Meeting(workers)
        for observer in problem.observers { observer.beforeGradient = { if $0 < rounds { meeting.barrier.wait() } } }
        let result = try training.run()
        let log = result.updateLog.sorted { $0.writeVersion < $1.writeVersion }
        #expect(log.map(\.writeVersion) == Array(0..<UInt64(log.count)))
        #expect(log.count == rounds * workers)

        // An update misses the 0, 1, … earlier updates of its round, and the updates of the previous round that
        // followed its worker's own. In the last round it may miss one more.
        let whole = rounds - 1
        let taus = log.prefix(whole * workers).map { Int($0.writeVersion - $0.readVersion) }
        let each = workers * (workers - 1)
        for round in 0..<whole {
            let own = taus[round * workers..<(round + 1) * workers]
            #expect(own.enumerated().allSatisfy { $0.element >= $0.offset })
        }
        #expect((whole * each / 2...whole * each).contains(taus.reduce(0, +)))
        let staleness = result.record.staleness.all
        #expect(staleness.mean > 0 && staleness.count == UInt64(log.count))
        if workers > 2 { #expect(staleness.p50 >= 1) }

        let x = try Vector(count: problem.parameterCount)
        var states = [x.elements]
        var made = [Int](repeating: 0, count: workers)
        for entry in log {
            let gradient = try Vector(count: x.count)
            let found = problem.observers[entry.worker].gradients[made[entry.worker]]
            gradient.withMutableSpan { span in for i in found.indices { span[i] = found[i] } }
            x.descend(0.2, along: gradient)
            // The first worker saw the version that the log names.
            if entry.worker == 0 { #expect(problem.iterates[made[0]] == states[Int(entry.readVersion)]) }
            states.append(x.elements)
            made[entry.worker] += 1
        }
        #expect(result.parameters == x.elements)
        #expect(zip(problem.observers, made).allSatisfy { $0.count == $1 || $0.count == $1 + 1 })
    }

    private final class Meeting: Sendable {
        let barrier: Barrier
        init(_ workers: Int) { barrier = Barrier(count: workers) }
    }

    @Test(arguments: [2, 16], [1, 3]) func `hogwild makes every update and counts the recorded ones`(
        workers: Int, batch: Int
    )
        throws
    {
        let data = try classificationRows(900)
        for recording in [StalenessRecording.sampled(every: 7), .exact, .off] {
            let record = try train(data, workers: workers) {
                $0.algorithm = .hogwild
                $0.staleness = recording
                $0.batchSize = batch
            }.record
            #expect(batch > 1 || record.updates == 1_800)
            #expect(!record.deterministic)
            let staleness = record.staleness
            let readSpan = staleness.readSpan
            switch recording {
            case .sampled: #expect(staleness.method == .sampled && staleness.every == 7)
            case .exact:
                #expect(staleness.method == .exact && staleness.all.count == record.updates)
                #expect((staleness.lostUpdateSamples! > 0) == (staleness.lostUpdateRate != nil))
                #expect((0...1).contains(staleness.shareReadToWrite!))
            case .off: #expect(staleness.method == .off && staleness.all.count == 0)
            }
            #expect(staleness.perWorker.count == workers)
            if recording != .off {
                // The read span covers only the stamped updates.
                #expect(
                    recording == .exact ? readSpan!.count == staleness.all.count : readSpan!.count <= record.updates)
                if recording == .exact { #expect(readSpan!.mean <= staleness.all.mean) }
                for (worker, delays) in zip(staleness.perWorker, staleness.delayedBy!) {
                    #expect(delays.count == workers && delays[worker.rank!] == 0)
                    #expect(Double(delays.reduce(0, +)) == (worker.mean * Double(worker.count)).rounded())
                }
            }
            #expect(record.points.last!.loss < record.points[0].loss)
        }
    }

    @Test(arguments: [Algorithm.hogwild, .asgd], [2, 4])
    func `the mean staleness of a run is the sum of its two parts`(algorithm: Algorithm, workers: Int) throws {
        for recording in [StalenessRecording.sampled(every: nil), .exact] {
            let staleness = try train(classificationRows(900), workers: workers) {
                $0.algorithm = algorithm
                $0.staleness = recording
            }.record.staleness
            // All updates of such a short run are stamped.
            #expect(staleness.method == .exact && staleness.all.count == 1_800)
            let parts = try #require(staleness.parts)
            #expect(parts.total.meanUpdates == staleness.all.mean && parts.total.standardErrorUpdates == 0)
            #expect(
                abs(parts.concurrency.meanUpdates + parts.interruption.meanUpdates - staleness.all.mean) < 1e-12)
            #expect(parts.concurrency.meanUpdates >= 0 && parts.interruption.meanUpdates >= 0)
            let delays = try #require(staleness.delayedBy).joined().reduce(0, +)
            #expect(Double(delays) == (staleness.all.mean * 1_800).rounded())
        }
    }

    @Test func `the mean staleness of hogwild is at most N - 1`() throws {
        // An update delays at most one update of each other worker.
        let record = try train(classificationRows(600), workers: 4) {
            $0.algorithm = .hogwild
            $0.staleness = .exact
            $0.epochs = 1
        }.record
        #expect(record.staleness.all.mean * 600 <= 3 * 600)
    }

    @Test func `stamps that exceed their memory are processed in several passes, and none is lost`() throws {
        let rows = 10_000
        let data = try classificationRows(rows, features: 8)
        for batch in [1, 3] {
            let training = try linearRun(data, workers: 2) {
                $0.algorithm = .hogwild
                $0.staleness = .exact
                $0.epochs = 1
                $0.batchSize = batch
            }
            let engine = training.engine
            let whole = try train(data, workers: 2) {
                $0.algorithm = .hogwild
                $0.staleness = .off
                $0.epochs = 1
                $0.batchSize = batch
            }.record
            engine.sampler = try StalenessSampler(
                of: training.problem, workers: engine.workers, training.options, maxLogBytes: 1)
            #expect(engine.sampler!.stretchCount(segments: 1) > 1)
            let record = try training.train().record
            #expect(record.staleness.all.count == whole.updates && record.updates == whole.updates)
        }
    }
}

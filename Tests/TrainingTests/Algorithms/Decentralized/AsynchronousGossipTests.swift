import Foundation
import Graphs
import Measurement
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// Compares ad-psgd and easgd with serial replays in the order of the virtual clock.
@Suite struct AsynchronousGossipTests: GossipTests {
    /// Speeds with which two workers never finish at the same time: of the square roots of 11 to 19, no two have a
    /// rational ratio, and only one is an integer.
    private static func factors(_ n: Int) -> [Double] { (0..<n).map { Double($0 + 11).squareRoot() - 2 } }

    /// The step size at a place of the schedule, which counts the mean steps of a worker from 0.
    private static func stepSize(_ place: UInt64) -> Double { gamma / (1 + 0.1 * Double(place)) }

    /// Messages take no time, so updates happen in the order in which gradients finish.
    private func runUnevenly(
        _ name: String, _ n: Int, steps: Int, _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> (result: TrainingResult, models: [[Float]]) {
        try run(name, workers: n, steps: steps) {
            $0.clock.kind = .virtual(try! NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
            $0.clock.straggler = .factors(Self.factors(n))
            $0.stepSize = StepSize(Self.gamma, power: .inverse, growth: 0.1)
            change(&$0)
        }
    }

    /// Calls `finish` with the rank that finishes next, until it returns false. Returns the time of that call, in
    /// gradients of a worker with the factor 1.
    private func replay(_ n: Int, _ finish: (Int) -> Bool) -> Double {
        let factors = Self.factors(n)
        var ends = factors
        while true {
            let rank = ends.indices.min { ends[$0] < ends[$1] }!
            if !finish(rank) { return ends[rank] }
            ends[rank] += factors[rank]
        }
    }

    @Test(arguments: 2...9) func `ad-psgd matches a serial replay in the same order`(n: Int) throws {
        let g = try RowGradients(n)
        for (name, graph) in graphs(["ring", "star", "complete", "one-peer-exponential"], n) {
            let (result, models) = try runUnevenly("ad-psgd:topology=\(name)", n, steps: Self.steps)
            var x = g.start
            var read = x
            var (done, updates) = ([UInt64](repeating: 0, count: n), 0)
            // How often other workers have averaged with a worker between its read and its step.
            var (changes, averagings) = ([Int](repeating: 0, count: n), 0)
            var tau: UInt64 = 0
            var paces = [WorkerPace](repeating: WorkerPace(stepsPerUpdate: 1, workers: n), count: n)
            var seen = done
            let seconds = replay(n) { rank in
                let size = Self.stepSize(paces[rank].place(after: done[rank], updates: seen[rank]))
                let neighbours = graph.targets(of: rank, round: Int(done[rank]) % graph.period)
                let j = ADPSGD.partner(of: rank, step: done[rank], among: neighbours, seed: 1)
                averagings += changes[rank]
                tau += UInt64(updates) - seen[rank]
                (changes[rank], changes[j]) = (0, changes[j] + 1)
                let mean = zip(x[rank], x[j]).map { ($0 + $1) / 2 }
                x[j] = mean
                x[rank] = zip(mean, g(of: rank, at: read[rank])).map { $0 - size * $1 }
                read[rank] = x[rank]
                done[rank] += 1
                updates += 1
                seen[rank] = UInt64(updates)
                return updates < n * Self.steps
            }
            expect(models, x, "\(name) N = \(n)")
            expect([result.parameters], [mean(x)], "\(name) N = \(n)")
            #expect(result.record.updates == UInt64(updates) && result.record.deterministic)
            #expect(abs(result.record.seconds - seconds * 1e-3) < 1e-9)
            #expect(abs(result.record.staleness.all.mean - Double(tau) / Double(updates)) < 1e-9)
            let missed: [String: Double]? = result.record.figures["missedAveragings"]
            #expect(abs(try #require(missed?["mean"]) - Double(averagings) / Double(updates)) < 1e-9)
        }
    }

    @Test(arguments: [2, 7, 16]) func `ad-psgd misses the updates of all workers, and a slow worker more`(n: Int) throws
    {
        func result(_ straggler: Straggler) throws -> TrainingResult {
            try run("ad-psgd", workers: n, steps: 200) {
                $0.clock.kind = .virtual(try! NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
                $0.clock.straggler = straggler
                $0.keepsUpdateLog = true
            }.result
        }
        let even = try result(.none).record.staleness
        #expect(abs(even.all.mean / Double(n - 1) - 1) < 0.01)
        #expect(abs(try #require(even.meanSecondsUnderWay) - 1e-3) < 1e-9)
        let uneven = try result(.constant(rank: 1, factor: 4))
        let staleness = uneven.record.staleness
        #expect(abs(staleness.perWorker[1].mean / Double(4 * (n - 1)) - 1) < 0.03)
        let logged = uneven.updateLog.grouped { $0.writeVersion - $0.readVersion }
        let histogram = logged.map { [$0[0].writeVersion - $0[0].readVersion, UInt64($0.count)] }
        #expect(histogram.sorted { $0[0] < $1[0] } == staleness.all.histogram)
    }

    @Test(arguments: 2...9) func `easgd matches a serial replay in the same order, and evaluates its centre`(n: Int)
        throws
    {
        let g = try RowGradients(n)
        for period in [1, 3] {
            let (result, _) = try runUnevenly("easgd:period=\(period),beta=0.8", n, steps: Self.steps)
            var x = g.start
            var centre = x[0]
            var (done, updates) = ([Int](repeating: 0, count: n), 0)
            let wanted = Self.steps * max(1, Int((Double(n) / Double(period)).rounded()))
            var paces = [WorkerPace](repeating: WorkerPace(stepsPerUpdate: period, workers: n), count: n)
            var seen = [UInt64](repeating: 0, count: n)
            _ = replay(n) { rank in
                let gradient = g(of: rank, at: x[rank])
                let size = Self.stepSize(paces[rank].place(after: UInt64(done[rank]), updates: seen[rank]))
                done[rank] += 1
                if done[rank].isMultiple(of: period) {
                    let elastic = zip(x[rank], centre).map { 0.8 / Double(n) * ($0 - $1) }
                    for i in elastic.indices {
                        x[rank][i] -= elastic[i]
                        centre[i] += elastic[i]
                    }
                    updates += 1
                    seen[rank] = UInt64(updates)
                }
                for i in gradient.indices { x[rank][i] -= size * gradient[i] }
                return updates < wanted
            }
            expect([result.parameters], [centre], "N = \(n), period \(period)")
            #expect(result.record.updates == UInt64(wanted))
        }
    }

    @Test func `with equal workers, the time per update of easgd matches the closed form`() throws {
        for period in [1, 4] {
            let (result, _) = try run("easgd:period=\(period)", workers: 4, steps: 400)
            let predicted = try #require(result.record.exchange?.predictedSecondsPerIteration)
            #expect(abs(result.record.exchange!.secondsPerIteration / predicted - 1) < 0.02, "\(predicted)")
        }
    }

    @Test(arguments: ["ring", "star", "complete"]) func `a slow worker does not delay the others`(graph: String) throws
    {
        func seconds(_ straggler: Straggler) throws -> Double {
            try run("ad-psgd:topology=\(graph)", workers: 9, steps: 60) {
                $0.clock.kind = .virtual(try! NetworkCost(latencySeconds: 1e-6, secondsPerMegabyte: 0))
                $0.clock.straggler = straggler
            }.result.record.seconds
        }
        // In the time in which nine equal workers make 9 updates, eight of them and one that is ten times slower make
        // 8.1.
        let ratio = try seconds(.constant(rank: 4, factor: 10)) / seconds(.none)
        #expect(abs(ratio / (9 / 8.1) - 1) < 0.05, "\(ratio)")
    }

    @Test(arguments: ["ad-psgd", "easgd"]) func `evaluations do not change a run, and a time limit ends it`(
        name: String
    ) throws {
        func record(_ evaluations: Int) throws -> TrainingResult {
            try run(name, workers: 5, steps: 40) {
                $0.evaluationsPerEpoch = evaluations
                $0.clock.straggler = .lognormal(sigma: 0.4, seed: 3)
            }.result
        }
        let (none, many) = (try record(0), try record(1))
        #expect(none.parameters == many.parameters && none.record.seconds == many.record.seconds)
        #expect(many.record.points.count == 41)
        let (cut, _) = try run(name, workers: 5, steps: 100_000) { $0.maxSeconds = 0.1234 }
        #expect(cut.record.status == .timeLimit && cut.record.updates > 20 && cut.record.seconds < 0.14)
    }
}

/// Threads that average pairs of models in place, also on odd rings and stars.
@Suite struct PairwiseAverageConcurrencyTests: GossipTests {
    @Test(arguments: ["ring", "star", "complete"]) func `workers never wait for each other in a circle`(graph: String)
        throws
    {
        let (result, models) = try run("ad-psgd:topology=\(graph)", workers: 5, steps: 300) {
            $0.clock.kind = .native
            $0.clock.computeSeconds = nil
            $0.stepSize = StepSize(0.02)
            // All workers start each epoch together. Otherwise late threads would miss most of such a short run.
            $0.evaluationsPerEpoch = 1
        }
        #expect(result.record.updates >= 1_500 && result.record.updates < 1_505)
        // All models are near the minimum of the mean loss, within the spread that steps of 0.02 cause.
        let minimum = try RowGradients(5).minimum
        for model in models { for (a, b) in zip(model, minimum) { #expect(abs(Double(a) - b) < 0.4) } }
    }

    @Test(arguments: [0, 3]) func `stamps give each update its place among those of all workers`(evaluations: Int)
        throws
    {
        let result = try run("ad-psgd", workers: 5, steps: 300) {
            ($0.clock.kind, $0.clock.computeSeconds) = (.native, nil)
            ($0.evaluationsPerEpoch, $0.keepsUpdateLog) = (evaluations, true)
        }.result
        let (staleness, log) = (result.record.staleness, result.updateLog)
        #expect(staleness.all.count == result.record.updates && log.count == Int(result.record.updates))
        #expect(log.map(\.writeVersion).max() == result.record.updates - 1)
        for own in log.grouped(by: \.worker) {
            #expect(zip(own, own.dropFirst()).allSatisfy { $0.writeVersion < $1.readVersion })
        }
        let tau = log.reduce(0) { $0 + $1.writeVersion - $1.readVersion }
        #expect(staleness.all.mean == Double(tau) / Double(log.count))
        #expect(try #require(staleness.meanSecondsUnderWay) > 0)
    }

    @Test func `updates after a worker's room for stamps is full are left out, and counted`() throws {
        var options = TrainingOptions(try Algorithm(parsing: "ad-psgd"))
        (options.batchSize, options.epochs) = (1, 1)
        let training = try trainingRun(TargetProblem(rows: 4, width: 2), workers: 2, options)
        _ = try training.run()
        let workers = (training.runner as! RankRunner).group.local.computing
        let before = workers.map { $0.observers[0].staleness.total }
        func times(_ read: UInt64, _ write: UInt64) -> UpdateTimes {
            UpdateTimes(beforeRead: read, beforeWrite: write, afterWrite: write)
        }
        workers[0].recorder.stamps = [times(0, 10), times(10, 20), times(20, 30)]
        workers[1].recorder.stamps = [times(1, 25), times(26, 40)]
        var merge = StampMerge(workers, capacity: 3)
        merge.merge(until: 9)
        let after = workers.map { $0.observers[0].staleness.total }
        #expect(merge.leftOut == 5)
        #expect(zip(after, before).map { [$0.count - $1.count, $0.sum - $1.sum] } == [[3, 1], [1, 2]])
    }

    @Test func `a slow worker does not delay the others at the end of epochs without an evaluation`() throws {
        // The first gradient lasts until the other workers are in their fourth epoch. If they wait for it instead, the
        // test hangs.
        let begun = Locked(0)
        let meanwhile = Locked(0)
        let problem = TargetProblem(rows: 5, width: 4) {
            let number = begun.withLock { count in
                count += 1
                return count
            }
            if number > 1 { return }
            while begun.withLock({ $0 }) < 16 { usleep(100) }
            let count = begun.withLock { $0 }
            meanwhile.withLock { $0 = count }
        }
        var options = TrainingOptions(try Algorithm(parsing: "ad-psgd:topology=complete"))
        options.batchSize = 1
        options.epochs = 10
        options.evaluationsPerEpoch = 0
        let record = try trainingRun(problem, workers: 5, options).run().record
        #expect(meanwhile.withLock { $0 } >= 16)
        #expect(record.updates >= 50 && record.points.count == 2)
    }
}

import Datasets
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import TestSupport
import Testing

@testable import Training

/// asgd with various settings, on racing threads and on the wall clock.
@Suite struct ASGDServersConcurrencyTests {
    private static let variants = [
        "servers=3", "servers=4,split=4:2:1:1", "pipelined=3", "servers=2,pipelined=2", "atomic=no,pieces=5",
        "servers=2,atomic=no,pieces=2,pipelined=2", "servers=60",
    ]

    private func check(_ log: [UpdateLogEntry], _ staleness: StalenessSummary, workers: Int, pipelined: Int) throws {
        for (chunk, entries) in Dictionary(grouping: log, by: { $0.chunk }) {
            let own = entries.sorted { $0.writeVersion < $1.writeVersion }
            // Each update has its own position in the order of every window.
            #expect(own.map(\.writeVersion) == (0..<own.count).map { UInt64($0) }, "chunk \(chunk)")
            for worker in 0..<workers {
                let mine = own.filter { $0.worker == worker }
                #expect(mine.allSatisfy { $0.readVersion <= $0.writeVersion })
                // Up to `pipelined` gradients of a worker are in flight.
                for (first, later) in zip(mine, mine.dropFirst(pipelined)) {
                    #expect(first.writeVersion < later.readVersion)
                }
            }
        }
        // A single gradient in flight is never delayed, so the run has no matrix.
        if workers == 1 && pipelined == 1 { return }
        let matrix = try #require(staleness.delayedBy)
        #expect(staleness.delayedByCount == UInt64(log.count))
        for worker in 0..<workers {
            let sum = log.filter { $0.worker == worker }.reduce(0) { $0 + $1.writeVersion - $1.readVersion }
            #expect(matrix[worker].reduce(0, +) == sum)
            if pipelined == 1 { #expect(matrix[worker][worker] == 0) }
        }
        #expect(staleness.perServer?.reduce(0) { $0 + $1.count } ?? UInt64(log.count) == UInt64(log.count))
    }

    private func pipelined(_ settings: String) -> Int {
        settings.contains("pipelined=3") ? 3 : settings.contains("pipelined=2") ? 2 : 1
    }

    @Test(arguments: pairwise(variants, [1, 2, 6], [(batch: 1, l2: 0.0), (batch: 3, l2: 1e-3)]))
    func `threads on sparse rows number the updates of every window without gaps`(
        settings: String, workers: Int, step: (batch: Int, l2: Double)
    ) throws {
        let (batch, l2) = step
        let result = try train(classificationRows(400), workers: workers) {
            $0.algorithm = Algorithm(ASGD.self, settings: settings)
            $0.keepsUpdateLog = true
            $0.batchSize = batch
            $0.evaluationsPerEpoch = 3
            $0.objective = LinearObjective(l2: l2)
            // Under load, one worker may make all updates. A sixth of the rows would be too few to learn from.
            if workers == 6 { $0.order = .withReplacement }
        }
        try check(result.updateLog, result.record.staleness, workers: workers, pipelined: pipelined(settings))
        let points = result.record.points
        #expect(points[points.count - 1].loss < 0.9 * points[0].loss)
    }

    @Test(arguments: variants, [1, 2, 6]) func `threads on vectors number the updates of every window without gaps`(
        settings: String, workers: Int
    ) throws {
        var options = TrainingOptions()
        options.algorithm = Algorithm(ASGD.self, settings: settings)
        options.keepsUpdateLog = true
        options.stepSize = StepSize(0.05)
        options.epochs = 1
        let result = try trainingRun(TargetProblem(rows: 300, width: 50), workers: workers, options).run()
        try check(result.updateLog, result.record.staleness, workers: workers, pipelined: pipelined(settings))
    }

    @Test(arguments: ["servers=2", "pipelined=2", "servers=2,pipelined=2", "atomic=no,pieces=3"])
    func `on the wall clock, updates are numbered without gaps and take at least about the modelled time`(
        settings: String
    ) throws {
        var options = TrainingOptions()
        options.algorithm = Algorithm(ASGD.self, settings: settings)
        options.keepsUpdateLog = true
        options.stepSize = StepSize(0.05)
        options.epochs = 1
        options.clock.computeSeconds = 1e-3
        options.clock.kind = .wall(try NetworkCost(latencySeconds: 5e-4, secondsPerMegabyte: 1))
        let result = try trainingRun(TargetProblem(rows: 60, width: 50), workers: 3, options).run()
        try check(result.updateLog, result.record.staleness, workers: 3, pipelined: pipelined(settings))
        let exchange = try #require(result.record.exchange)
        // An update never takes less than the modelled time. How much more it takes depends on the machine.
        #expect(exchange.secondsPerIteration > 0.8 * (try #require(exchange.predictedSecondsPerIteration)))
    }

    @Test func `one worker gets the same model with several windows as with one`() throws {
        let rows = try classificationRows(300)
        func parameters(_ settings: String, _ l2: Double = 0) throws -> LinearModel {
            try train(rows) {
                $0.algorithm = Algorithm(ASGD.self, settings: settings)
                $0.objective = LinearObjective(l2: l2)
            }.model
        }
        let (plain, penalised) = (try parameters(""), try parameters("", 1e-3))
        for settings in ["servers=3", "servers=4,split=4:2:1:1", "atomic=no", "servers=100"] {
            let found = try parameters(settings)
            #expect(found.weights == plain.weights && found.intercept == plain.intercept, "\(settings)")
            #expect(try parameters(settings, 1e-3).weights == penalised.weights, "\(settings)")
        }
    }

    @Test(arguments: [1, 2, 5])
    func `in shared memory, the staleness of a single worker is the number of its other gradients in flight`(
        pipelined: Int
    ) throws {
        for problem in [
            TargetProblem(rows: 100, width: 5) as any MinibatchProblem,
            LinearProblem(objective: LinearObjective(), train: try classificationRows(100)),
        ] {
            var options = TrainingOptions()
            options.algorithm = Algorithm(ASGD.self, settings: "pipelined=\(pipelined)")
            options.epochs = 2
            options.stepSize = StepSize(0.05)
            options.keepsUpdateLog = true
            let result = try trainingRun(problem, workers: 1, options).run()
            let log = result.updateLog.sorted { $0.writeVersion < $1.writeVersion }
            #expect(log.count == 200)
            for (t, entry) in log.enumerated() {
                #expect(entry.writeVersion - entry.readVersion == UInt64(min(t, pipelined - 1)))
            }
            let staleness = result.record.staleness
            #expect(staleness.all.max == UInt64(pipelined - 1))
            if pipelined > 1 {
                #expect(staleness.delayedBy == [[log.reduce(0) { $0 + $1.writeVersion - $1.readVersion }]])
                #expect(staleness.concurrencyMax == pipelined)
            }
        }
    }
}

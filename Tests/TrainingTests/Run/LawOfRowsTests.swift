import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import TestSupport
import Testing

@testable import Training

/// The law of rows: each row belongs to exactly one worker, the shares are about equal, a worker uses each of its rows
/// before it uses one again, and different seeds give different orders.
@Suite struct LawOfRowsTests {
    private static let workerCounts = [1, 2, 3, 7, 31, 200]
    /// Rows per worker, and further rows. Whole blocks of 64 would leave workers without rows, or with half as many.
    private static let sizes = [(1, 0), (3, 1), (40, 0), (64, 0), (64, 1), (100, 0)]

    /// The algorithms that divide no rows among workers, with the reason.
    private static let exceptions = [
        "gd": "each step uses all rows", "coordinate-descent": "it orders the columns",
        "cyclades": "it assigns the rows by their conflicts",
    ]

    /// The rows of each worker's first two passes; nil if the algorithm cannot run with so many workers.
    private func passes(_ algorithm: Algorithm, _ order: RowOrder, rows: Int, workers: Int, seed: UInt64) throws
        -> [[Int]]?
    {
        var options = TrainingOptions(algorithm)
        options.order = order
        options.seed = seed
        options.batchSize = 1
        options.stepSize = StepSize(0.1)
        let problem = LinearProblem(objective: LinearObjective(), train: try Self.data[rows]!.get())
        let run = try RunPlan.checked(problem, workers: workers, options)
        guard let made = try? run.makeAlgorithm().made else { return nil }
        guard case .inPlace(let shared, let inPlace) = run.executionMode(of: made) else {
            return try (0..<run.workers).map { worker in
                let sampler = try run.sampler(nil, worker: worker)
                return (0..<2 * sampler.partition.rowCount).map { _ in sampler.nextRow() }
            }
        }
        let setup = try InPlaceSetup(
            run, inPlace, options.stepSize, team: Self.teams[run.workers]!.get(), stop: StopRequest())
        // The other trainers make all steps on one thread, which samples as a single rank does.
        guard let trainer = try shared.makeTrainer(for: setup) as? RowStepTrainer else {
            #expect(run.workers == 1 || ["saga", "svrg"].contains(algorithm.name), "\(algorithm)")
            let sampler = try RunPlan(problem: problem, workers: 1, options: options).sampler(nil, worker: 0)
            return [(0..<2 * rows).map { _ in sampler.nextRow() }]
        }
        return trainer.workers.map(\.schedule).map { schedule in
            (0..<2).flatMap { epoch in
                schedule.prepare(epoch: epoch)
                return UnsafeBufferPointer(start: schedule.starts, count: schedule.blockCount).flatMap {
                    Int($0)..<min(Int($0) + schedule.blockLength, rows)
                }
            }
        }
    }

    private static let data = Dictionary(
        workerCounts.flatMap { workers in sizes.map { $0 * workers + $1 } }.map { rows in
            (rows, Result { try fewRows(rows, features: 16) })
        }, uniquingKeysWith: { first, _ in first })
    private static let teams = Dictionary(
        uniqueKeysWithValues: workerCounts.map { count in (count, Result { try team(count) }) })

    /// `with-replacement` is an exception, because its workers draw from all rows.
    @Test(.serialized, arguments: RowOrder.allCases.filter { $0 != .withReplacement })
    func `every algorithm divides the rows fairly`(order: RowOrder) throws {
        let algorithms = Algorithm.builtIn.map { Algorithm($0) }.filter { Self.exceptions[$0.name] == nil }
        var checked: [String: Int] = [:]
        for (number, algorithm) in algorithms.enumerated() {
            for (place, workers) in Self.workerCounts.enumerated() {
                // Each algorithm meets each size with some N, and each N meets each size with some algorithm.
                let size = Self.sizes[(number + place) % Self.sizes.count]
                let rows = size.0 * workers + size.1
                guard let found = try passes(algorithm, order, rows: rows, workers: workers, seed: 1) else { continue }
                let name = "\(algorithm.name), \(workers) workers, \(rows) rows"
                let shares = found.map { Array($0.prefix($0.count / 2)) }
                let counts = shares.map(\.count)
                #expect(isPermutation(shares.flatMap { $0 }, of: 0..<rows), "\(name)")
                #expect(counts.max()! < 2 * counts.min()!, "\(name)")
                #expect(zip(found, shares).allSatisfy { isPermutation(Array($0.suffix($1.count)), of: $1) }, "\(name)")
                checked[algorithm.name, default: 0] += 1

                // `sequential` has only one order, and so has a worker whose rows are one or two `blocks`.
                guard order != .sequential, size.0 >= 40, order != .blocks || rows < 32 * workers else { continue }
                #expect(try passes(algorithm, order, rows: rows, workers: workers, seed: 2) != found, "\(name)")
            }
        }
        #expect(
            checked.count == algorithms.count && algorithms.count + Self.exceptions.count == Algorithm.builtIn.count)
        #expect(checked.values.reduce(0, +) >= 5 * algorithms.count)
    }

    @Test func `whole blocks stay wherever they give about equal shares`() {
        var kept = 0
        for workers in [1, 2, 3, 4, 7, 31, 128, 200] {
            for rows in stride(from: workers, through: 300 * workers, by: 1 + 5 * workers / 3) {
                let shares = (0..<workers).map {
                    Partition(rowCount: rows, blockLength: 64, rank: $0, workers: workers).rowCount
                }
                let isFair = shares.max()! < 2 * shares.min()!
                #expect(RowOrder.shuffleOnce.rowsPerBlock(dividing: rows, among: workers) == (isFair ? 64 : 1))
                kept += isFair ? 1 : 0
            }
        }
        #expect((700...1_200).contains(kept))
    }

    @Test(arguments: ["asgd", "ssp", "hogwild:layout=shared"], [RowOrder.shuffleOnce, .blocks])
    func `an epoch of many workers on few rows changes every row's weight`(algorithm: String, order: RowOrder) throws {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.epochs = 1
        options.order = order
        options.stepSize = StepSize(0.1)
        if options.algorithm.facts.options.contains(.clock) { try options.useFreeNetwork() }
        let problem = LinearProblem(objective: LinearObjective(intercept: false), train: try disjointRows(160))
        #expect(try !trainingRun(problem, workers: 16, options).run().parameters.contains(0))
    }

    @Test func `a recorded order replays with the rows that its run had`() throws {
        let problem = LinearProblem(objective: LinearObjective(), train: try disjointRows(160))
        var options = TrainingOptions(.asgd)
        options.epochs = 1
        options.stepSize = StepSize(0.1)
        try options.useFreeNetwork()
        var recording = options
        recording.recordsOrder = true
        let recorded = try trainingRun(problem, workers: 16, recording).run()
        let order = try #require(recorded.order)
        options.replay = order
        #expect(try trainingRun(problem, workers: 16, options).run().parameters == recorded.parameters)

        // Released versions gave the 16 workers three blocks, which they shared.
        let facts = order.facts.filter { $0.key != "rowsPerBlock" }
        options.replay = RecordedOrder(facts: facts, updates: order.updates, evaluations: order.evaluations)
        let run = RunPlan(problem: problem, workers: 16, options: options)
        #expect((0..<6).map { run.partition(ofWorker: $0).rowCount } == [64, 64, 32, 64, 64, 32])
        #expect(try trainingRun(problem, workers: 16, options).run().parameters.contains(0))
    }
}

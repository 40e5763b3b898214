import Compression
import Datasets
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// The mean of the workers' minibatch gradients is f': every row has the same weight, for every N, M, row order and B.
@Suite struct RowWeightTests {
    private static let passes: [RowOrder] = [.shuffled, .blocks, .sequential]

    private func gcd(_ a: Int, _ b: Int) -> Int { b == 0 ? a : gcd(b, a % b) }

    /// The weight of each row in the mean over all workers of their first `iterations` minibatches.
    private func shares(
        _ order: RowOrder, rows: Int, workers: Int, batchSize: Int, iterations: Int, seed: UInt64
    ) throws -> [Double] {
        var shares = [Double](repeating: 0, count: rows)
        for rank in 0..<workers {
            let sampler = try RowSampler(
                order, rowCount: rows, rank: rank, workers: workers, seed: seed, batchSize: batchSize, name: "rows")
            for _ in 0..<iterations {
                sampler.advance()
                let share = sampler.weight / Double(workers * batchSize * iterations)
                for row in sampler.chosen { shares[row] += share }
            }
        }
        return shares
    }

    @Test(arguments: 1...5, [1, 2, 3, 7]) func `over whole passes every row has the weight 1/M, in all small cases`(
        workers: Int, batchSize: Int
    ) throws {
        for rows in workers...12 {
            // Choose a number of iterations that is a multiple of all partition sizes.
            let (small, large) = (rows / workers, (rows + workers - 1) / workers)
            let iterations = small / gcd(small, large) * large
            for order in [RowOrder.shuffled, .sequential] {
                for seed in 0..<3 {
                    let shares = try shares(
                        order, rows: rows, workers: workers, batchSize: batchSize, iterations: iterations,
                        seed: UInt64(seed))
                    #expect(shares.allSatisfy { abs($0 * Double(rows) - 1) < 1e-12 }, "\(rows) rows, \(order)")
                }
            }
        }
    }

    @Test(arguments: [(1, 70), (2, 129), (3, 193), (2, 320)])
    func `rows in short and uneven blocks have the same weight as others`(
        workers: Int, rows: Int
    ) throws {
        let sizes = (0..<workers).map {
            Partition(rowCount: rows, blockLength: 64, rank: $0, workers: workers).rowCount
        }
        let iterations = sizes.reduce(1) { $0 / gcd($0, $1) * $1 }
        let shares = try shares(
            .blocks, rows: rows, workers: workers, batchSize: 1, iterations: iterations, seed: 4)
        #expect(shares.allSatisfy { abs($0 * Double(rows) - 1) < 1e-9 })
    }

    @Test(arguments: [RowOrder.shuffled, .blocks, .withReplacement], [1, 3])
    func `in every iteration, all rows are equally likely`(order: RowOrder, batchSize: Int) throws {
        // Batches and a short block cut a pass into parts. The mean is over seeds.
        let (rows, workers) = (order == .blocks ? 70 : 7, order == .blocks ? 1 : 2)
        let draws = order == .blocks ? 4_000 : 2_000
        for iterations in [1, 2] {
            var sums = [Double](repeating: 0, count: rows)
            for seed in 0..<UInt64(draws) {
                for rank in 0..<workers {
                    let sampler = try RowSampler(
                        order, rowCount: rows, rank: rank, workers: workers, seed: seed, batchSize: batchSize,
                        name: "rows")
                    for _ in 0..<iterations { sampler.advance() }
                    let share = sampler.weight / Double(workers * batchSize * draws)
                    for row in sampler.chosen { sums[row] += share }
                }
            }
            // A share is the mean of at least `draws` weights of at most 1.15, each of which occurs with a probability
            // of about 1/M.
            let standardError = 1.15 * (1 / Double(rows) / Double(draws)).squareRoot()
            #expect(sums.allSatisfy { abs($0 - 1 / Double(rows)) < 4.5 * standardError })
        }
    }

    @Test(arguments: RowOrder.allCases)
    func `with sorted partitions of different sizes, every row has the weight 1/M`(
        order: RowOrder
    ) throws {
        let values = (0..<200).map { Float($0 % 8 < 3 ? 1 : 2) }
        let partitions = try RowPartitions(
            .sorted, rowCount: 200, values: values, workers: 3, seed: 1, name: "rows")
        #expect(partitions.counts == [75, 58, 67])
        var shares = [Double](repeating: 0, count: 200)
        for rank in 0..<3 {
            // Each minibatch is a whole pass over the worker's rows.
            let count = partitions.counts[rank]
            let sampler = try RowSampler(order, of: partitions, rank: rank, seed: 5, batchSize: count)
            for _ in 0..<20 {
                sampler.advance()
                for row in sampler.chosen { shares[row] += sampler.weight / Double(3 * count * 20) }
            }
            #expect(sampler.chosen.allSatisfy { partitions.rows(of: rank).contains(UInt32($0)) })
        }
        #expect(abs(shares.reduce(0, +) - 1) < 1e-12)
        if order != .withReplacement { #expect(shares.allSatisfy { abs($0 * 200 - 1) < 1e-12 }) }
    }

    /// One feature per row, with labels +1 and -1. At small weights the gradient of the hinge loss does not depend on
    /// the weights, so training adds up how often each row counted.
    private func oneHot(_ rows: Int) throws -> SparseDataset {
        var all: [(label: Float, features: [(UInt32, Float)])] = []
        for row in 0..<rows { all.append((row % 2 == 0 ? 1 : -1, [(UInt32(row), Float(row + 1))])) }
        return try SparseDataset(rows: all)
    }

    /// How far training has moved each row's weight, divided by the row's value and by the mean over all rows.
    private func moves(_ weights: [Float]) -> [Double] {
        let moves = weights.enumerated().map { Double(abs($1)) / Double($0 + 1) }
        let mean = moves.reduce(0, +) / Double(moves.count)
        return moves.map { $0 / mean }
    }

    @Test(arguments: [Algorithm.sgd, .minibatchSGD, .hogwild], passes)
    func `in an epoch on shared parameters, all rows have the same weight`(algorithm: Algorithm, order: RowOrder) throws
    {
        for workers in algorithm.isSerial ? [1] : [1, 2, 3] {
            for (rows, batchSize) in [(5, 2), (7, 3), (10, 4), (7, 100), (64 * 3 + 5, 10)] {
                let result = try train(oneHot(rows), workers: workers) {
                    $0.algorithm = algorithm
                    $0.order = order
                    $0.batchSize = batchSize
                    $0.objective = LinearObjective(loss: .hinge, intercept: false)
                    $0.stepSize = StepSize(1e-7)
                    $0.epochs = 2
                    $0.evaluationsPerEpoch = 2
                    $0.staleness = .off
                }
                #expect(
                    moves(result.model.weights).allSatisfy { abs($0 - 1) < 1e-5 },
                    "\(rows) rows, \(workers) workers, B = \(batchSize)")
            }
        }
    }

    @Test(
        arguments: [
            Algorithm.serialReference, .gradientAggregation, .modelAggregation, .globalReplica, .backupWorkers,
            .gradientCoding, .csgd,
        ], passes)
    func `over whole passes of data-parallel SGD, all rows have the same weight`(algorithm: Algorithm, order: RowOrder)
        throws
    {
        for (rows, workers) in order == .blocks ? [(129, 2), (150, 1)] : [(7, 3), (9, 2), (5, 4), (12, 5)] {
            let sizes = (0..<workers).map {
                Partition(rowCount: rows, blockLength: order == .blocks ? 64 : 1, rank: $0, workers: workers).rowCount
            }
            let problem = LinearProblem(
                objective: LinearObjective(loss: .hinge, intercept: false), train: try oneHot(rows))
            // A backup worker's gradient would be dropped.
            let waiting =
                algorithm == .backupWorkers ? try Algorithm(parsing: "backup-workers:take=\(workers)") : algorithm
            let training = try dataParallelRun(problem, waiting, workers: workers) {
                $0.order = order
                $0.batchSize = 1
                $0.stepSize = StepSize(1e-9)
                // The fewest iterations after which every worker has made a whole number of passes over its rows.
                let iterations = sizes.reduce(1) { $0 / gcd($0, $1) * $1 }
                $0.epochs = iterations / gcd(iterations, Int((Double(rows) / Double(workers)).rounded()))
                if algorithm == .csgd { $0.exchange.codec = try? .init(parsing: "identity") }
            }
            let found = moves(try training.run().parameters)
            #expect(found.allSatisfy { abs($0 - 1) < 1e-4 }, "\(rows) rows, \(workers) workers: \(found)")
        }
    }

    @Test(arguments: passes) func `over whole passes of asgd with equally fast workers, all rows have the same weight`(
        order: RowOrder
    ) throws {
        for (rows, workers) in order == .blocks ? [(192, 2), (150, 1)] : [(7, 3), (9, 2), (5, 4), (7, 1), (3, 6)] {
            // Six workers share three rows.
            let partitions = min(workers, rows)
            let sizes = (0..<partitions).map {
                Partition(
                    rowCount: rows, blockLength: order == .blocks ? 64 : 1, rank: $0, workers: partitions
                ).rowCount
            }
            let problem = LinearProblem(
                objective: LinearObjective(loss: .hinge, intercept: false), train: try oneHot(rows))
            let training = try dataParallelRun(problem, .asgd, workers: workers) {
                $0.order = order
                $0.batchSize = 1
                $0.stepSize = StepSize(1e-9)
                $0.clock.kind = .virtual(try! NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
                $0.clock.computeSeconds = 1
                // The fewest rounds after which every worker has made a whole number of passes over its rows.
                let rounds = sizes.reduce(1) { $0 / gcd($0, $1) * $1 }
                $0.epochs = workers * rounds / gcd(workers * rounds, rows)
            }
            let found = moves(try training.run().parameters)
            #expect(found.allSatisfy { abs($0 - 1) < 1e-4 }, "\(rows) rows, \(workers) workers: \(found)")
        }
    }
}

/// Gradients of minibatches so large that single precision would lose the small rows.
@Suite struct LargeBatchTests {
    @Test func `the gradient of a large minibatch matches double precision`() throws {
        let rows = 6_000
        // One row with a large residual, then many with a small one, for least squares at x = 0.
        let data = try SparseDataset(rows: (0..<rows).map { ($0 == 0 ? 1e8 : 1, [(0, 1)]) })
        let problem = LinearProblem(objective: LinearObjective(loss: .squared), train: data)
        let source = try problem.makeGradients(batchSize: rows)
        let (parameters, chosen) = ([Float](repeating: 0, count: 2), Array(0..<rows))
        var gradient: [Float] = [0, 0]
        var span = gradient.mutableSpan
        #expect(source.gradient(at: parameters.span, chosen: chosen.span, into: &span))
        let expected = -(1e8 + Double(rows - 1)) / Double(rows)
        for found in gradient { #expect(abs(Double(found) / expected - 1) < 1e-7) }
    }
}

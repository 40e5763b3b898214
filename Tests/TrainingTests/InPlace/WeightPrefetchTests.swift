import Datasets
import Kernels
import Objectives
import Platform
import Testing

@testable import Training

/// Prefetching the weights of later rows changes no result.
@Suite struct WeightPrefetchTests {
    @Test(arguments: [0, 0.01], [true, false])
    func `steps that prefetch give the same bits`(l2: Double, isByRow: Bool) throws {
        let data = try classificationRows(200)
        let problem = LinearProblem(objective: LinearObjective(l2: l2), train: data)
        let penalty = try problem.rowPenalty()
        func trained(with prefetch: WeightPrefetch) throws -> [Float] {
            let model = try SharedParameters(count: problem.parameterCount)
            let worker = try worker(.shuffleOnce, rows: data.rowCount)
            var step = problem.step(on: model, penalty, dither: worker.dither.pointer)
            step.weightPrefetch = prefetch
            var cursor = worker.cursor(0..<worker.schedule.blockCount)
            var derivative: Float = 0
            while let row = cursor.next(step) {
                step.predict(row, into: &derivative)
                _ = step.differentiate(row, &derivative)
                step.apply(row, derivative: derivative, stepSize: 0.2)
            }
            return withExtendedLifetime((worker, penalty, problem)) { model.values }
        }
        let prefetch: WeightPrefetch = isByRow ? .byRow : .inStorageOrder(nonzeros: data.nonzeroCount, distance: 64)
        let plain = try trained(with: WeightPrefetch())
        #expect(plain.contains { $0 != 0 })
        #expect(try trained(with: prefetch) == plain)
    }

    @Test(arguments: [3, 10, 40], [true, false])
    func `softmax steps that prefetch give the same scores`(classes: Int, isShared: Bool) throws {
        let data = try classificationRows(20)
        let objective = SoftmaxObjective(classes: classes)
        let model = try SharedParameters(count: objective.parameterCount(features: data.featureCount))
        for j in 0..<model.count { model[j] = Float(j % 7) / 3 - 1 }
        func scores(with prefetch: WeightPrefetch) -> [[Float]] {
            var step = SoftmaxStep(data, objective, on: model.pointer, isShared: isShared)
            step.weightPrefetch = prefetch
            return (0..<data.rowCount).map { row in
                var scores = [Float](repeating: 0, count: classes)
                step.predict(row, into: &scores)
                return scores
            }
        }
        let ahead = WeightPrefetch.inStorageOrder(nonzeros: data.nonzeroCount, distance: 16)
        #expect(ahead.end > 16 && scores(with: ahead) == scores(with: WeightPrefetch()))
        withExtendedLifetime((model, data)) {}
    }

    @Test(arguments: 0...21)
    func `the product and the addition together prefetch each place once`(count: Int) throws {
        let model = try SharedParameters(count: 32)
        let indices = (0..<32).map { UInt32($0) }
        let values = [Float](repeating: 1, count: 32)
        var places: [Int] = []
        _ = sparseDot(model.pointer, indices, values, count) { places.append($0) }
        sparseAdd(model.pointer, indices, values, count, scale: 1) { places.append($0) }
        #expect(places.sorted() == Array(0..<count))
        #expect(model.values.reduce(0, +) == Float(count))
    }

    @Test(arguments: [10, 64, 65, 5_000])
    func `a step reads no index after the last nonzero`(nonzeros: Int) {
        let prefetch = WeightPrefetch.inStorageOrder(nonzeros: nonzeros, distance: 64)
        let lastRowEnd = prefetch.end - 1
        #expect(lastRowEnd + prefetch.distance == nonzeros)
    }

    @Test func `the size of the model and the order of the rows decide how a step prefetches`() throws {
        let data = try classificationRows(200)
        func prefetch(_ order: RowOrder, features: Int, batchSize: Int = 1) throws -> WeightPrefetch {
            try worker(order, rows: 200, batchSize: batchSize).weightPrefetch(data.rows, features: features)
        }
        let fitting = CoreCache.bytes / 4
        #expect(try prefetch(.blocks, features: fitting) == WeightPrefetch())
        #expect(try prefetch(.blocks, features: fitting + 1).end > 0)
        #expect(try prefetch(.shuffled, features: fitting + 1) == .byRow)
        #expect(try prefetch(.blocks, features: fitting + 1, batchSize: 8) == .byRow)
    }

    private func worker(_ order: RowOrder, rows: Int, batchSize: Int = 1) throws -> SharedWorker {
        let schedule = try RowSchedule(order, rowCount: rows, rank: 0, workers: 1, seed: 1)
        schedule.prepare(epoch: 0)
        return try SharedWorker(rank: 0, workers: 1, seed: 1, schedule: schedule, batchSize: batchSize, outputs: 1)
    }
}

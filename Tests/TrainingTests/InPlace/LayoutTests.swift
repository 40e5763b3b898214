import Datasets
import Kernels
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

@Suite struct LayoutTests {
    @Test(arguments: [
        "layout=shared", "layout=per-core,merge=3", "layout=per-cache", "layout=per-node", "layout=auto",
        "layout=frequent",
    ])
    func `one worker equals sgd bit for bit in every layout`(settings: String) throws {
        let data = try classificationRows(400)
        func model(_ algorithm: Algorithm) throws -> LinearResult {
            try train(data) {
                $0.algorithm = algorithm
                $0.objective.l2 = 0.01
                $0.stepSize = StepSize(0.3, decay: 0.5)
            }
        }
        let found = try model(Algorithm(Hogwild.self, settings: settings))
        #expect(try found.model == model(.sgd).model && found.record.deterministic)
        #expect((found.record.figures["layout"] as RunRecord.Layout?)?.replicas == 1)
    }

    @Test(arguments: [
        "layout=two", "merge=5", "layout=shared,merge=5", "layout=per-core,merge=0", "layout=per-core,merge=x",
    ])
    func `invalid settings are refused`(settings: String) throws {
        #expect(throws: InputError.self) {
            try train(classificationRows(100), workers: 2) {
                $0.algorithm = Algorithm(Hogwild.self, settings: settings)
            }
        }
    }

    @Test func `merge periods use the curvatures of the rows, and common features are merged more often`() throws {
        // All rows have the same four features, and each row has one feature of its own.
        let rows = 50_000
        let data = try SparseDataset(
            featureCount: 4 + rows,
            rows: (0..<rows).map { row in
                (Float(1), (0..<4).map { (UInt32($0), Float(1)) } + [(UInt32(4 + row), Float(-2))])
            })
        func period(_ replicas: Int) throws -> MergePeriod {
            let problem = LinearProblem(
                objective: LinearObjective(loss: .logistic, l2: 0, intercept: true), train: data)
            return try problem.mergePeriod(replicas: replicas, rows: rows)
        }
        func curvature(_ period: MergePeriod, _ feature: Int) -> Float {
            Float(bitPattern: UInt32(period.curvatures.pointer[feature]) << 16)
        }
        for replicas in [2, 8, 9] {
            let period = try period(replicas)
            // h = (1/4) E x (x + f (norm1(row) - x)). norm1 includes the intercept.
            let together = replicas > 8 ? 1 : Float(replicas - 2) / 60
            for (feature, expected) in [
                (0, (1 + together * 6) / 4), (3, (1 + together * 6) / 4), (4 + rows, (1 + together * 6) / 4),
                (4, (4 + together * 2 * 5) / 4 / Float(rows)),
            ] {
                // Curvatures are stored with 8 significant bits.
                #expect(abs(curvature(period, feature) - expected) <= 0x1p-7 * expected)
            }
            #expect(period.isStableAtAnyPeriod == (replicas > 8))
            #expect(period.common == (replicas > 8 ? [] : [0, 1, 2, 3, 4 + rows]))
            if replicas <= 8 {
                #expect((8...300).contains(period.commonRows(stepSize: 0.01)) && period.commonRows(stepSize: 10) == 8)
            }
            #expect(period.rows(stepSize: 1e-6) == 3_125)
            // If a merge costs more than it gains, replicas merge less often.
            #expect(period.rows(stepSize: 1e-6, costlyRows: 10_000) == 10_000)
            #expect(period.rows(stepSize: 1e-6, costlyRows: 1e9) == 25_000)
        }
        // The step size times the curvature of a row is 0.01 (4 + 4 + 1) / 4.
        #expect(try period(2).rows(stepSize: 0.01) == 3_125)
        #expect(try [8, 32, 128].map { try period($0).rows(stepSize: 0.01) } == [1_736, 3_125, 3_125])
        // With 50,000 rows an epoch: 16 merges an epoch, 80 in a run, or 2 an epoch.
        #expect(try [1, 5, 20, 100].map { try period(32).latestRows(epochs: $0) } == [3_125, 3_125, 12_500, 25_000])
        #expect(try period(8).latestRows(epochs: 5) == .max)
    }

    /// The first of two workers, each with a replica. The model has two parameters, initially 0, with curvatures 0.25
    /// and 0.5. The step size is 1/128.
    ///
    /// All rows have coordinate 0, so it is also merged between two merges of the whole replica: first after 384 rows,
    /// while the whole replica is first merged after 500.
    private static func replicaWorker() throws -> ReplicaWorker {
        let curvatures = try PageBuffer<Float>(count: 2)
        curvatures.pointer[0] = 0.25
        curvatures.pointer[1] = 0.5
        let period = try MergePeriod(curvatures: curvatures, common: [0], mostSteps: .infinity, rows: 16_000)
        let plan = ReplicaPlan(.perCore, workers: Placement.unpinned(workers: 2).workers, caches: [])
        let replicas = try Replicas(
            plan, of: SharedParameters(count: 2), period: period, recordsStaleness: false)
        let worker = ReplicaWorker(replicas, rank: 0, rowsPerUpdate: 1, rows: nil)
        worker.begin(stepSize: 0x1p-7)
        #expect(worker.updatesUntilMerge == 384)
        return worker
    }

    @Test func `the share of a change that a merge adds depends on all steps since the coordinate was last merged`()
        throws
    {
        let worker = try Self.replicaWorker()
        let model = worker.replicas.copies[0].values
        /// 1/N + (1 - 1/N) / (1 + y + y^2 / 2) with y = N z / 2 and N = 2, where z is the curvature times the sum of steps.
        func share(curvature: Double, rows: Int) -> Double {
            let y = curvature * Double(rows) / 128
            return 0.5 + 0.5 / (1 + y + y * y / 2)
        }
        var (updates, unmerged) = (0, 0)
        while worker.tally.merges < 3 {
            let before = model.values
            let merges = worker.tally.merges
            let rows = worker.updatesUntilMerge
            // Between two merges, each coordinate moves by 1.
            worker.copy.values[0] += 1
            if unmerged == 0 { worker.copy.values[1] += 1 }
            worker.count(rows)
            updates += rows
            unmerged += rows
            worker.merge(updates: UInt64(updates), stepSize: 0x1p-7)
            let isWhole = worker.tally.merges > merges
            let expected = [
                share(curvature: 0.25, rows: rows), isWhole ? share(curvature: 0.5, rows: unmerged) : 0,
            ]
            // The merge treats a y below 2^-8 as 0.
            for j in 0..<2 {
                #expect(abs(Double(model[j] - before[j]) - expected[j]) < 0x1p-8, "after \(updates) rows")
            }
            if isWhole { unmerged = 0 }
        }
    }

    @Test func `at the end of a segment, a worker states all steps since its last merge of the whole replica`() throws {
        let worker = try Self.replicaWorker()
        worker.count(384)
        worker.merge(updates: 384, stepSize: 0x1p-7)
        worker.count(50)
        worker.finish(updates: 434)
        #expect(worker.tally.merges == 0 && worker.copy.stepsUnmerged == 434 / 128)
    }

    @Test(arguments: [(OutputLoss.squared, 1), (.softmax, 4)])
    func `on dense rows, replicas merge before a common error can grow`(
        loss: OutputLoss, outputs: Int
    ) throws {
        // All rows share one direction, (3, 1, 1) with the intercept, but half of them have 0 in the first column.
        let count = 6_400
        let data = try DenseDataset(
            columns: ["a", "b"].map { DenseColumn(name: $0) },
            rows: (0..<count).map { (Float($0 % outputs), [$0 % 2 == 0 ? 3 : 0, 1]) })
        let problem = try DenseProblem(
            network: MultilayerPerceptron(inputs: 2, hidden: [], outputs: outputs, loss: loss, l2: 0.5), train: data)
        // The curvature of softmax is p (1 - p) for four equally frequent classes. `largest` uses the largest
        // eigenvalue of the matrix (9/2, 3/2, 3/2; 3/2, 1, 1; 3/2, 1, 1).
        let curvature = loss == .squared ? 1 : 0.1875
        let largest = curvature * (6.5 + (6.5 * 6.5 - 4 * 4.5).squareRoot()) / 2 + 0.5
        for (replicas, steps) in [(2, 7.5), (4, 0.5), (32, 0.0625)] {
            let period = try problem.mergePeriod(replicas: replicas, rows: count)
            let found = period.curvatures.pointer
            for k in 0..<outputs {
                for (place, square) in [(2 * k, 4.5), (2 * k + 1, 1)] {
                    let own = Double(Float(bitPattern: UInt32(found[place]) << 16))
                    #expect(abs(own / (curvature * square + 0.5) - 1) < 0x1p-7)
                }
            }
            let rows = Double(period.rows(stepSize: 0.001))
            #expect(abs(rows - min(400, 1_000 * steps / largest)) <= 0.01 * rows + 1)
            // This limit holds even if merging is expensive.
            #expect(Double(period.rows(stepSize: 0.001, costlyRows: 1e9)) <= 1_000 * steps / largest + 1)
            #expect(period.rows(stepSize: 100) == 1)
        }
    }

    @Test(arguments: [2, 8, 64]) func `replicas use as much memory as their plan states`(workers: Int) throws {
        for parameters in [1_000, ReplicaCopy.longestWhole + 5_000] {
            let places = (0..<workers).map {
                Placement.Worker(
                    rank: $0, cpu: nil, core: nil, package: nil, node: nil, memoryNode: $0 % 2, replica: $0 % 2)
            }
            for layout in [HogwildLayout.perCore, .perNode] {
                let plan = ReplicaPlan(layout, workers: places, caches: [])
                let model = try SharedParameters(count: parameters)
                let problem = LinearProblem(
                    objective: LinearObjective(loss: .logistic, l2: 0, intercept: false),
                    train: try SparseDataset(featureCount: parameters, rows: [(1, [(0, 1)]), (-1, [(5, 1)])]))
                let before = MemoryCount.bytes
                let replicas = try Replicas(
                    plan, of: model, period: problem.mergePeriod(replicas: plan.replicas, rows: 2),
                    recordsStaleness: true)
                let pages = MemoryCount.bytes - before
                // Small buffers take a page each, and there is a recorder for each worker.
                let rest = workers * StalenessRecorder.memoryBytes + plan.copies.count * 8 * 4_096
                #expect(abs(pages - plan.memoryBytes(parameters: parameters)) <= pages / 20 + rest)
                withExtendedLifetime(replicas) {}
            }
        }
    }
}

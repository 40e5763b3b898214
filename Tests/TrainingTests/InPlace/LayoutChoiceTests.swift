import Datasets
import Measurement
import Objectives
import Platform
import RatingFixtures
import TestSupport
import Testing

@testable import Training

@Suite struct LayoutChoiceTests {
    private func choice(
        _ problem: any InPlaceProblem, workers: Int, on machine: Topology? = nil,
        _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> String {
        var options = TrainingOptions(Algorithm(Hogwild.self))
        options.epochs = 1_000
        change(&options)
        let plan = RunPlan(problem: problem, workers: workers, options: options)
        let placement = try machine.map { try Placement(.physicalFirst, workers: workers, on: $0) }
        let choice = try LayoutChoice(.auto, plan, problem, on: placement ?? .unpinned(workers: workers))
        return switch choice.copies {
        case .frequent: "frequent"
        case .replicas(let layout, _): layout.rawValue
        case nil: "shared: \(choice.reason!)"
        }
    }

    private func linear(_ data: SparseDataset, intercept: Bool = true) -> LinearProblem {
        LinearProblem(objective: LinearObjective(intercept: intercept), train: data)
    }

    @Test func `few workers replicate a small model, and otherwise only the frequent features are copied`() throws {
        let (small, large) = (
            linear(try skewedRows(8_000, features: 200)), linear(try skewedRows(2_000, features: 1 << 20))
        )
        #expect(
            try [2, 8, 9, 200].map { try choice(small, workers: $0) { $0.epochs = 20 } } == [
                "per-core", "per-core", "frequent", "frequent",
            ])
        #expect(try choice(large, workers: 128) == "frequent")
        // Two workers would spend more time on copying the large model than on its few rows.
        #expect(try choice(large, workers: 2).hasPrefix("shared"))
    }

    @Test func `many workers get replicas only if each has many rows for the model, and no label is rare`() throws {
        let rows = try skewedRows(4_000, features: 20)
        #expect(try [16, 128].map { try choice(linear(rows), workers: $0) } == ["per-core", "frequent"])
        let rare = try SparseDataset(
            rows: (0..<UInt32(4_000)).map { (row: UInt32) in
                (Float(row.isMultiple(of: 50) ? 1 : -1), [(row % 5, Float(1))])
            })
        #expect(try choice(linear(rare), workers: 16) == "frequent")
    }

    @Test(arguments: ["shared", "frequent", "per-core"])
    func `the layout that a trial has chosen replaces the estimate`(layout: String) throws {
        let timed = RunRecord.WorkerChoice.Trial(workers: 2, layout: layout, rowsPerSecond: 1)
        let chosen = RunRecord.WorkerChoice(workers: 2, layout: layout, cores: 2, trial: [timed], trialSeconds: 1)
        let found = try choice(linear(try skewedRows(2_000)), workers: 2) { $0.use(chosen) }
        #expect(found == (layout == "shared" ? "shared: the fastest layout in a trial" : layout))
    }

    @Test(arguments: [9, 50]) func `many workers copy only the frequent users and items`(workers: Int) throws {
        #expect(try choice(SkewedProblem.ratings.make(rows: 4_000), workers: workers) == "frequent")
    }

    @Test(arguments: [(nil, "shared"), (1.0, "frequent")])
    func `items are copied only if some are more popular than others`(popularity: Double?, layout: String) throws {
        let ratings = MadeUpRatings(
            users: 5_000, items: 1_000, rank: 1, ratings: 200_000, noise: 0.3, popularity: popularity)
        let problem = try RatingsProblem(factors: 16, l2: 0.1, train: ratings.sets(seed: 1).train)
        #expect(try choice(problem, workers: 9).hasPrefix(layout))
    }

    @Test func `workers that were chosen for speed sample their staleness in a short run, too`() {
        var options = TrainingOptions(Algorithm(Hogwild.self))
        func periods() -> [Int] {
            [500.0, 50_000, 500_000].map { StalenessSampler.samplingPeriod(options, updates: $0, seconds: 3e-8) }
        }
        #expect(periods() == [1, 1, 127])
        options.attached.chosenLayout = ChosenLayout(layout: .shared, wasTimed: false)
        #expect(periods() == [1, 63, 127])
    }

    @Test func `the model stays shared if copies gain nothing or would hide tau`() throws {
        let problem = linear(try skewedRows(2_000))
        #expect(try choice(problem, workers: 1).contains("one worker"))
        #expect(try choice(problem, workers: 32) { $0.epochs = 1 }.contains("too short"))
        // One worker would need about 1 ms, but 48 would queue for the intercept.
        // They queue for less time if they share a cache.
        let (many, one) = try (DescribedMachine.cores(48, perCache: 8), DescribedMachine.cores(48, perCache: 48))
        #expect(try choice(problem, workers: 48, on: many.topology()) { $0.epochs = 20 } == "frequent")
        #expect(try choice(problem, workers: 48, on: one.topology()) { $0.epochs = 20 }.contains("too short"))
        #expect(try choice(problem, workers: 32) { $0.staleness = .exact }.contains("measured"))
        #expect(try choice(problem, workers: 32) { $0.needsStaleness = true }.contains("measured"))
        let apart = try SparseDataset(
            featureCount: 1 << 20, rows: (0..<1_000).map { (Float(1), [(UInt32(16 * $0), Float(1))]) })
        #expect(try choice(linear(apart, intercept: false), workers: 32).hasPrefix("shared"))
        #expect(try choice(linear(apart), workers: 32) == "frequent")
    }

    @Test(arguments: [(0.0001, "per-core"), (0.2, "shared")])
    func `dense rows get replicas unless these would merge after nearly every row`(step: Double, layout: String) throws
    {
        let problem = try DenseProblem(
            network: MultilayerPerceptron(inputs: 1, hidden: [], outputs: 1, loss: .squared, l2: 0),
            train: DenseDataset(columns: [DenseColumn(name: "a")], rows: (0..<2_000).map { (Float($0 % 2), [1]) }))
        var options = TrainingOptions(Algorithm(Hogwild.self))
        (options.epochs, options.stepSize) = (1_000, StepSize(step))
        let trainer =
            (try trainingRun(problem, workers: 4, options).runner as! InPlaceRunner).trainer as! HogwildTrainer
        _ = try trainer.prepare(epoch: 0, stepSize: StepSize(step).during(epoch: 0))
        #expect(trainer.layoutRecord?.name == layout)
    }

    @Test(arguments: [true, false])
    func `a run on the shared model says which cache lines its rows have in common`(intercept: Bool) throws {
        func contention(_ settings: String, workers: Int) throws -> String? {
            try train(skewedRows(200), workers: workers) {
                $0.algorithm = Algorithm(Hogwild.self, settings: settings)
                $0.objective.intercept = intercept
            }.record.figures["contention"]
        }
        let text = try #require(try contention("layout=shared", workers: 2))
        #expect(
            text.contains("cache lines in common") && text.contains("feature")
                && text.contains("intercept") == intercept, "\(text)")
        #expect(try contention("layout=shared", workers: 1) == nil && contention("layout=frequent", workers: 2) == nil)
    }

    @Test func `a run with copies says if its rows are too few for its workers`() throws {
        func most(_ layout: String, workers: Int) throws -> Int? {
            try train(skewedRows(400), workers: workers) {
                ($0.algorithm, $0.order) = (Algorithm(Hogwild.self, settings: "layout=\(layout)"), .shuffled)
            }.record.figures["mostUsefulWorkers"]
        }
        #expect(
            try [most("frequent", workers: 6), most("frequent", workers: 5), most("shared", workers: 6)] == [
                5, nil, nil,
            ])
    }
}

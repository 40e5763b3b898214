import Datasets
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

@Suite struct LayoutChoiceTests {
    private func choice(
        _ problem: any InPlaceProblem, workers: Int, _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> String {
        var options = TrainingOptions(Algorithm(Hogwild.self))
        options.epochs = 1_000
        change(&options)
        let plan = RunPlan(problem: problem, workers: workers, options: options)
        let choice = try LayoutChoice(.auto, plan, problem, on: .unpinned(workers: workers))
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
            try [2, 8, 9, 200].map { try choice(small, workers: $0) } == [
                "per-core", "per-core", "frequent", "frequent",
            ])
        #expect(try [2, 128].map { try choice(large, workers: $0) } == ["frequent", "frequent"])
    }

    @Test(arguments: [9, 50]) func `many workers copy only the frequent users and items`(workers: Int) throws {
        #expect(try choice(SkewedProblem.ratings.make(rows: 4_000), workers: workers) == "frequent")
    }

    @Test func `the model stays shared if copies gain nothing or would hide tau`() throws {
        let problem = linear(try skewedRows(2_000))
        #expect(try choice(problem, workers: 1).contains("one worker"))
        #expect(try choice(problem, workers: 32) { $0.epochs = 1 }.contains("too short"))
        // One worker would need about 1 ms, but 48 would queue for the intercept.
        #expect(try choice(problem, workers: 48) { $0.epochs = 20 } == "frequent")
        #expect(try choice(problem, workers: 32) { $0.staleness = .exact }.contains("measured"))
        #expect(try choice(problem, workers: 32) { $0.needsStaleness = true }.contains("measured"))
        let apart = try SparseDataset(
            featureCount: 1 << 20, rows: (0..<1_000).map { (Float(1), [(UInt32(16 * $0), Float(1))]) })
        #expect(try choice(linear(apart, intercept: false), workers: 32).contains("no feature is frequent"))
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
        #expect(trainer.chosen?.name == layout)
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

import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel

@testable import Training

private typealias SparseRows = [(label: Float, features: [(UInt32, Float)])]

/// The rows that `classificationRows` has drawn, by its arguments. Without optimisation, drawing them takes as long as
/// training on them. Each caller gets a data set of its own, because a run may move or free its rows.
private let drawnRows = Locked<[[UInt64]: SparseRows]>([:])

/// A small sparse classification problem. Each row has 1 to 6 of the features. A hidden model chooses the labels, and
/// 10 percent of them are flipped.
func classificationRows(_ rows: Int, features: Int = 40, seed: UInt64 = 11) throws -> SparseDataset {
    let key = [UInt64(rows), UInt64(features), seed]
    let drawn = drawnRows.withLock { $0[key] } ?? drawClassificationRows(rows, features: features, seed: seed)
    drawnRows.withLock { $0[key] = drawn }
    return try SparseDataset(featureCount: features, rows: drawn)
}

private func drawClassificationRows(_ rows: Int, features: Int, seed: UInt64) -> SparseRows {
    var stream = RandomStream(seed: seed)
    let hidden = (0..<features).map { _ in stream.nextUnitFloat() * 2 - 1 }
    return (0..<rows).map { _ in
        let count = 1 + Int(stream.next(upperBound: 6))
        let indices = (0..<features).shuffled(using: &stream).prefix(count).sorted()
        let row = indices.map { (UInt32($0), stream.nextUnitFloat() + 0.5) }
        let score = row.reduce(Float(0)) { $0 + hidden[Int($1.0)] * $1.1 }
        let flipped = stream.nextUnitFloat() < 0.1
        return ((score > 0) != flipped ? 1 : -1, row)
    }
}

/// A small sparse regression problem: y = <w, x> + 0.5 + noise of at most 0.05.
func regressionRows(_ rows: Int, features: Int = 10, seed: UInt64 = 12) throws -> SparseDataset {
    var stream = RandomStream(seed: seed)
    let hidden = (0..<features).map { _ in stream.nextUnitFloat() * 2 - 1 }
    return try SparseDataset(
        featureCount: features,
        rows: (0..<rows).map { _ in
            let row = (0..<features).filter { _ in stream.nextUnitFloat() < 0.5 }.map {
                (UInt32($0), stream.nextUnitFloat() * 2 - 1)
            }
            let mean = row.reduce(Float(0.5)) { $0 + hidden[Int($1.0)] * $1.1 }
            return (mean + (stream.nextUnitFloat() - 0.5) / 10, row)
        })
}

func team(_ workers: Int) throws -> WorkerTeam { try WorkerTeam(placement: .unpinned(workers: workers)) }

/// The clock of this name. A step on `wall` is as short as possible.
func clockOptions(_ name: String) -> ClockOptions {
    var clock = ClockOptions()
    if name == "native" { return clock }
    let cost = try! NetworkCost(latencySeconds: name == "wall" ? 0 : 1e-3, secondsPerMegabyte: 0)
    clock.kind = name == "wall" ? .wall(cost) : .virtual(cost)
    clock.computeSeconds = 1e-6
    return clock
}

/// The options and the objective of a run on sparse rows.
@dynamicMemberLookup struct RunSetup {
    var options = TrainingOptions()
    var objective = LinearObjective()

    subscript<Value>(dynamicMember path: WritableKeyPath<TrainingOptions, Value>) -> Value {
        get { options[keyPath: path] }
        set { options[keyPath: path] = newValue }
    }
}

/// The result of a run on sparse rows.
struct LinearResult {
    let record: RunRecord
    let model: LinearModel
    let updateLog: [UpdateLogEntry]
}

/// A run on sparse rows that has not started.
struct LinearRun {
    let run: TrainingRun
    let problem: LinearProblem
    let options: TrainingOptions

    /// The state that workers on shared parameters have in common.
    var engine: RowStepTrainer { (run.runner as! InPlaceRunner).trainer as! RowStepTrainer }

    func train() throws -> LinearResult {
        let result = try run.run()
        return LinearResult(
            record: result.record, model: problem.model(result.parameters), updateLog: result.updateLog)
    }
}

/// Trains a linear model.
func train(
    _ data: SparseDataset, test: SparseDataset? = nil, workers: Int = 1, stop: StopRequest = StopRequest(),
    _ change: (inout RunSetup) -> Void
) throws -> LinearResult {
    try linearRun(data, test: test, workers: workers, stop: stop, change).train()
}

func linearRun(
    _ data: SparseDataset, test: SparseDataset? = nil, workers: Int = 1, stop: StopRequest = StopRequest(),
    _ change: (inout RunSetup) -> Void
) throws -> LinearRun {
    var setup = RunSetup()
    setup.stepSize = StepSize(0.2)
    setup.epochs = 2
    change(&setup)
    let problem = LinearProblem(objective: setup.objective, train: data, test: test)
    return LinearRun(
        run: try trainingRun(problem, workers: workers, setup.options, stop: stop), problem: problem,
        options: setup.options)
}

/// Makes a run, with a team of threads for its ranks if it needs one.
func trainingRun(
    _ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions, stop: StopRequest = StopRequest()
) throws -> TrainingRun {
    let ranks = try TrainingRun.rankCount(problem: problem, workers: workers, options: options)
    return try TrainingRun(
        problem: problem, workers: workers, team: team(workers), ranks: ranks.map(team), options: options, stop: stop)
}

extension Algorithm {
    static let gd = Algorithm(GradientDescent.self)
    static let sgd = Algorithm(StochasticGradientDescent.self)
    static let minibatchSGD = Algorithm(MinibatchSGD.self)
    static let hogwild = Algorithm(Hogwild.self)
    static let asgd = Algorithm(ASGD.self)
    static let serialReference = Algorithm(SerialReference.self)
    static let gradientAggregation = Algorithm(GradientAggregation.self)
    static let modelAggregation = Algorithm(ModelAggregation.self)
    static let globalReplica = Algorithm(GlobalReplica.self)
    static let backupWorkers = Algorithm(BackupWorkers.self)
    static let gradientCoding = Algorithm(GradientCoding.self)
    static let delayedSGD = Algorithm(DelayedSGD.self)
    static let csgd = Algorithm(CSGD.self)
    static let ecSGD = Algorithm(ECSGD.self)

    /// The algorithms other than asgd whose workers use a server. Their settings make them delay, drop or store
    /// gradients.
    static let servers = [
        Algorithm(SSP.self, settings: "bound=1"), Algorithm(RingmasterASGD.self, settings: "bound=2"),
        Algorithm(RennalaSGD.self, settings: "batch=2"), Algorithm(DelayCompensatedASGD.self, settings: "adaptive=yes"),
    ]

    /// The algorithms that train one model in shared memory under the native clock.
    static let onSharedParameters = [gd, sgd, minibatchSGD, asgd, hogwild]
    /// The algorithms whose workers step together, and their serial reference.
    static let dataParallel = [serialReference, gradientAggregation, modelAggregation, globalReplica, csgd, ecSGD]

    var isSerial: Bool { facts.isSerial }
    var compresses: Bool { facts.options.contains(.codec) }
}

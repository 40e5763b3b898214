// Presents a program's own problem as the data of `train` and `staleness`. The thread that runs the command uses this
// code.

internal import Datasets
internal import Measurement
internal import Objectives
internal import Platform
internal import Preparation
internal import Reporting
internal import Training

/// The `TrainingRows` of a problem that reads its own rows.
struct HostedRows: TrainingRows {
    let problem: any MinibatchProblem
    let format: DataFormat? = nil
    let lossName: String? = nil
    /// This is unknown until the first evaluation, which may or may not return an accuracy.
    let mayPredictClasses = true
    let readSeconds = 0.0
    let notes: [String] = []

    init(_ problem: any MinibatchProblem) { self.problem = problem }

    func describe() -> String {
        let test = problem.summary.test.map { "test   \(Quantity.grouped($0.rows)) rows\n" } ?? ""
        return "train  \(Quantity.grouped(rowCount)) rows\n" + test
            + "model  \(name.printable): \(Quantity.grouped(problem.parameterCount)) parameters\n"
    }

    func description(placement: Placement, reader: String) -> String { describe() }

    /// There is nothing to change, because `Host` has already rejected all model options.
    func withModel(of plan: DataPlan, like start: StartingModel?) -> Self { self }

    var unfinished: Self { self }
    var savedOptimizer: String?
    var savedPenalties: Penalties?

    func write(_ parameters: [Float], to path: String, option: String) throws {
        throw InputError(at: option, "is for the built-in models")
    }
}

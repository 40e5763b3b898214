// Presents a host program's problem as the data of `train` and `staleness`. The thread that runs the command uses it.

import CommandOptions
import Datasets
import Measurement
import Platform
import Preparation
import Reporting
import Training

struct HostedRows: TrainingRows {
    let problem: any MinibatchProblem
    let format: DataFormat? = nil
    let lossName: String? = nil
    /// The first evaluation shows whether there is an accuracy.
    let mayPredictClasses = true
    let readSeconds = 0.0
    let notes: [String] = []

    init(_ problem: HostedProblem) { self.problem = problem }

    func describe() -> String {
        let test = problem.summary.test.map { "test   \(Quantity.grouped($0.rows)) rows\n" } ?? ""
        return "train  \(Quantity.grouped(rowCount)) rows\n" + test
            + "model  \(name.printable): \(Quantity.grouped(problem.parameterCount)) parameters\n"
    }

    func description(placement: Placement, reader: String) -> String { describe() }

    /// `Host` has refused all options about the model.
    func withModel(of plan: DataPlan, like start: StartingModel?) -> Self { self }

    func write(_ parameters: [Float], to path: String, option: String) throws {
        throw InputError(at: option, "is for the built-in models")
    }
}

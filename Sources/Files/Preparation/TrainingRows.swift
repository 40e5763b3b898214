// Defines what `train` needs to know about its data, whatever their kind. The main thread uses this code.

package import Datasets
package import Measurement
package import Objectives
package import Platform
internal import Reporting
package import Training

/// The training and test data of a run, and the model to train on them: a linear model for sparse rows, a neural
/// network for dense rows, and a matrix factorisation for ratings.
package protocol TrainingRows {
    var problem: any MinibatchProblem { get }
    /// The format of the training file; nil if there is none.
    var format: DataFormat? { get }
    /// The name of the loss; nil for ratings, which have only one.
    var lossName: String? { get }
    /// Whether the model may be a classifier, and so have an accuracy.
    var mayPredictClasses: Bool { get }
    var readSeconds: Double { get }
    /// Returns the lines to print before the run: `describe()`, and which CPUs read the data in what time. `reader` is
    /// the noun for those that read: "worker" or "thread".
    func description(placement: Placement, reader: String) -> String
    /// Returns a line for each data set. The model gets a line too if it has more parameters than the data have
    /// features. Each line ends with a newline.
    func describe() -> String
    /// Notes about the data, to be printed before the runs.
    var notes: [String] { get }
    /// The shape of the neural network, for the run record; nil for other models.
    var networkRecord: RunRecord.Network? { get }
    /// The groups of `--partition by:COLUMN`, if they were read with the rows. Default: nil; the groups are then taken
    /// from `problem`.
    var groups: RowGroups? { get }
    /// How the rows relate to the data of the saved model that is trained further. Default: nil, for a new model.
    var continuation: Continuation? { get }
    /// The same rows with the model that `plan` or `start` describes. The loss stays the same. Throws if the
    /// plan does not suit the rows.
    func withModel(of plan: DataPlan, like start: StartingModel?) throws -> Self
    /// A copy for saving the model of an interrupted or diverged run. The saved history then leaves out these rows.
    var unfinished: Self { get }
    /// The name of the run's optimizer, which is saved with the model; nil for plain SGD.
    var savedOptimizer: String? { get set }
    /// The run's penalties, which are saved with the model; nil for the defaults.
    var savedPenalties: Penalties? { get set }
    /// Takes from `result` what further training needs, to save it with the model. Default: does nothing.
    mutating func remember(_ result: TrainingResult)
    /// How many arrays of the parameters exist while the model is saved. Default: the result and one copy.
    var copiesForSaving: Int { get }
    /// Saves the model with these parameters. `option` names the file in errors.
    func write(_ parameters: [Float], to path: String, option: String) throws
    /// Like `write`, but may leave out what only further training needs.
    func writeForPredicting(_ parameters: [Float], to path: String) throws
}

extension TrainingRows {
    /// The name of the training data.
    package var name: String { problem.summary.train.name }
    package var rowCount: Int { problem.rowCount }
    package var hasTest: Bool { problem.summary.test != nil }
    package var networkRecord: RunRecord.Network? { nil }
    package var groups: RowGroups? { nil }
    package var continuation: Continuation? { nil }
    package var copiesForSaving: Int { 2 }
    package mutating func remember(_ result: TrainingResult) {}
    package var mayPredictClasses: Bool { lossName != nil && lossName != ModelLoss.squared.rawValue }

    package func writeForPredicting(_ parameters: [Float], to path: String) throws {
        try write(parameters, to: path, option: "the model")
    }

    /// The groups of rows, one per worker; nil unless the plan has `--partition by:COLUMN`.
    package func groups(of plan: DataPlan) throws(InputError) -> RowGroups? {
        guard let column = plan.partition?.groupColumn else { return nil }
        if let groups { return groups }
        return try RowGroups(column: column, floats: problem.values(ofColumn: column))
    }

    package func description(placement: Placement, reader: String = "worker") -> String {
        // Each CPU is listed once, in the order of the ranks, even if several workers share it.
        var seen: Set<Int> = []
        let cpus = placement.workers.compactMap(\.cpu).filter { seen.insert($0).inserted }
        let noun = cpus.count == 1 ? "CPU" : "CPUs"
        let pinning = cpus.isEmpty ? ", not pinned\n" : " on \(noun) \(CPUList.format(cpus)) (\(placement.rule))\n"
        return describe()
            + "read in \(Quantity.seconds(readSeconds)) by \(Quantity.plural(placement.workers.count, reader))"
            + pinning
    }

    /// Returns the batch size B of a worker. Default: 64, or a worker's number of rows if that is smaller. Throws if
    /// there are fewer rows than `asked`.
    package func batchSize(_ asked: Int?, workers: Int) throws(InputError) -> Int {
        guard let asked else { return max(1, min(64, rowCount / workers)) }
        guard (1...rowCount).contains(asked) else {
            throw InputError(
                at: .batchSize, found: "\(asked)", expected: "1 to \(rowCount), the number of rows in \(name)")
        }
        return asked
    }
}

extension DataPlan {
    /// Reads and prepares the training rows from `input`, and the test rows.
    package func read(_ input: DataInput, like start: StartingModel? = nil, team: WorkerTeam) throws -> any TrainingRows
    {
        // The messages that processes exchange while reading depend on the format, so different formats would deadlock.
        let formats = try processes?.share(texts: ["data in the format \(input.format.rawValue)"]).flatMap(\.self) ?? []
        if let other = formats.firstIndex(where: { $0 != formats[0] }) {
            throw InputError(at: "process \(other)", found: formats[other], expected: "\(formats[0]), as in process 0")
        }
        let reader = DataReader(self, team: team, after: start?.reading)
        if let note = start?.retryNote { reader.notes.append(note) }
        guard input.format == .ratings else { return try PreparedData(input, reader, like: start) }
        if hasOwnFile { throw InputError(at: input.path, "has ratings, so its name cannot have %d") }
        return try RatingsTrainingData(input, reader, like: start)
    }
}

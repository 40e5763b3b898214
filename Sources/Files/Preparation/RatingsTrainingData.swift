// Prepares ratings for training, and makes the model that is saved. The main thread uses it before and after a run.

internal import Datasets
internal import Measurement
internal import Objectives
internal import Platform
internal import Reporting
internal import Training

/// Ratings and the matrix factorisation to train on them.
struct RatingsTrainingData: TrainingRows {
    private var ratingsProblem: RatingsProblem
    private let train: RatingsDataset
    private let test: RatingsDataset?
    /// The lowest and the highest rating of all files so far.
    private let range: ClosedRange<Float>?
    private var history: TrainingHistory
    /// The history to save if the run is interrupted or diverges.
    private let unfinishedHistory: TrainingHistory
    private let reading: ReadingRules
    /// The users and items that the file adds to a saved model; nil for a new model.
    private let growth: RatingsDataset.Growth?
    let continuation: Continuation?
    let readSeconds: Double
    let notes: [String]
    private var savedOptimizerState: OptimizerState?

    let format: DataFormat? = .ratings
    let lossName: String? = nil
    var problem: any MinibatchProblem { ratingsProblem }

    /// Reads the training ratings from `input`. The test ratings come from a file of their own or are held out of
    /// `input`. Without `--factors`, the number of factors comes from `saved`, or is 16 if there is no model.
    init(_ input: DataInput, _ reader: DataReader, like saved: StartingModel?) throws(InputError) {
        let model = saved?.ratings
        let startNanoseconds = monotonicNanoseconds()
        let plan = reader.plan
        if let loss = plan.loss, loss != .squared {
            throw InputError(at: .objective, found: loss.rawValue, expected: "squared, the only loss for ratings")
        }
        let file = try reader.ratings(input)
        reading = reader.remember(input, file.spelling)
        let (trainingPart, heldOut) = try file.dataset.split(
            plan.test == nil ? plan.holdOut : nil, seed: plan.seed, after: model.map { ($0.users, $0.items) })
        train = trainingPart
        if let path = plan.test {
            let testInput = try plan.openUnchecked(path, as: .ratings, after: reading)
            test = try reader.ratings(testInput, like: (trainingPart.users, trainingPart.items)).dataset
        } else {
            test = heldOut
        }
        let ranges = [trainingPart.range, model?.range].compactMap(\.self)
        let bounds = ranges.flatMap { [$0.lowerBound, $0.upperBound] }.sorted()
        range = bounds.isEmpty ? nil : bounds[0]...bounds[bounds.count - 1]
        let fileHistory = TrainingHistory(
            rows: trainingPart.rowCount, fingerprint: try trainingPart.fingerprint(\.checksum))
        unfinishedHistory = StartingModel.unfinishedHistory(from: saved, on: fileHistory)
        if let model {
            let added = trainingPart.growth(users: model.shape.users, items: model.shape.items)
            growth = added
            history = fileHistory.following(model.history)
            continuation = Continuation(
                on: fileHistory, after: model.history, newShare: added.newShare, isFactorisation: true)
        } else {
            growth = nil
            history = fileHistory
            continuation = nil
        }
        ratingsProblem = try Self.problem(train, test, within: range, plan, like: model)
        readSeconds = Double(monotonicNanoseconds() - startNanoseconds) / 1e9
        notes = reader.notes + Self.notes(on: train, test)
    }

    private static func problem(
        _ train: RatingsDataset, _ test: RatingsDataset?, within range: ClosedRange<Float>?, _ plan: DataPlan,
        like model: RatingsModel?
    ) throws(InputError) -> RatingsProblem {
        var problem = try RatingsProblem(
            factors: plan.factors ?? model?.shape.factors ?? 16, l2: plan.l2 ?? 0.1, train: train, test: test)
        if let model {
            // Keep the mean and deviation of the model's first ratings. A model without a history lacks the deviation.
            problem = try problem.keepingScale(
                of: model.shape, range: model.range, knowsDeviation: model.history != nil)
        }
        // Adapt the problem to the scale of the ratings only if the penalty is the default. Rescaling changes the
        // penalty, and an explicit `l2` must be kept.
        return plan.l2 == nil ? problem.followingScale(within: range) : problem
    }

    func withModel(of plan: DataPlan, like start: StartingModel?) throws -> Self {
        try plan.check(.ratings, of: train.name)
        var rows = self
        rows.ratingsProblem = try Self.problem(train, test, within: range, plan, like: start?.ratings)
        return rows
    }

    var unfinished: Self {
        var rows = self
        rows.history = unfinishedHistory
        rows.savedOptimizer = savedOptimizer
        rows.savedPenalties = savedPenalties
        return rows
    }

    var savedOptimizer: String? {
        get { history.optimizer }
        set { history.optimizer = newValue }
    }

    var savedPenalties: Penalties? {
        get { history.penalties }
        set { history.penalties = newValue }
    }

    mutating func remember(_ result: TrainingResult) { savedOptimizerState = result.optimizerState }

    func write(_ parameters: [Float], to path: String, option: String) throws {
        var model = RatingsModel(
            shape: savedShape, parameters: ratingsProblem.shape.converting(parameters, to: savedShape),
            users: train.users, items: train.items, range: range)
        model.history = history
        model.reading = reading
        model.optimizerState = savedOptimizerState
        try model.write(to: path, option: option)
    }

    /// The shape in which the model is saved, with the biases in the same unit as the ratings.
    private var savedShape: MatrixFactorisation { ratingsProblem.shape.scaled(to: 1) }

    /// Returns the initial parameters of a run that continues `model`. `seed` initialises the factors that start at
    /// random.
    func start(from model: RatingsModel, seed: UInt64) -> [Float] {
        // `linked` has the new users and items that share a rating with one of the model's.
        let saved = model.parameters(in: savedShape, linked: growth?.linked ?? ([], []), seed: seed)
        return savedShape.converting(saved, to: ratingsProblem.shape)
    }

    func optimizerState(from model: RatingsModel) -> OptimizerState? { model.optimizerState(in: savedShape) }

    private static func notes(on train: RatingsDataset, _ test: RatingsDataset?) -> [String] {
        let names = train.columnNames
        let repeated = (try? train.repeatedPairs()) ?? 0
        let shared = test.flatMap { try? train.pairs(in: $0) } ?? 0
        return [
            names.isEmpty ? nil : "user, item and rating are the columns \(names.joined(separator: ", "))",
            train.nameNote,
            repeated > 0 ? "\(Quantity.grouped(repeated)) ratings repeat an earlier pair of user and item" : nil,
            shared > 0
                ? "\(Quantity.grouped(shared)) test ratings repeat a pair of user and item from the training data"
                : nil,
        ].compactMap(\.self)
    }

    func describe() -> String {
        let shape = ratingsProblem.shape
        // A saved model may have users and items that this file lacks.
        let absent = growth?.absent ?? (users: 0, items: 0)
        var text = "train  \(baseName(train.name).printable): \(Quantity.grouped(train.rowCount)) ratings by "
        text += "\(Quantity.grouped(shape.users - absent.users)) users of "
        text += "\(Quantity.grouped(shape.items - absent.items)) items\n"
        if let test {
            text += "test   \(baseName(test.name).printable): \(Quantity.grouped(test.rowCount)) ratings"
            let unknown = test.unknown
            if unknown.ratings > 0 {
                text += ", \(Quantity.grouped(unknown.ratings)) of them with unknown users "
                text += "(\(Quantity.grouped(unknown.users))) or items (\(Quantity.grouped(unknown.items))): "
                text += "predicted from biases"
            }
            text += "\n"
        }
        return text
            + "model  \(shape.factors) factors and biases: \(Quantity.grouped(shape.parameterCount)) parameters, "
            + "l2 \(shape.l2)\n"
            + (shape.scale == 1
                ? ""
                : "scale  \(Quantity.plain(Double(shape.scale))) times that of stars; l2 and the step size follow it\n")
    }
}

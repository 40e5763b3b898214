// Prepares ratings for training, and makes the model that is saved. The main thread uses it before and after a run.

internal import Datasets
internal import Objectives
internal import Platform
internal import Reporting
internal import Training

/// Ratings and the matrix factorisation to train on them.
struct RatingsTrainingData: TrainingRows {
    private var ratingsProblem: RatingsProblem
    private let train: RatingsDataset
    private let test: RatingsDataset?
    let readSeconds: Double
    let notes: [String]

    let format: DataFormat? = .ratings
    let lossName: String? = nil
    var problem: any MinibatchProblem { ratingsProblem }

    /// Reads the training ratings from `input`. The test ratings come from a file of their own or are held out of
    /// `input`. Without `--factors`, the number of factors comes from `model`, or is 16 if there is no model.
    init(_ input: DataInput, _ reader: DataReader, like model: RatingsModel?) throws(InputError) {
        let (start, plan) = (monotonicNanoseconds(), reader.plan)
        if let loss = plan.loss, loss != .squared {
            throw InputError(at: .objective, found: loss.rawValue, expected: "squared, the only loss for ratings")
        }
        let all = try reader.ratings(input).dataset
        if let path = plan.test {
            train = all
            test = try reader.ratings(plan.openUnchecked(path, as: .ratings), like: (all.users, all.items)).dataset
        } else if case .every(let k) = plan.holdOut {
            (train, test) = try all.split(holdingOutEvery: k)
        } else if case .share(let share) = plan.holdOut {
            (train, test) = try all.split(holdingOut: share, seed: plan.seed)
        } else {
            (train, test) = (all, nil)
        }
        ratingsProblem = try Self.problem(train, test, plan, like: model)
        readSeconds = Double(monotonicNanoseconds() - start) / 1e9
        notes = reader.notes + Self.notes(on: train, test)
    }

    private static func problem(
        _ train: RatingsDataset, _ test: RatingsDataset?, _ plan: DataPlan, like model: RatingsModel?
    ) throws(InputError) -> RatingsProblem {
        let problem = try RatingsProblem(
            factors: plan.factors ?? model?.shape.factors ?? 16, l2: plan.l2 ?? 0.1, train: train,
            test: test)
        // A given penalty defines the objective, so nothing is scaled then.
        return plan.l2 == nil && !plan.hasFormerDefaults ? problem.followingScale : problem
    }

    func withModel(of plan: DataPlan, like start: StartingModel?) throws -> Self {
        try plan.check(.ratings, of: train.name)
        var rows = self
        rows.ratingsProblem = try Self.problem(train, test, plan, like: start?.ratings)
        return rows
    }

    func write(_ parameters: [Float], to path: String, option: String) throws {
        try model(parameters: parameters).write(to: path, option: option)
    }

    /// The shape of a saved model, whose biases have the unit of the ratings.
    private var savedShape: MatrixFactorisation { ratingsProblem.shape.scaled(to: 1) }

    private func model(parameters: [Float]) -> RatingsModel {
        RatingsModel(
            shape: savedShape, parameters: ratingsProblem.shape.converting(parameters, to: savedShape),
            users: train.users, items: train.items,
            range: train.range)
    }

    /// Returns the initial parameters of a run that continues `model`. Users and items that the model does not have get
    /// the usual initial parameters, which `seed` determines.
    func start(from model: RatingsModel, seed: UInt64) -> [Float] {
        let saved = model.parameters(for: self.model(parameters: problem.initialParameters(seed: seed)))
        return savedShape.converting(saved, to: ratingsProblem.shape)
    }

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
        var text = "train  \(baseName(train.name).printable): \(Quantity.grouped(train.rowCount)) ratings by "
        text += "\(Quantity.grouped(shape.users)) users of \(Quantity.grouped(shape.items)) items\n"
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

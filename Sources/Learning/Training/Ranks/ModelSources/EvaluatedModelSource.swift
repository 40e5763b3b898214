// Defines where to find the model that a message-passing run evaluates. Runs on the coordinator's thread while the
// ranks are paused.

internal import Platform

/// Provides the model that a run evaluates and saves, such as a server's model or the mean of the workers' models.
/// `AlgorithmFacts.evaluates` chooses the source.
protocol EvaluatedModelSource: AnyObject, SendableMetatype {
    /// The rank that pauses the run for an evaluation, if one rank pauses all.
    static var pauser: PauseRule.Pauser { get }

    /// Opens the windows that the model needs, without writing to their memory.
    init(_ ranks: LocalRanks) throws(InputError)

    /// Sets the model's windows to x_0. Default: does nothing.
    func fill(with start: [Float])

    /// The number of steps that the model has taken.
    var steps: UInt64 { get }

    /// Collects the workers' own models: at the end of `segment` or, if that is nil, as they are now. Default: nil,
    /// because there is only one model.
    func ownModels(in group: any RankGroup, atEndOf segment: Int?) -> OwnModels?

    /// The model to evaluate. `own` is the latest result of `ownModels`. Default: the mean of these models.
    func parameters(_ own: OwnModels?) -> [Float]
}

extension EvaluatedModelSource {
    func fill(with start: [Float]) {}
    func ownModels(in group: any RankGroup, atEndOf segment: Int?) -> OwnModels? { nil }
    func parameters(_ own: OwnModels?) -> [Float] { own?.mean.values ?? [] }
}

/// The models of all workers after the same step.
struct OwnModels {
    private(set) var all: [[Float]]
    /// The models of the workers that are active at that step, and their mean.
    private(set) var present: [[Float]]
    let mean: ModelMean

    init(_ all: [[Float]], present ranks: [Int], weights: ModelWeights?, team: WorkerTeam) {
        self.all = all
        present = ranks.map { all[$0] }
        var presentWeights: [Double]?
        if let weights { presentWeights = ranks.map { weights.values[$0] } }
        mean = ModelMean(of: present, weights: presentWeights, team: team)
    }

    /// Frees the workers' models, and keeps only their mean.
    mutating func dropModels() {
        all = []
        present = []
    }
}

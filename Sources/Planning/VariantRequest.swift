// Defines what a front end asks of `train` and `staleness`. The main thread uses it.

package import Datasets
package import Messaging
package import Platform
package import Preparation
package import Training

/// The kinds of clock, by their names.
package enum ClockKind: String, CaseIterable {
    case native, wall, virtual, mpi

    /// Whether the switch model determines how long messages take.
    package var isModel: Bool { self == .wall || self == .virtual }
    /// Whether the threads that read and evaluate cannot be the workers: one thread runs all of these, or other processes do.
    var hasWorkersElsewhere: Bool { self == .virtual || self == .mpi }
}

/// One point of a sweep, in typed values. Nil stands for a default, which may depend on the data.
package struct VariantRequest {
    package enum StepSizeChoice {
        case given(StepSize)
        /// Nil for the default schedule.
        case pilot(schedule: StepSize?)
        case theory
    }

    package let purpose: RunPurpose
    package var data: DataPlan
    package var algorithms: AlgorithmChoice
    package let seeds: [UInt64]
    /// What all algorithms share. The properties below replace its step size, batch size, epochs, order and clock.
    package var commonOptions = TrainingOptions()
    package var stepSizeChoice: StepSizeChoice?
    package var tuning: (trials: Int?, byHeldOutRows: Bool)?
    /// Whether the user has chosen the optimizer or its momentum, even if that is plain SGD.
    package var hasGivenOptimizer = false
    package var batchSize, epochs: Int?
    package var order: RowOrder?
    /// The files of a saved model and of a recorded order.
    package var modelIn, replay: String?

    /// The given worker counts. Only a staleness study can have more than one.
    package var workers: [Int]?
    /// Whether the user asks for the staleness of all workers, so that a faster, smaller N would not do.
    package var requestsStalenessRecording = false
    package var placement = PlacementRule.policy(.physicalFirst)
    /// Whether some workers are slow, which has a meaning only if there are others.
    package var hasStragglers = false
    package var clock = ClockKind.native
    /// The ranks up to the last one that the network names.
    package var ranksOfNetwork = 0
    /// Sets the clock and the faults, which name ranks and so depend on N. `parameters` is nil before the data are read.
    package var addClock: (inout TrainingOptions, _ workers: Int, _ parameters: Int?) throws(InputError) -> Void = {
        _, _, _ in
    }
    package var processes: RankLayout?
    /// Places this process's share of a number of ranks.
    package var placeOwnRanks: ((Int) throws(InputError) -> Placement?)?

    /// What a host program has brought: a problem in place of the data, its own parts, and a way to cancel.
    package var problem: HostedProblem?
    package var parts = HostedParts()
    package var stop: StopRequest?

    /// Whether the experiment has other variants.
    package var hasOtherVariants = false
    /// Whether these rows may be compared with others, so that the identity needs their checksum.
    package var checksRows = true
    /// Variants with equal keys share their rows, and also their problem.
    package var keys: (rows: AnyHashable, model: AnyHashable) = (0, 0)
    /// For tables: the name of the series, its swept values, and the settings that only it has.
    package var names: (label: String?, swept: [String: String], own: [String: String]) = (nil, [:], [:])

    /// Whether `withWeightDecayAsPenalty` has moved a weight decay into the L2 penalty.
    private(set) var hasWeightDecayAsPenalty = false
    /// Whether the variant resumes a sweep of version 0.4. See `DefaultsBasis.wereMadeByVersion04`.
    var hasVersion04Defaults = false

    package init(_ data: DataPlan, _ algorithms: AlgorithmChoice, seeds: [UInt64], purpose: RunPurpose) {
        self.purpose = purpose
        self.data = data
        self.algorithms = algorithms
        self.seeds = seeds
    }

    var usesTheoreticalStepSize: Bool { if case .theory = stepSizeChoice { true } else { false } }

    /// The schedule that the user has given, with or without its first number.
    var schedule: StepSize? {
        switch stepSizeChoice {
        case .given(let size): size
        case .pilot(let schedule): schedule
        case .theory, nil: nil
        }
    }

    /// The request for sparse rows; nil if it needs no change. Weight decay changes all parameters in every step. For plain SGD it
    /// is the L2 penalty, which `hogwild` applies only to the features of a row.
    var withWeightDecayAsPenalty: VariantRequest? {
        guard algorithms.onlyWeightDecayExcludesHogwild, purpose == .training, !data.hasFormerDefaults,
            !hasVersion04Defaults
        else {
            return nil
        }
        var request = self
        request.algorithms.restoreHogwild()
        request.data.l2 = (data.l2 ?? 0) + commonOptions.stepRule.weightDecay
        request.commonOptions.stepRule.weightDecay = 0
        request.hasWeightDecayAsPenalty = commonOptions.stepRule.weightDecay > 0
        return request
    }

    /// Throws if a value is out of range. These checks are the same for all data.
    package func check() throws(InputError) {
        for algorithm in algorithms.running(on: .sparse) { try options(of: algorithm, on: .sparse).check() }
    }

    func defaults(on kind: RowKind) -> RunDefaults {
        var defaults = RunDefaults(on: kind, comparing: algorithms.compared(on: kind))
        defaults.batchSize = batchSize
        defaults.epochs = epochs
        defaults.order = order
        defaults.keepsStepSize = schedule != nil || usesTheoreticalStepSize
        return defaults
    }

    /// The options of a run of `algorithm`, without those that depend on the number of rows or of workers.
    func options(of algorithm: Algorithm, on kind: RowKind) throws(InputError) -> TrainingOptions {
        if kind == .ratings && usesTheoreticalStepSize {
            throw InputError(
                at: "\(Setting.stepSize) theory", "cannot be used for ratings: the book has no theorem for them")
        }
        var options = commonOptions
        options.algorithm = algorithm
        options.seed = seeds[0]
        options.partition = data.partition
        options.stepSize = schedule ?? algorithm.facts.stepSize
        if purpose == .staleness {
            options.needsStaleness = !algorithm.asksForFastestLayout
            options.countsStalenessTogether = epochs == nil
        }
        options.exchange = commonOptions.exchange.applying(
            to: algorithm, among: algorithms.named ?? [], own: algorithms.focus?.own ?? [])
        defaults(on: kind).fit(&options)
        return options
    }
}

// Defines the typed request that the command passes to the planning. The main thread uses this code.

import Compression
package import Datasets
package import Experiments
import Measurement
package import Messaging
package import Objectives
package import Platform
package import Preparation
package import Training

/// How a run is timed. `native` and `mpi` use real time, between threads and between processes. `wall` waits for the
/// delays of a modelled network, and `virtual` only computes them.
package enum ClockKind: String, CaseIterable {
    case native, wall, virtual, mpi

    /// Whether the switch model determines how long messages take.
    package var isModel: Bool { self == .wall || self == .virtual }
    /// Whether the workers run somewhere other than on the threads that read and evaluate. In virtual time one thread
    /// runs all workers, and with MPI they are spread over processes.
    var hasWorkersElsewhere: Bool { self == .virtual || self == .mpi }
}

/// One point of a sweep, in typed values. Nil stands for a default, which may depend on the data.
package struct VariantRequest {
    package enum StepSizeChoice {
        case given(StepSize)
        /// A pilot search chooses the initial step size. `schedule` is nil for the default schedule.
        case pilot(schedule: StepSize?)
        /// A convergence theorem gives the step size.
        case theory
    }

    package let purpose: RunPurpose
    package var data: DataPlan
    package var algorithms: AlgorithmChoice
    package internal(set) var seeds: [UInt64]
    /// The options that all algorithms share. The properties below override the step size, batch size, epochs, order
    /// and clock.
    package var commonOptions = TrainingOptions()
    package var stepSizeChoice: StepSizeChoice?
    /// The settings of `--tune`, which searches for the step size; nil without it.
    package var tuning: (trials: Int?, byHeldOutRows: Bool?)?
    /// Whether the user has chosen the optimizer or its momentum, even if that is plain SGD.
    package var hasGivenOptimizer = false
    /// The penalties that the user or the saved model has chosen. They stay as they are if weight decay becomes an L2
    /// penalty.
    package var penalties = Penalties()
    package var batchSize, epochs: Int?
    package var order: RowOrder?
    /// For a staleness study: the seconds to plan for, and the number of repeats.
    package var budget: Double?
    package var repeats: Int?
    /// Whether a staleness study measures only tau and the speeds.
    package var isQuick = false
    /// Whether a study has added the algorithm only for its tau and its speed.
    var isOnlyTimed = false
    /// Whether the model is the neural network that a study trains on the bundled data: see `ExampleStudy`.
    var isExample = false
    /// The clock of the budget, and the memory that the process can still use. Tests supply their own.
    package var now: BudgetClock = realClock
    package var freeBytes: () -> Int? = { availableMemoryBytes() }
    /// False if a study neither shows nor saves its details, such as the excess losses and the control runs.
    package var needsDetails = true
    /// The files of a saved model and of a recorded order.
    package var modelIn, replay: String?
    /// Whether the trained model is saved for further training.
    package var savesModel = false

    /// The given worker counts. Only a staleness study can have more than one.
    package var workers: [Int]?
    /// Whether the user gave an option about recording staleness. N is then not reduced to gain speed.
    package var requestsStalenessRecording = false
    package var placement = PlacementRule.policy(.physicalFirst)
    /// Whether some workers are slowed down. This only makes sense with several workers.
    package var hasStragglers = false
    package var clock = ClockKind.native
    /// Whether the experiment has a codec that declares no time, so that all coding is free by default.
    var comparesUntimedCodec = false
    /// The highest rank that the network file names, plus 1; 0 without such a file.
    package var ranksOfNetwork = 0
    /// Adds the clock and the faults to the options. Both refer to ranks, so they depend on the number of workers.
    /// `parameters` is the size of the model, or nil before the data are read.
    package var addClock: (inout TrainingOptions, _ workers: Int, _ parameters: Int?) throws(InputError) -> Void = {
        _, _, _ in
    }
    package var processes: RankLayout?
    /// With MPI: given the total number of ranks, places those that belong to this process.
    package var placeOwnRanks: ((Int) throws(InputError) -> Placement?)?

    /// A program's own problem, which replaces the data. A host program, such as Python, may also supply `parts` and
    /// `stop`.
    package var problem: (any MinibatchProblem)?
    package var parts = HostedParts()
    package var stop: StopRequest?

    /// The most runs in virtual time that are made at once. Default: one for each core.
    package var jobs: Int?
    /// Whether the experiment has other variants.
    package var hasOtherVariants = false
    /// Whether a run's identity needs the checksum of the rows, because the run may be compared with runs on other
    /// data.
    package var needsDataChecksum = true
    /// Variants with equal `rows` keys share their data. Variants with equal `model` keys also share their problem.
    package var keys: (rows: AnyHashable, model: AnyHashable) = (0, 0)
    /// For tables: the name of the series, its swept values, and the settings given to this series alone.
    package var names: (label: String?, swept: [String: String], own: [String: String]) = (nil, [:], [:])

    package init(_ data: DataPlan, _ algorithms: AlgorithmChoice, seeds: [UInt64], purpose: RunPurpose) {
        self.purpose = purpose
        self.data = data
        self.algorithms = algorithms
        self.seeds = seeds
    }

    var hasUntimedCodec: Bool { commonOptions.exchange.codec.map { $0.declaredSecondsPerMegabyte == nil } ?? false }

    var usesTheoreticalStepSize: Bool { if case .theory = stepSizeChoice { true } else { false } }

    /// The step size schedule that the user gave. Its initial value may still be `auto`.
    var schedule: StepSize? {
        switch stepSizeChoice {
        case .given(let size): size
        case .pilot(let schedule): schedule
        case .theory, nil: nil
        }
    }

    /// Whether features in very different units may be scaled. A number as the step size, a theorem and a penalty all
    /// refer to the data as they are. A replay follows its recorded run.
    func mayScaleFeatures() throws(InputError) -> Bool {
        if let replay { return try RecordedOrder(reading: replay).scalesAsNeeded }
        let rule = commonOptions.stepRule
        let hasFixedStep = schedule?.start != nil || usesTheoreticalStepSize || rule.optimizer.facts.hasGivenStepSize
        return !hasFixedStep && data.l2 == nil && rule.weightDecay == 0
    }

    /// This request with weight decay turned into an L2 penalty, for sparse rows; nil if no change is needed.
    ///
    /// Weight decay changes all parameters in every step. For plain SGD it is equivalent to the L2 penalty, which
    /// `hogwild` applies only to the features of a row.
    var withWeightDecayAsPenalty: VariantRequest? {
        guard algorithms.onlyWeightDecayExcludesHogwild, purpose == .training else { return nil }
        var request = self
        request.algorithms.restoreHogwild()
        request.data.l2 = (data.l2 ?? 0) + commonOptions.stepRule.weightDecay
        request.commonOptions.stepRule.weightDecay = 0
        return request
    }

    /// Throws if a value is out of range. These checks are the same for all data, so sparse rows stand for any.
    package func check() throws(InputError) {
        try checkQuickStudy()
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
            options.attached.countsTauWhileAllTrain = epochs == nil
            options.attached.leavesOutStartUp = epochs == nil && measuresOnlySpeed
        }
        options.exchange = commonOptions.exchange.applying(
            to: algorithm, among: algorithms.named ?? [], own: algorithms.focus?.own ?? [])
        defaults(on: kind).fit(&options)
        return options
    }
}

// Keeps `TrainingOptions.given`, through which earlier versions took a run's settings as a command line. Programs
// written against those versions still use it. It is here so that Training need not wait for CommandOptions.

public import CommandOptions
public import Datasets
public import Platform
public import Training

extension TrainingOptions {
    /// Setting this overwrites the settings that had no property of their own: `exchange.aggregate`, `exchange.attack`,
    /// `exchange.layerwise`, `startSpread`, `searchesLine`, `clock.fetchSeconds` and `clock.updateSeconds`. `check`
    /// throws if one of their texts is invalid.
    @available(*, deprecated, message: "Set the properties, such as exchange.aggregate.")
    public var given: GivenOptions {
        get { formerCommandLine.given as? GivenOptions ?? GivenOptions() }
        set {
            formerCommandLine = FormerCommandLine(given: newValue)
            exchange.layerwise = newValue.overlap != nil ? .overlapping : newValue.layerwise.map { _ in .afterGradient }
            searchesLine = newValue.lineSearch != nil
            clock.fetchSeconds = newValue.fetchTime ?? 0
            clock.updateSeconds = newValue.updateTime ?? 0
            do throws(InputError) {
                exchange.attack = try newValue.byzantine.map(ByzantineAttack.init(parsing:))
                exchange.aggregate = try newValue.aggregate.map(AggregationRule.init(parsing:))
                startSpread = try newValue.start.flatMap(TrainingOptions.startSpread(parsing:))
            } catch { formerCommandLine.refusal = error }
        }
    }
}

extension AlgorithmFacts {
    @available(*, deprecated, renamed: "ownSettings") public var ownOptions: [OptionFacts] {
        Options.all.map(\.facts).filter { ownSettings.contains($0.setting) }
    }

    @available(*, deprecated, message: "Use ownSettings.") @_disfavoredOverload
    public init(
        name: String, summary: String, section: String, theorem: RateTheorem? = nil, settings: [SettingFacts] = [],
        options: Set<AlgorithmOption> = [], ownOptions: [OptionFacts] = [], evaluates: EvaluatedParameters = .rank0,
        isSerial: Bool = false, isRacing: Bool = false, automaticStep: AutomaticStep = .forGradients,
        batchSize: Int = 64, order: RowOrder = .shuffled, stepSize: StepSize = StepSize(nil),
        underFaults: String = "whose workers would wait indefinitely for lost messages"
    ) {
        self.init(
            name: name, summary: summary, section: section, theorem: theorem, settings: settings, options: options,
            ownSettings: Set(ownOptions.map(\.setting)), evaluates: evaluates, isSerial: isSerial, isRacing: isRacing,
            automaticStep: automaticStep, batchSize: batchSize, order: order, stepSize: stepSize,
            underFaults: underFaults)
    }
}

extension AlgorithmOption {
    @available(*, deprecated, renamed: "setting") public var facts: OptionFacts { Options.named(setting.name)! }
}

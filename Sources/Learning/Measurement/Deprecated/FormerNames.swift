// Former names of public symbols. Programs written against earlier versions use them.

extension RunRecord.Exchange {
    @available(*, deprecated, message: "use figures[\"decodingCondition\"]")
    public var decodingCondition: Double? {
        get { figures["decodingCondition"] }
        set { figures["decodingCondition"] = newValue }
    }

    @available(*, deprecated, message: "use figures[\"mixingToSteps\"]")
    public var mixingToSteps: Double? {
        get { figures["mixingToSteps"] }
        set { figures["mixingToSteps"] = newValue }
    }

    @available(*, deprecated, message: "the algorithm's figures say if mixing overshoots")
    public static var mostMixingToSteps: Double { 2 }
}

extension RunRecord.Faults {
    @available(*, deprecated, message: "use figures[\"mass\"]")
    public var mass: Double? {
        get { figures["mass"] }
        set { figures["mass"] = newValue }
    }

    @available(*, deprecated, message: "set figures[\"mass\"] instead")
    public init(
        name: String, messages: Int, lost: Int, missing: Int, stoppedSteps: UInt64, effect: String, mass: Double?
    ) {
        self.init(
            name: name, messages: messages, lost: lost, missing: missing, stoppedSteps: stoppedSteps, effect: effect)
        figures["mass"] = mass
    }
}

extension RunRecord {
    @available(*, deprecated, renamed: "Exchange") public typealias Synchronous = Exchange
    @available(*, deprecated, renamed: "exchange")
    public var synchronous: Exchange? {
        get { exchange }
        set { exchange = newValue }
    }

    @available(*, deprecated, message: "Pass variesBy instead of deterministic.")
    public init(
        settings: Settings, train: Data, test: Data?, deterministic: Bool, status: RunStatus, points: [TrainingPoint],
        keptPoint: Int, updates: UInt64, samples: UInt64, seconds: Double, orderSeconds: Double,
        staleness: StalenessSummary, synchronous: Exchange? = nil
    ) {
        self.init(
            settings: settings, train: train, test: test, variesBy: deterministic ? nil : .threads, status: status,
            points: points, keptPoint: keptPoint, updates: updates, samples: samples, seconds: seconds,
            orderSeconds: orderSeconds, staleness: staleness, exchange: synchronous)
    }
}

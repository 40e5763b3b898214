// buckwild: hogwild on a model with 8-bit or 16-bit parameters (De Sa et al. 2015). Every worker runs hogwild's loop.

internal import DataRows
public import Measurement
package import Platform

/// Asynchronous SGD without locks on low-precision parameters, with unbiased rounding of the updates.
package struct Buckwild: SharedAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts(
        name: "buckwild", summary: "hogwild with parameters of 8 or 16 bits",
        section: "De Sa et al. 2015",
        settings: [
            SettingFacts("bits", default: "8", "bits per parameter: 8 or 16"),
            SettingFacts(
                "rounding", default: nil,
                "`drawn` rounds at random; with `carried`, each worker adds the remainder to its next update. Default: `carried` for 8 bits, `drawn` for 16"
            ),
        ], options: [.stalenessEvery], isRacing: true, automaticStep: .forRows, batchSize: 1, order: .shuffleOnce,
        stepSize: StepSize(nil, decay: 0.3)
    ).with(rule: "x -= Q(gamma g(x_read)), where Q rounds at random, or carries its error to the next update")
        .with(
            safeguards: Safeguard.implicitPenalty,
            "A parameter stops at the end of its range, until the run widens the range.")

    let bits: Int
    let rounding: LowPrecisionRounding
    private let hogwild: Hogwild

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        bits = try settings.integer("bits", default: 8, in: 8...16)
        guard bits == 8 || bits == 16 else {
            throw InputError(at: settings.place, found: "bits=\(bits)", expected: "bits to be 8 or 16")
        }
        rounding = try settings.choice("rounding", default: bits == 8 ? .carried : .drawn)
        try run.requireSharedMemory(for: Self.facts, isLinear: true)
        var noSettings = try NamedSettings(name: "hogwild", settings: "", at: settings.place)
        hogwild = try Hogwild(&noSettings, for: run)
    }

    var triesWorkerCounts: Bool { true }

    func stepFacts(workers: Int) -> StepFacts { StepFacts(staleness: Double(workers - 1)) }

    /// Runs the loop of hogwild on low-precision parameters.
    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer {
        try LowPrecisionTrainer(hogwild, bits: bits, rounding, run)
    }
}

extension RunRecord {
    /// The low-precision model of `buckwild`.
    public struct LowPrecision: Codable, Sendable, Equatable {
        /// Bits per parameter.
        public var bits: Int
        /// How updates are rounded: `drawn` (stochastic rounding) or `carried` (the error is added to the next update).
        public var rounding: String
        /// The quantisation step at the end of the run. Every parameter is a whole multiple of it.
        public var unit: Float
        /// How many times the quantisation step was chosen.
        public var unitChanges: Int
        /// How often a parameter was found at the limit of its representable range. All parameters are checked whenever
        /// the quantisation step is reconsidered, and this is the sum over all checks.
        public var limitedParameters: Int
    }
}

extension RunRecord.LowPrecision {
    var figure: AlgorithmFigure {
        var text: FigureText =
            "parameters have \(bits) bits and are multiples of \(.number(Double(unit), digits: 3)); "
        text +=
            rounding == "carried" ? "rounding errors carry over to the next update" : "updates are rounded at random"
        if limitedParameters > 0 {
            text += "; saturated parameters, summed over all range checks: \(.count(limitedParameters))"
        }
        return AlgorithmFigure("lowPrecision", self, text: text)
    }
}

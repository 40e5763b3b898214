// Defines step-size schedules, which give gamma as a function of the update t and the epoch.

internal import Glibc
public import Platform

/// The step size gamma and how it changes during a run.
///
/// The schedule is gamma(t, epoch) = start * decay^epoch / (1 + growth * t)^power, where t = 0, 1, … counts
/// updates.
///
/// On the command line it is written `0.5`, `0.5*0.8^epoch`, `2/t`, `2/(1+0.01t)`, `2/sqrt(t)` or `2/sqrt(1+0.01t)`. In
/// the short forms `2/t` and `2/sqrt(t)`, t starts at 1. So `2/t` is the same as `2/(1+1t)`, where t starts at 0.
///
/// The first number can be `auto`, which chooses a start that suits the problem and the algorithm: see
/// `MinibatchProblem`. The forms `0.001*cosine`, `0.001*linear` and `0.001*cosine(0.1)` set `annealing`.
public struct StepSize: Sendable, Equatable, CustomStringConvertible {
    /// How gamma decreases with t.
    public enum Power: Sendable, Equatable {
        /// Gamma does not depend on t: the power is 0.
        case constant
        /// Gamma is divided by sqrt(1 + growth * t).
        case inverseSquareRoot
        /// Gamma is divided by 1 + growth * t.
        case inverse
    }

    /// A factor on gamma that falls from 1 at the end of the warm-up to `floor` at the end of the run.
    public struct Annealing: Sendable, Equatable, CustomStringConvertible {
        fileprivate enum Curve: String { case cosine, linear }

        /// The part that each step evaluates. It holds no object, so reading it changes no reference count.
        struct Shape: Equatable {
            fileprivate let curve: Curve
            fileprivate let floor: Double

            /// The factor at `progress`, which runs from 0 at the end of the warm-up to 1 at the end of the run.
            @inline(__always) func factor(at progress: Double) -> Double {
                let progress = min(1, max(0, progress))
                let height = curve == .cosine ? (1 + cos(.pi * progress)) / 2 : 1 - progress
                return floor + (1 - floor) * height
            }
        }

        let shape: Shape
        /// The factor at the end of the run, from 0 to 1.
        public var floor: Double { shape.floor }
        /// A host program's schedule, which replaces the curve.
        private(set) var hosted: HostedSchedule?

        init(_ hosted: HostedSchedule) {
            // With a floor of 1, the built-in curve is constant.
            self.init(.linear, 1)
            self.hosted = hosted
        }

        /// Half a period of a cosine (Loshchilov and Hutter 2017).
        public static func cosine(floor: Double = 0) -> Self { Self(.cosine, floor) }
        /// A straight line from 1 to `floor`.
        public static func linear(floor: Double = 0) -> Self { Self(.linear, floor) }

        private init(_ curve: Curve, _ floor: Double) {
            precondition((0...1).contains(floor), "the floor is \(floor)")
            shape = Shape(curve: curve, floor: floor)
        }

        /// Reads `cosine`, `linear`, or either with its floor in parentheses.
        fileprivate init?(parsing text: Substring) {
            let name = text.prefix { $0 != "(" }
            let rest = text.dropFirst(name.count)
            let floor: Double? =
                if rest.isEmpty { 0 } else if rest.hasSuffix(")") { Double(rest.dropFirst().dropLast()) } else { nil }
            guard let curve = Curve(rawValue: String(name)), let floor, (0...1).contains(floor) else { return nil }
            self.init(curve, floor)
        }

        public var description: String { hosted?.name ?? shape.curve.rawValue + (floor > 0 ? "(\(floor))" : "") }
    }

    /// gamma at t = 0 in epoch 0; nil for `auto`, until `resolved` sets it.
    public var start: Double?
    /// The factor per epoch, in (0, 1].
    public var decay: Double
    /// How gamma decreases with the number of updates, t.
    public var power: Power
    /// The factor on t, at least 0.
    public var growth: Double
    /// The annealing over the whole run, or nil for none. Of the algorithms that only work in shared memory, `hogwild`
    /// and `sgd` support the linear one without a floor.
    public var annealing: Annealing?

    /// A schedule that falls from `start` by `annealing`.
    public init(_ start: Double?, annealing: Annealing) {
        self.init(start)
        self.annealing = annealing
    }

    /// Creates a schedule without annealing. A nil `start` stands for `auto`. The defaults give a constant step size.
    public init(_ start: Double?, decay: Double = 1, power: Power = .constant, growth: Double = 1) {
        self.start = start
        self.decay = decay
        self.power = power
        self.growth = growth
    }

    /// The schedule with `value` in place of `auto`, rounded to four digits so that the run uses exactly what it
    /// prints.
    ///
    /// Throws if `value` is 0 or infinite in single precision, so that nothing could be learnt. `name` is the name of
    /// the data.
    package func resolved(automatic value: Double, for name: String) throws(InputError) -> StepSize {
        guard start == nil else { return self }
        guard value >= Double(Float.leastNormalMagnitude), value <= Double(Float.greatestFiniteMagnitude) else {
            let isLarge = value > 1
            throw InputError(
                at: name,
                found: (isLarge ? "values so small" : "values or a penalty so large")
                    + " that \(Setting.stepSize) auto, \(value), is \(isLarge ? "infinite" : "0") in single precision",
                expected: "values that are scaled to about 1")
        }
        var copy = self
        copy.start = Self.rounded(value)
        return copy
    }

    /// Rounds a positive number to four significant digits.
    package static func rounded(_ value: Double) -> Double {
        let scale = pow(10, 3 - floor(log10(value)))
        return (value * scale).rounded() / scale
    }

    /// Adapts a schedule for `usual` epochs to a run of `epochs` epochs. A longer run decays more slowly, so that it
    /// ends with about the same step size. Otherwise its later epochs would not move the model.
    package func stretched(from usual: Int, to epochs: Int) -> StepSize {
        guard epochs > usual, decay < 1 else { return self }
        let dropPerEpoch = 1 - pow(decay, Double(usual) / Double(epochs))
        // Round 1 - decay to three digits, so that the schedule is short to print.
        let scale = pow(10, 2 - floor(log10(dropPerEpoch)))
        var copy = self
        copy.decay = (scale - (dropPerEpoch * scale).rounded()) / scale
        return copy
    }

    /// Parses the forms above. Throws an error at `--step-size` for any other text.
    public init(parsing text: String) throws(InputError) { try self.init(parsing: text, calling: "auto") }

    /// Parses a schedule in which `word`, such as `auto`, is a placeholder for the initial step size.
    package init(parsing text: String, calling word: String) throws(InputError) {
        func refuse() -> InputError {
            InputError(
                at: .stepSize, found: "\"\(text)\"",
                expected:
                    "a positive number, auto or pilot, alone or followed by *cosine, *linear, *cosine(FLOOR), *D^epoch, /t, "
                    + "/(1+Kt), /sqrt(t) or /sqrt(1+Kt)")
        }
        let compact = text.filter { !$0.isWhitespace }
        let firstOperator = compact.firstIndex { $0 == "*" || $0 == "/" } ?? compact.endIndex
        let head = compact[..<firstOperator]
        let tail = compact[firstOperator...]
        // gamma is a Float, so the number must still be positive and finite after conversion to Float.
        func positive(_ text: some StringProtocol) throws(InputError) -> Double {
            guard let number = Double(text), number > 0, Float(number).isFinite, Float(number) > 0 else {
                throw refuse()
            }
            return number
        }
        start = head == word ? nil : try positive(head)
        decay = 1
        power = .constant
        growth = 1
        if tail.isEmpty { return }
        if tail.hasPrefix("*") {
            annealing = Annealing(parsing: tail.dropFirst())
            if annealing != nil { return }
            guard tail.hasSuffix("^epoch") else { throw refuse() }
            decay = try positive(tail.dropFirst().dropLast("^epoch".count))
            guard decay <= 1 else { throw refuse() }
            return
        }
        // The tail is a division. Unwrap `sqrt(...)` or `(...)`, which leaves `t` or `1+Kt`.
        var rest = tail.dropFirst()
        power = .inverse
        if rest.hasPrefix("sqrt(") && rest.hasSuffix(")") {
            power = .inverseSquareRoot
            rest = rest.dropFirst("sqrt(".count).dropLast()
        } else if rest.hasPrefix("(") && rest.hasSuffix(")") {
            rest = rest.dropFirst().dropLast()
        }
        if rest == "t" { return }
        guard rest.hasPrefix("1+") && rest.hasSuffix("t") else { throw refuse() }
        growth = try positive(rest.dropFirst("1+".count).dropLast())
    }

    public var description: String { description(calling: "auto") }

    /// The schedule as text, with `word` as the placeholder if the initial step size is not known yet.
    package func description(calling word: String) -> String {
        if start == 1, let name = annealing?.hosted?.name { return name }
        var head = start.map { "\($0)" } ?? word
        if let annealing { head += "*\(annealing)" }
        if decay != 1 { head += "*\(decay)^epoch" }
        let divisor = growth == 1 ? "t" : "1+\(growth)t"
        switch power {
        case .constant: return head
        case .inverse: return growth == 1 ? "\(head)/t" : "\(head)/(\(divisor))"
        case .inverseSquareRoot: return "\(head)/sqrt(\(divisor))"
        }
    }

    /// The schedule within one epoch, for the worker loops.
    ///
    /// - Precondition: `auto` is resolved.
    package func during(epoch: Int) -> EpochStepSize {
        guard let start else { preconditionFailure("the step size auto is not resolved") }
        return EpochStepSize(
            start: Float(start * pow(decay, Double(epoch))), power: power, growth: Float(growth))
    }
}

/// The step size within one epoch, which is cheap to compute for every update.
package struct EpochStepSize: Sendable {
    private enum Curve { case constant, inverse, inverseSquareRoot, linear }

    let start: Float
    private var curve: Curve
    /// The factor on t. For `linear`, it is 1 over the update at which the step size reaches 0.
    private var growth: Float

    fileprivate init(start: Float, power: StepSize.Power, growth: Float) {
        self.start = start
        self.growth = growth
        curve =
            switch power {
            case .constant: .constant
            case .inverse: .inverse
            case .inverseSquareRoot: .inverseSquareRoot
            }
    }

    var isConstant: Bool { curve == .constant }

    /// This constant step size, falling linearly to 0 at the update `end`.
    func falling(until end: Double) -> EpochStepSize {
        var falling = self
        falling.curve = .linear
        falling.growth = Float(1 / max(1, end))
        return falling
    }

    /// The step size of update t = 0, 1, …
    @inline(__always) package func value(_ t: UInt64) -> Float {
        switch curve {
        case .constant: start
        case .inverse: start / (1 + growth * Float(t))
        case .inverseSquareRoot: start / (1 + growth * Float(t)).squareRoot()
        case .linear: start * max(0, 1 - growth * Float(t))
        }
    }
}

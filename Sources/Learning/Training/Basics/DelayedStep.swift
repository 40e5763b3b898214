// Computes step sizes that depend on the staleness of a gradient. The thread that applies the gradient uses this code.

internal import DataRows
internal import Platform

/// A factor on the step size gamma that depends on the staleness tau: the setting `step` of asynchronous algorithms.
///
/// tau is only known when an update is applied, so the factor is applied then.
package struct DelayedStep: Sendable {
    static let setting = SettingFacts(
        "step", default: "constant",
        "scales the step size by the staleness tau. `delay-adaptive` multiplies it by N / max(N, tau), `inverse` by 1 / (1 + tau), and `table:FILE` reads lines of tau,factor"
    )

    private enum Rule: Sendable {
        case constant
        /// The delay-adaptive step size of Mishchenko et al. 2022 and Koloskova et al. 2022.
        case adaptive(workers: Float)
        case inverse
        /// The factor for each tau from 0. The last one also applies to all larger tau.
        case table([Float])
    }

    private let rule: Rule

    /// Leaves gamma unchanged.
    static let constant = DelayedStep(rule: .constant)

    private init(rule: Rule) { self.rule = rule }

    var isConstant: Bool { if case .constant = rule { true } else { false } }

    /// Reads the setting; `workers` is N.
    ///
    /// A table has a line for each tau at which the factor changes, in ascending order from 0. The factor of a line
    /// applies up to the next line.
    init(_ settings: inout NamedSettings, workers: Int) throws(InputError) {
        let text = settings.take("step") ?? "constant"
        switch text {
        case "constant": rule = .constant
        case "delay-adaptive": rule = .adaptive(workers: Float(workers))
        case "inverse": rule = .inverse
        case _ where text.hasPrefix("table:") && text != "table:" && text != "table:-":
            rule = .table(try Self.table(String(text.dropFirst("table:".count))))
        default:
            let words = ["constant", "delay-adaptive", "inverse"]
            let hint = words.nearest(to: text).map { "; did you mean \($0)?" } ?? ""
            throw InputError(
                at: settings.place, found: "step=\(text)",
                expected: "step to be \(words.joined(separator: ", ")) or table:FILE\(hint)")
        }
    }

    /// The step size at staleness `tau`.
    @inline(__always) func size(_ gamma: Float, tau: UInt64) -> Float {
        switch rule {
        case .constant: gamma
        case .adaptive(let workers): gamma * (workers / max(workers, Float(tau)))
        case .inverse: gamma / (1 + Float(tau))
        case .table(let factors): gamma * factors[Int(min(tau, UInt64(factors.count - 1)))]
        }
    }

    /// A checksum of the table's factors; nil without a table. It identifies the table, because the setting's text has
    /// only the file name.
    var tableChecksum: UInt64? {
        guard case .table(let factors) = rule else { return nil }
        return unsafe factors.withUnsafeBytes { unsafe Checksum.of($0) }
    }

    private static let largestTau = 1_000_000

    /// The factors for tau = 0, 1, … up to the last line's tau.
    private static func table(_ path: String) throws(InputError) -> [Float] {
        let form = "lines tau,factor"
        let lines = try TextLines(reading: path, expected: "a file of \(form)")
        var factors: [Float] = []
        for row in lines.rows(columns: [["tau"], ["factor"]]) {
            let words = row.fields
            func refuse(_ expected: String) -> InputError {
                InputError(at: lines.place(row.line), found: TextLines.shown(lines.lines[row.line]), expected: expected)
            }
            guard words.count == 2, let tau = Int(whole: words[0]), let factor = Float(words[1]) else {
                throw refuse("tau,factor such as 8,0.5")
            }
            guard factor >= 0, factor.isFinite else { throw refuse("a factor of at least 0, finite as a float") }
            let nextTau = factors.count
            guard nextTau > 0 || tau == 0 else { throw refuse("tau 0 in the first line") }
            guard (nextTau...largestTau).contains(tau) else {
                throw refuse("tau above \(nextTau - 1) (the previous line's tau) and at most \(largestTau)")
            }
            if let last = factors.last {
                factors += Array(repeating: last, count: tau - nextTau)
            }
            factors.append(factor)
        }
        guard !factors.isEmpty else { throw InputError(at: path, found: "no line", expected: form) }
        guard factors.contains(where: { $0 > 0 }) else {
            throw InputError(at: path, found: "only factors of 0", expected: "at least one above 0")
        }
        return factors
    }
}

// States whether a measured value meets its requirement. Benchmarks print this at the end. The main thread uses it.

import Reporting

/// A requirement on the ratio of a measured value to a reference.
package struct Verdict: CustomStringConvertible {
    /// The smallest or the largest permitted ratio.
    package enum Limit {
        case atLeast(Double)
        case atMost(Double)
    }

    let what: String
    let figure: Double
    let reference: Double
    let ratio: Double
    let standardError: Double?
    let limit: Limit
    let unit: String

    /// `ratio` is figure / reference by default. Pass it if it was measured in pairs. If it is close to the limit, also
    /// pass its standard error.
    package init(
        _ what: String, figure: Double, reference: Double, unit: String, ratio: Double? = nil,
        standardError: Double? = nil, _ limit: Limit
    ) {
        self.what = what
        self.figure = figure
        self.reference = reference
        self.ratio = ratio ?? figure / reference
        self.standardError = standardError
        self.limit = limit
        self.unit = unit
    }

    /// Whether the ratio meets the requirement.
    package var holds: Bool {
        switch limit {
        case .atLeast(let least): ratio >= least
        case .atMost(let most): ratio <= most
        }
    }

    package var description: String {
        let bound =
            switch limit {
            case .atLeast(let least): ">= \(Quantity.fixed(least, decimals: 2))"
            case .atMost(let most): "<= \(Quantity.fixed(most, decimals: 2))"
            }
        let error = standardError.map { " ± \(Quantity.fixed($0, decimals: 3))" } ?? ""
        return "\(holds ? "PASS " : "FAIL ") \(what): \(Quantity.number(figure)) \(unit) vs "
            + "\(Quantity.number(reference)) \(unit), ratio \(Quantity.fixed(ratio, decimals: 3))\(error) "
            + "(need \(bound))"
    }
}

/// A program computed a wrong result. This ends the benchmark with exit code 1.
package struct WrongResult: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

// Measures programs in turns, round after round, so that a change of the machine's speed affects all of them alike. The
// main thread uses it.

import Reporting

/// Programs that do the same work, and their results in each round. A result is a rate or a time.
package struct Contest {
    /// A program to measure. `run` does the work once, verifies it, and returns the rate or time.
    package struct Contestant {
        package let name: String
        let run: () throws -> Double

        package init(_ name: String, run: @escaping () throws -> Double) {
            self.name = name
            self.run = run
        }
    }

    /// The results of one contestant, by round.
    package struct Figures {
        package let name: String
        package let rounds: [Double]

        /// The quantile: the smallest result that at least `share` of the rounds do not exceed.
        package func quantile(_ share: Double) -> Double {
            let sorted = rounds.sorted()
            return sorted[min(sorted.count - 1, max(0, Int((share * Double(sorted.count)).rounded(.up)) - 1))]
        }
    }

    package let unit: String
    package let figures: [Figures]

    /// Runs every contestant once without measuring it, and then `rounds` times. The order is reversed after each
    /// round.
    package init(rounds: Int, unit: String, _ contestants: [Contestant]) throws {
        guard rounds > 0 else { throw WrongResult("found \(rounds) rounds, expected at least 1") }
        for contestant in contestants { _ = try contestant.run() }
        var rows = [[Double]](repeating: [], count: contestants.count)
        for round in 0..<rounds {
            let order = Array(contestants.indices)
            for index in round.isMultiple(of: 2) ? order : order.reversed() {
                rows[index].append(try contestants[index].run())
            }
        }
        self.unit = unit
        figures = zip(contestants, rows).map { Figures(name: $0.name, rounds: $1) }
    }

    /// Divides one contestant's result by another's in each round, and returns the median of these ratios. Nil if
    /// either contestant is missing.
    package func ratio(of name: String, to other: String) -> Double? { ratios(of: name, to: other)?.quantile(0.5) }

    /// The standard error of the median ratio. It is half the distance between the two ratios that lie sqrt(n) / 2
    /// places below and above the middle of the n sorted ratios.
    package func standardError(ofRatioOf name: String, to other: String) -> Double? {
        guard let ratios = ratios(of: name, to: other) else { return nil }
        let share = 0.5 / Double(ratios.rounds.count).squareRoot()
        return (ratios.quantile(0.5 + share) - ratios.quantile(0.5 - share)) / 2
    }

    private func ratios(of name: String, to other: String) -> Figures? {
        guard let above = figures.first(where: { $0.name == name }),
            let below = figures.first(where: { $0.name == other })
        else { return nil }
        return Figures(name: name, rounds: zip(above.rounds, below.rounds).map(/))
    }

    /// A table with a line for each contestant: min, p50, p99, and the ratio to `reference`, or `-` if `reference` did
    /// not run.
    package func rendered(reference: String) -> String {
        var table = TextTable([
            .text("contestant"), .number("min", unit: unit), .number("p50", unit: unit), .number("p99", unit: unit),
            .number("ratio to \(reference)"),
        ])
        for figure in figures {
            let quantiles = [0, 0.5, 0.99].map { Quantity.number(figure.quantile($0)) }
            table.append(
                [figure.name] + quantiles
                    + [ratio(of: figure.name, to: reference).map { Quantity.fixed($0, decimals: 3) } ?? "-"])
        }
        return table.rendered()
    }
}

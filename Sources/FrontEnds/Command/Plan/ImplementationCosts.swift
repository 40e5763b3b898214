// Compares the three implementations of distributed SGD in section 2.1.2 of the book, for `simulate`, `advise` and
// `theory`. The main thread uses this code.

import Reporting
import SwitchModel

/// The time of one exchange in each implementation, for a gradient and a model of given sizes.
struct ImplementationCosts {
    struct Line: JSONRecord {
        let implementation: Implementation
        let seconds: Double
        /// The closed form as text; nil if `seconds` comes from a simulation.
        let formula: String?

        var json: JSONObject { ["algorithm": implementation, "exchangeSeconds": seconds, "formula": formula] }
    }

    let sizes: Implementation.Sizes
    /// One line for each implementation, in the order of `Implementation.allCases`.
    let lines: [Line]

    init(_ sizes: Implementation.Sizes, workers: Int, over cost: NetworkCost) {
        self.sizes = sizes
        lines = Implementation.allCases.map {
            Line(
                implementation: $0, seconds: $0.seconds(workers: workers, sizes, over: cost),
                formula: $0.closedForm(workers: workers, sizes, over: cost)?.formula)
        }
    }

    /// The fastest implementation. There are several if their times differ only by rounding errors.
    var fastest: [Line] {
        let least = lines.map(\.seconds).min() ?? 0
        return lines.filter { $0.seconds <= least * (1 + 1e-9) }
    }

    /// The keys that all three verbs have in their records.
    var json: JSONObject {
        [
            "gradientMegabytes": sizes.gradient, "modelMegabytes": sizes.model, "implementations": lines,
            "fastest": fastest.map(\.implementation),
        ]
    }

    /// Both sizes, such as `gradient 1 MB, model 100 MB`.
    var sizesText: String { "gradient \(Quantity.plain(sizes.gradient)) MB, model \(Quantity.plain(sizes.model)) MB" }

    /// The table, and when each implementation wins.
    var text: String {
        let table = TextTable(
            lines,
            [
                .text("algorithm") { $0.implementation.rawValue }, .number("exchange") { Quantity.seconds($0.seconds) },
                .text("formula") {
                    $0.formula?.replacing("t_gradient", with: "t_g").replacing("t_model", with: "t_m") ?? "simulated"
                },
            ])
        let rule = """
            On a uniform network, the aggregation that sends the smaller vector wins, and global-replica lies halfway \
            between the two. With pipelined ports, global-replica wins if 2 (N-2) t_latency > (N-1)/N |t_m - t_g|, \
            where t_m and t_g are the transfer times of model and gradient.
            """
        let verdict = "fastest for \(sizesText): \(fastest.map(\.implementation.rawValue).listed("and"))"
        return table.rendered() + (verdict + "\n" + rule).wrapped() + "\n"
    }
}

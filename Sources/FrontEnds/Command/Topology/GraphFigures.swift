// Computes the metrics of a graph for the tables and the JSON record of `relaxed topology`. The main thread uses this
// code.

import Graphs
import Platform
import Reporting
import SwitchModel
import Training

/// One graph with its weights, and the time of a round on the switch model.
struct GraphFigures: JSONRecord {
    private let name: String
    private let mixing: Mixing
    private let spectrum: Spectrum
    private let cost: NetworkCost
    /// The size of each message.
    private let megabytes: Double
    /// The time of one round, averaged over a period: the rounds after which the graph's edges repeat.
    private let roundSeconds: Double
    /// The time of a ring AllReduce of vectors of the same size.
    private let allReduceSeconds: Double
    /// Whether the JSON includes the mixing matrix W.
    private let hasMatrices: Bool

    init(
        _ name: String, _ mixing: Mixing, over cost: NetworkCost, megabytes: Double, hasMatrices: Bool
    ) throws(InputError) {
        self.name = name
        self.mixing = mixing
        self.cost = cost
        self.megabytes = megabytes
        self.hasMatrices = hasMatrices
        spectrum = try Spectrum(mixing)
        let roundTimes = (0..<mixing.period).map { round in
            let programs = NeighbourPrograms(mixing.graph, round: round, megabytes: megabytes)
            return Timeline(running: programs, cost: cost, keepingPassages: false).makespan
        }
        roundSeconds = roundTimes.reduce(0, +) / Double(roundTimes.count)
        allReduceSeconds =
            PatternPrograms(.ringAllReduce, workers: mixing.workers, megabytes: megabytes)
            .timeline(over: cost, keepingPassages: false).makespan
    }

    /// The largest number of rounds until information from one rank has reached all others; nil if it never does.
    private var diameter: Int? { mixing.isConnected ? mixing.graph.diameter : nil }

    var json: JSONObject {
        let values = spectrum.eigenvalues
        let period = mixing.period
        return [
            "graph": name, "workers": mixing.workers, "weights": mixing.rule.rawValue, "period": period,
            "degree": mixing.graph.degree, "diameter": diameter, "symmetric": spectrum.isSymmetric,
            "rho": spectrum.rho, "gap": spectrum.gap, "smallestEigenvalue": spectrum.smallest,
            // If rounds differ, these are the eigenvalues of the product of W over one period.
            "eigenvalues": values.map(\.real),
            "imaginaryParts": values.contains { $0.imaginary != 0 } ? values.map(\.imaginary) : nil,
            "roundsToConsensus": spectrum.roundsToConsensus, "effectiveNeighbours": spectrum.effectiveNeighbours,
            "megabytes": megabytes, "latencySeconds": cost.latencySeconds,
            "secondsPerMegabyte": cost.secondsPerMegabyte, "roundSeconds": roundSeconds,
            "allReduceSeconds": allReduceSeconds,
            // W of the first round, with one row per receiver. If rounds differ, `mixingRounds` has W of each round.
            "mixing": hasMatrices ? mixing.matrix().rows : nil,
            "mixingRounds": hasMatrices && period > 1 ? (0..<period).map { mixing.matrix(round: $0).rows } : nil,
        ]
    }

    // MARK: Text

    /// `value` as text. Values below 1e-12 are rounding errors of 0, and shown as 0.
    private static func text(_ value: Double?) -> String {
        value.map { Quantity.number(abs($0) < 1e-12 ? 0 : $0, digits: 5) } ?? ""
    }

    private var consensusText: String {
        if let rounds = spectrum.roundsToConsensus { return Quantity.grouped(UInt64(rounds)) }
        // A connected graph may need more rounds than `Spectrum` simulates.
        return diameter != nil ? "over \(Quantity.grouped(UInt64(Spectrum.mostRounds)))" : "never"
    }

    /// The table of a single graph.
    var table: TextTable {
        let lines = [
            ("period in rounds", "\(mixing.period)"), ("degree", "\(mixing.graph.degree)"),
            ("diameter", diameter.map { "\($0)" } ?? "none"),
            ("weights", mixing.rule.rawValue + (spectrum.isSymmetric ? "" : ", not symmetric")),
            ("rho", Self.text(spectrum.rho)), ("gap 1 - rho", Self.text(spectrum.gap)),
            ("smallest eigenvalue", Self.text(spectrum.smallest)), ("rounds to consensus (1e-6)", consensusText),
            ("effective neighbours (memory \(Spectrum.memory))", Self.text(spectrum.effectiveNeighbours)),
            ("time of a round", Quantity.seconds(roundSeconds)),
            ("time of a ring AllReduce", Quantity.seconds(allReduceSeconds)),
        ]
        return TextTable(lines, [.text("\(name), N = \(mixing.workers)") { $0.0 }, .number("") { $0.1 }])
    }

    /// A table that compares several graphs. It has all metrics with `isDetailed`, and otherwise a few and a note.
    static func comparison(_ graphs: [GraphFigures], isDetailed: Bool) -> String {
        guard let first = graphs.first else { return "" }
        let name = TableField<Self>.text("graph") { $0.name }
        let degree = TableField<Self>.number("degree") { "\($0.mixing.graph.degree)" }
        let rho = TableField<Self>.number("rho") { text($0.spectrum.rho) }
        if isDetailed {
            return TextTable(
                graphs,
                [
                    name, .number("period") { "\($0.mixing.period)" }, degree, rho,
                    .number("gap") { text($0.spectrum.gap) }, .number("lambda_min") { text($0.spectrum.smallest) },
                    .number("consensus", unit: "rounds") { $0.consensusText },
                    .number("effective neighbours") { text($0.spectrum.effectiveNeighbours) },
                    .number("a round", unit: "ms") { Quantity.number($0.roundSeconds * 1e3, digits: 4) },
                    .number("AllReduce", unit: "ms") { Quantity.number($0.allReduceSeconds * 1e3, digits: 4) },
                ]
            ).rendered()
        }
        let table = TextTable(
            graphs,
            [
                name, degree, rho, .number("rounds to consensus") { $0.consensusText },
                .number("a round") { Quantity.seconds($0.roundSeconds) },
            ])
        let note =
            "\(first.mixing.workers) workers exchange messages of \(Quantity.plain(first.megabytes)) MB. "
            + "Consensus: the models' differences have shrunk to a millionth. "
            + "A ring AllReduce takes \(Quantity.seconds(first.allReduceSeconds))."
        return table.rendered(width: Terminal.shortWidth) + note.wrapped() + "\n"
    }
}

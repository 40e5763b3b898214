// `relaxed topology` shows the communication graphs in section 5.1 of the book. For each graph, it says how fast the
// workers' models agree, and how long a round takes. Runs on the main thread.

import ArgumentParser
import CommandOptions
import Graphs
import Platform
import Reporting
import SwitchModel
import Training

struct TopologyCommand: VerbCommand {
    static let verb = Verb.topology
    static let configuration = described(
        "Show a graph for gossip: its mixing matrix W, its eigenvalues, and the time of a round.",
        usage: "[GRAPH] [OPTIONS]",
        more: """
            Without GRAPH, it compares all graphs for N workers. rho is the second-largest modulus of the eigenvalues of \
            W: in each round, the models' deviation from their mean shrinks at least by this factor. If W changes from \
            round to round, rho is the average factor over one period.
            """)

    @Argument(help: .init(allNames + ", with settings such as torus:rows=4.", valueName: "graph"))
    var graph: String?

    @OptionGroup var arguments: VerbArguments<Self>

    private static let mostWorkers = 1_024
    /// The longest picture of W, in lines, that the short output includes.
    private static let mostLines = 26

    static var allNames: String { GraphChoice.builtIn.map { $0.facts.name }.listed("or") }

    func run() throws {
        let cost = try given.networkCost()
        let rule = given.weights.flatMap(MixingRule.init) ?? .standard
        let workers = try given.workerCount(in: 1...Self.mostWorkers) ?? 8
        let seed = given.seed ?? 1
        let megabytes = given.megabytes ?? 1
        let output = try OutputPlan(given, inputs: graph.map { SettingValue(parsing: $0).paths } ?? [])
        let environment = console.environment(seed: seed)
        if let graph {
            let place = "relaxed topology"
            let choice = try GraphChoice(parsing: graph, at: place)
            let builtGraph: any Graph
            if given.workers == nil {
                builtGraph = try choice.make(usualWorkers: workers, most: Self.mostWorkers, seed: seed, at: place)
            } else {
                builtGraph = try choice.make(workers: workers, seed: seed, at: place)
            }
            if let file = builtGraph as? FileGraph { output.note(file.notes) }
            let mixing = try Mixing(builtGraph, rule)
            let name = choice.description
            let figures = try GraphFigures(name, mixing, over: cost, megabytes: megabytes, hasMatrices: true)
            let drawing = GraphDrawing(mixing)
            if output.showsTables {
                let matrix = drawing.text(width: output.isDetailed ? Terminal.width : Terminal.shortWidth)
                let isShown = output.isDetailed || matrix.count { $0 == "\n" } <= Self.mostLines
                output.show(figures.table.rendered() + (isShown ? "\n" + matrix : ""))
            }
            if let path = given.svg {
                let svg = drawing.svg(title: "\(name), \(builtGraph.workers) workers")
                if let pdfOrPNG = FigureFile(converting: path) {
                    try pdfOrPNG.write(svg: svg)
                } else {
                    try AtomicFile.write(svg, to: console.file(path), option: "\(Options.files.svg)")
                }
            }
            return try output.writeJSON(figures, environment)
        }
        // No graph was named, so compare all built-in graphs.
        if given.svg != nil { throw InputError(at: "\(Options.files.svg)", "needs a graph, such as ring") }
        var all: [GraphFigures] = []
        var line = ProgressLine(isQuiet: output.isQuiet)
        for (index, type) in GraphChoice.builtIn.enumerated() {
            line.update(.init(label: type.facts.name, fraction: Double(index) / Double(GraphChoice.builtIn.count)))
            // Graphs that do not exist for N workers, or do not support the requested weights, are left out.
            guard let graph = try? GraphChoice(type).make(workers: workers, seed: seed),
                let mixing = try? Mixing(graph, rule)
            else { continue }
            all.append(try GraphFigures(graph.name, mixing, over: cost, megabytes: megabytes, hasMatrices: false))
        }
        line.clear()
        output.show(GraphFigures.comparison(all, isDetailed: output.isDetailed))
        try output.writeJSON(["rows": all], environment)
    }
}

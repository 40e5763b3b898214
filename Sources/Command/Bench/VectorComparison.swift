// Compares codecs on vectors of one or more sizes, for `relaxed bench codecs`. The main thread uses this code.

import Benchmarks
import CommandOptions
import Compression
import Platform
import Reporting
import Training

/// Measures each codec at all sizes, and prints each row as soon as it is measured.
struct VectorComparison {
    private let plan: CodecPlan
    private let input: CodecInput
    /// The sizes of the vectors in bytes, increasing.
    private let sizes: [Int]

    private var largest: Int { sizes[sizes.count - 1] }

    init(_ plan: CodecPlan, input: CodecInput) throws(InputError) {
        let given = plan.given
        let recorded = input.recordedCount.flatMap { plan.hasSizes ? nil : "\(4 * $0)" }
        // By default, measure only one size. That is enough to choose a codec, and takes a tenth of the time.
        let isSweep = plan.hasSizes || given.details != nil || given.json != nil || given.csv != nil
        let usual = isSweep ? ("1K", "64M") : ("4M", "4M")
        let sizes = try given.sizes(unit: 4, smallest: recorded ?? usual.0, largest: recorded ?? usual.1)
        let largest = sizes.last ?? 0
        guard largest / 4 <= UInt32.max else {
            throw InputError(
                at: "\(Options.sweep.e)", found: "vectors of \(largest) bytes",
                expected: "less than 16G, because codecs count floats with 32 bits")
        }
        try given.requireMemory(plan.memory(for: largest / 4), at: largest)
        guard largest > 0 else {
            throw InputError(
                at: "\(Options.sweep.e)", found: "vectors of up to \(given.e ?? "0") bytes",
                expected: "at least 4 (one float)")
        }
        self.plan = plan
        self.input = input
        self.sizes = sizes.filter { $0 > 0 }
        try plan.check(self.sizes.map { [$0 / 4] })
    }

    func run() throws {
        let output = try OutputPlan(plan.given, inputs: [plan.given.input])
        let placement = try output.placement(workers: plan.workers)
        let running = output.running()
        let fields =
            output.isDetailed
            // The table needs the longest name in advance.
            ? CodecRow.speed(try plan.configurations.map { try $0.makeCodec(count: sizes[0] / 4).name })
            : CodecRow.outline(plan.configurations.map(\.description))
        var table = RowTable(fields, width: output.isDetailed ? Terminal.width : nil)
        var heading = self.heading(placement, isDetailed: output.isDetailed) + table.header
        let rows = try measure(on: WorkerTeam(placement: placement)) { row in
            guard output.isDetailed || row.bytes == largest else { return }
            running?.show(heading + table.line(row))
            heading = ""
        }
        if output.isDetailed { running?.show(table.rest + "\n" + TextTable(rows, CodecRow.errors).rendered()) }
        let totals = rows.filter { $0.bytes == largest }.map { CodecTotal([$0]) }
        let choices = CodecChoices(totals, largestError: plan.given.maxError)
        // Give no advice after an interruption, because some codecs were not measured.
        let advice = plan.stop.isRequested ? "" : choices.text(of: "a vector of \(Quantity.bytes(largest))")
        running?.show(CodecTotal.copyLine(totals) + advice)
        try output.finish(
            rows,
            [
                "input": input.name, "placement": placement, "workers": plan.workers, "choices": choices.all,
                "smallestCodec": choices.smallest?.configuration.description,
            ],
            console.environment(seed: plan.seed), running, stop: plan.stop)
    }

    private func heading(_ placement: Placement, isDetailed: Bool) -> String {
        guard isDetailed else {
            return """
                vectors of \(Quantity.bytes(largest)), input \(input.name.printable). encode, decode: GB/s of floats\
                \(plan.workers > 1 ? " per worker" : ""); error: |Q(y) - y|^2 / |y|^2
                """.wrapped() + "\n"
        }
        let place = placement.workers[0].cpu.map { "on CPU \($0)" } ?? "not pinned"
        let workers = plan.workers > 1 ? "\(plan.workers) workers at once, rates per worker" : "one worker \(place)"
        return "# input \(input.name.printable), seed \(plan.seed), \(workers)\n"
    }

    private func measure(on team: WorkerTeam, _ show: (CodecRow) -> Void) throws -> [CodecRow] {
        let bench = try CodecBench(count: largest / 4, team: team)
        bench.load(input, seed: plan.seed)
        var line = ProgressLine(isQuiet: plan.given.quiet != nil)
        var rows: [CodecRow] = []
        for configuration in plan.configurations {
            for bytes in sizes where !plan.stop.isRequested || rows.count < sizes.count {
                line.update(
                    ProgressLine.State(
                        label: "\(configuration) \(Quantity.bytes(bytes))",
                        fraction: Double(rows.count) / Double(plan.configurations.count * sizes.count)))
                let fault = try configuration.refusal(at: input.name) {
                    let outcome = try plan.measure(
                        configuration, shape: [bytes / 4], usual: CodecEffort(vectorOf: bytes / 4),
                        share: 1 / Double(sizes.count), on: bench)
                    rows.append(CodecRow(outcome: outcome, tensor: nil))
                }
                if let fault { throw fault }
                line.clear()
                show(rows[rows.count - 1])
            }
        }
        return rows
    }
}

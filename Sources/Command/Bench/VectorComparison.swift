// Compares codecs on vectors of one or more sizes, for `relaxed bench codecs`. The main thread uses this code.

import Benchmarks
import CommandOptions
import Compression
import Platform
import Reporting
import Training

/// Measures each codec at all sizes.
struct VectorComparison {
    private let plan: CodecPlan
    private let input: CodecInput
    /// The sizes of the vectors in bytes, increasing.
    private let sizes: [Int]
    private let leavesOutSizes: Bool

    private var largest: Int { sizes[sizes.count - 1] }

    init(_ plan: CodecPlan, input: CodecInput) throws(InputError) {
        let given = plan.given
        let recorded = input.recordedCount.flatMap { plan.hasSizes ? nil : "\(4 * $0)" }
        // By default, measure only one size. That is enough to choose a codec, and takes a tenth of the time.
        let isSweep = plan.hasSizes || given.details != nil || given.json != nil || given.csv != nil
        let usual = isSweep ? ("1K", "64M") : ("4M", "4M")
        let asked = try given.sizes(unit: 4, smallest: recorded ?? usual.0, largest: recorded ?? usual.1)
        // If time is short, a smaller size takes the place of the single default.
        let isSingle = !isSweep && recorded == nil
        let candidates = isSingle ? [256, 64, 16, 4].map { asked[0] / $0 } + asked : asked
        let fitting = given.sizesInTime(candidates, contestants: plan.configurations.count)
        let sizes = isSingle ? Array(fitting.suffix(1)) : fitting
        leavesOutSizes = sizes.last != asked.last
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
        if leavesOutSizes { output.note(GivenOptions.note(onEndOf: sizes)) }
        var harness = try plan.given.harness()
        let rows = try harness.showingProgress(isQuiet: output.isQuiet) {
            try measure(on: WorkerTeam(placement: placement), &$0)
        }
        let running = output.running()
        let ofLargest = rows.filter { $0.bytes == rows.map(\.bytes).max() }
        let totals = ofLargest.map { CodecTotal([$0]) }
        let choices = totals.isEmpty ? nil : CodecChoices(totals, largestError: plan.given.maxError)
        // Give no answer and no advice after an interruption, because some codecs were not measured.
        let isWhole = !harness.stop.isRequested
        let shown = output.isDetailed ? rows : ofLargest
        let answer = isWhole ? contest(shown.map(\.outcome)).lines : []
        running?.show(lines: answer)
        if let bytes = ofLargest.first?.bytes {
            running?.show(
                heading(placement, bytes: bytes, isDetailed: output.isDetailed)
                    + tables(shown, isDetailed: output.isDetailed))
            running?.show(CodecTotal.copyLine(totals))
        }
        if isWhole, let choices { running?.show(choices.text(of: "a vector of \(Quantity.bytes(largest))")) }
        try output.finish(
            contest(rows.map(\.outcome)).judging(rows),
            [
                "input": input.name, "placement": placement, "workers": plan.workers, "choices": choices?.all ?? [],
                "smallestCodec": choices?.smallest?.configuration.description,
            ],
            console.environment(seed: plan.seed), running, answer: answer, warnings: inputWarnings, harness)
    }

    private func contest(_ outcomes: [CodecSweep.Outcome]) -> Contest {
        Contest(ofCodecs: outcomes.map { [$0] }, limit: plan.errorLimit)
    }

    /// Says how vectors of other sizes were made from the input file.
    private var inputWarnings: [String] {
        guard let bytes = input.recordedCount.map({ 4 * $0 }) else { return [] }
        let parts = [
            sizes[0] < bytes ? "shorter vectors are its beginning" : nil,
            largest > bytes ? "longer vectors are shifted copies of it" : nil,
        ].compactMap(\.self)
        if parts.isEmpty { return [] }
        return [
            "\(input.name) has \(Quantity.bytes(bytes)): \(parts.listed("and")), so their errors are not the file's"
        ]
    }

    private func tables(_ rows: [CodecRow], isDetailed: Bool) -> String {
        guard isDetailed else { return TextTable(rows, CodecRow.outline).rendered(width: nil) }
        return TextTable(rows, CodecRow.speedFields).rendered() + "\n" + TextTable(rows, CodecRow.errors).rendered()
    }

    private func heading(_ placement: Placement, bytes: Int, isDetailed: Bool) -> String {
        guard isDetailed else {
            return """
                vectors of \(Quantity.bytes(bytes)), input \(input.name.printable). encode, decode: GB/s of floats\
                \(plan.workers > 1 ? " per worker" : ""); error: |Q(y) - y|^2 / |y|^2
                """.wrapped() + "\n"
        }
        let place = placement.workers[0].cpu.map { "on CPU \($0)" } ?? "not pinned"
        let workers = plan.workers > 1 ? "\(plan.workers) workers at once, rates per worker" : "one worker \(place)"
        return "# input \(input.name.printable), seed \(plan.seed), \(workers)\n"
    }

    private func measure(on team: WorkerTeam, _ harness: inout BenchHarness) throws -> [CodecRow] {
        let bench = try CodecBench(count: largest / 4, team: team)
        // Rivals of one size are timed one after the other, but the rows are ordered by codec.
        let sweeps = sizes.flatMap { bytes in
            plan.configurations.map {
                plan.sweep(
                    $0, shape: [bytes / 4], usual: CodecEffort(vectorOf: bytes / 4), share: 1 / Double(sizes.count))
            }
        }
        var outcomes = try bench.run(sweeps, of: input, in: &harness) { configuration, body in
            if let fault = try configuration.refusal(at: input.name, body) { throw fault }
        }
        // Without --details, the answer is only about the largest size.
        func undecided() -> [Int] {
            contest(outcomes.compactMap(\.self)).undecided.filter {
                plan.given.details != nil || outcomes[$0]?.count == largest / 4
            }
        }
        try harness.measureFurther(undecided) { cases, _ in
            for index in cases {
                guard var outcome = outcomes[index] else { continue }
                try bench.addRound(of: sweeps[index], to: &outcome, in: harness)
                outcomes[index] = outcome
            }
        }
        let count = plan.configurations.count
        return (0..<count).flatMap { codec in sizes.indices.compactMap { outcomes[$0 * count + codec] } }
            .map { CodecRow(outcome: $0, tensor: nil) }
    }
}

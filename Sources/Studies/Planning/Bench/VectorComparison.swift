// Compares codecs on vectors of one or more sizes. The main thread uses this code.

import Benchmarks
import Compression
import Platform
import Reporting
import Training

/// Measures each codec at all sizes.
struct VectorComparison: PlannedBenchmark {
    private(set) var notes: [String]
    private let plan: CodecPlan
    private let input: CodecInput
    /// The sizes of the vectors in bytes, increasing.
    private let sizes: [Int]
    private let placement: Placement

    var inputPaths: [String] { input.isShared ? plan.request.inputNames : [] }
    private var largest: Int { sizes[sizes.count - 1] }

    init(_ plan: CodecPlan, input: CodecInput) throws(InputError) {
        let request = plan.request
        // Numbers from the user keep their own size, unless the request has sizes.
        let inputBytes = input.recordedCount.flatMap { request.hasSizes ? nil : 4 * $0 }
        // By default, measure only one size. That is enough to choose a codec, and takes a tenth of the time.
        let isSweep = request.hasSizes || request.isExhaustive
        let usual: (smallest: Int, largest: Int) = isSweep ? (1 << 10, 64 << 20) : (4 << 20, 4 << 20)
        let asked = try request.sweptSizes(smallest: inputBytes ?? usual.smallest, largest: inputBytes ?? usual.largest)
        // If time is short, the largest fraction of the single default size that fits takes its place.
        let isSingleDefault = !isSweep && inputBytes == nil
        let candidates = isSingleDefault ? [256, 64, 16, 4].map { asked[0] / $0 } + asked : asked
        let fitting = request.sizesInTime(candidates, contestants: plan.configurations.count)
        let sizes = isSingleDefault ? Array(fitting.suffix(1)) : fitting
        let largest = sizes.last ?? 0
        guard largest / 4 <= UInt32.max else {
            throw InputError(
                at: "-e", found: "vectors of \(largest) bytes",
                expected: "less than 16G, because codecs count floats with 32 bits")
        }
        try request.requireMemory(plan.memory.bytes(forFloats: largest / 4), at: largest)
        guard largest > 0 else {
            throw InputError(
                at: "-e", found: "vectors of up to \(request.largestBytes ?? 0) bytes",
                expected: "at least 4 (one float)")
        }
        self.plan = plan
        self.input = input
        self.sizes = sizes.filter { $0 > 0 }
        try plan.memory.checkMessages(ofShapes: self.sizes.map { [$0 / 4] }, freeBytes: request.freeBytes)
        let placed = try request.place(workers: plan.workers)
        placement = placed.placements[0]
        notes = placed.notes + request.notesOnTime(bytes: largest, contestants: plan.configurations.count)
        if sizes.last != asked.last { notes.append(BenchmarkRequest.note(onEndOf: sizes)) }
    }

    func measure(in harness: inout BenchHarness) throws -> (rows: [any BenchRow], result: BenchmarkResult) {
        let isDetailed = plan.request.isDetailed
        let rows = try rows(on: WorkerTeam(placement: placement), &harness)
        let ofLargest = rows.filter { $0.bytes == rows.map(\.bytes).max() }
        let totals = ofLargest.map { CodecTotal([$0]) }
        let findings = CodecFindings(totals, largestError: plan.request.maxError)
        var result = BenchmarkResult()
        result.answer = findings.answer
        if let bytes = ofLargest.first?.bytes {
            let table = isDetailed ? details(rows) : TextTable(totals, CodecTotal.fields).rendered(width: nil)
            if plan.request.codecs.isEmpty { result.extras = findings.extras(in: table) }
            result.tables =
                heading(bytes: bytes, isDetailed: isDetailed) + table + CodecTotal.copyLine(totals)
                + CodecFindings.nextStep
            if isDetailed && harness.isComplete {
                result.tables += BenchmarkResult.text(of: contest(rows.map(\.outcome)).lines)
            }
        }
        result.warnings = inputWarnings
        result.body = findings.json.merging(["input": input.name, "placement": placement, "workers": plan.workers])
        result.seed = plan.seed
        return (contest(rows.map(\.outcome)).judging(rows), result)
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

    private func details(_ rows: [CodecRow]) -> String {
        TextTable(rows, CodecRow.speedFields).rendered() + "\n" + TextTable(rows, CodecRow.errors).rendered()
    }

    private func heading(bytes: Int, isDetailed: Bool) -> String {
        guard isDetailed else {
            let subject = "vectors of \(Quantity.bytes(bytes)), input \(input.name.printable)"
            return "\(subject). \(CodecTotal.legend(workers: plan.workers))".wrapped() + "\n"
        }
        let place = placement.workers[0].cpu.map { "on CPU \($0)" } ?? "not pinned"
        let workers = plan.workers > 1 ? "\(plan.workers) workers at once, rates per worker" : "one worker \(place)"
        return "# input \(input.name.printable), seed \(plan.seed), \(workers)\n"
    }

    private func rows(on team: WorkerTeam, _ harness: inout BenchHarness) throws -> [CodecRow] {
        let bench = try CodecBench(count: largest / 4, team: team)
        // The codecs of one size are timed one after the other, but the rows are ordered by codec.
        let sweeps = sizes.flatMap { bytes in
            plan.configurations.map {
                plan.sweep(
                    $0, shape: [bytes / 4], usual: CodecEffort(vectorOf: bytes / 4), share: 1 / Double(sizes.count))
            }
        }
        var outcomes = try bench.run(sweeps, of: input, in: &harness) { configuration, body in
            if let fault = try configuration.refusal(at: input.name, body) { throw fault }
        }
        // The measurements that are too noisy to decide the answer get further rounds. The answer is about the largest
        // size. Only --details also names the fastest codec of each size.
        func undecided() -> [Int] {
            let all = outcomes.compactMap(\.self)
            let ofLargestSize = all.indices.suffix(plan.configurations.count)
            let totals = ofLargestSize.map { CodecTotal([CodecRow(outcome: all[$0], tensor: nil)]) }
            let findings = CodecFindings(totals, largestError: plan.request.maxError)
            let undecidedCases = ofLargestSize.filter { findings.isUndecided(all[$0].configuration) }
            return Set(undecidedCases + (plan.request.isDetailed ? contest(all).undecided : [])).sorted()
        }
        try harness.measureFurther(undecided) { cases, _ in
            for index in cases {
                guard var outcome = outcomes[index] else { continue }
                try bench.addRound(of: sweeps[index], to: &outcome, in: harness)
                outcomes[index] = outcome
            }
        }
        let codecCount = plan.configurations.count
        let byCodec = (0..<codecCount).flatMap { codec in
            sizes.indices.compactMap { size in outcomes[size * codecCount + codec] }
        }
        return byCodec.map { CodecRow(outcome: $0, tensor: nil) }
    }
}

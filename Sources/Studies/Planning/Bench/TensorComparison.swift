// Compares codecs on the tensors of a file. The main thread uses this code.

import Benchmarks
import Collectives
import Compression
import Datasets
import Platform
import Reporting
import Training

/// Measures all codecs on one tensor after the other, and adds them up.
struct TensorComparison: PlannedBenchmark {
    let notes: [String]
    let usualRounds = 1
    private let plan: CodecPlan
    private let file: Checkpoint
    private let path: String
    private let tensors: [StoredTensor]
    /// The names of the selected tensors that codecs cannot encode.
    private let skipped: [String]
    /// The number of elements of the largest tensor.
    private let largestCount: Int
    private let placement: Placement

    var inputPaths: [String] { file.paths }

    init(_ plan: CodecPlan, file: Checkpoint, path: String) throws(InputError) {
        let request = plan.request
        if file.vector == nil { try request.refuseSizes(besides: file.name) }
        self.plan = plan
        self.file = file
        self.path = path
        (tensors, skipped) = try file.floats(matching: request.tensors)
        let largest = tensors.max { $0.count < $1.count }!
        largestCount = largest.count
        var memory = MemoryEstimate()
        memory.add(plan.memory.bytes(forFloats: largest.count))
        try memory.requireFit(
            at: try file.file(of: largest).place(of: largest.name),
            "the shape \(largest.shape) for \(Quantity.plural(plan.workers, "worker"))")
        try request.requireMemory(memory.bytes, at: 4 * largest.count, for: file.name)
        let shapes = Set(tensors.map(\.shape)).sorted { $0.lexicographicallyPrecedes($1) }
        try plan.memory.checkMessages(ofShapes: shapes, freeBytes: request.freeBytes)
        let placed = try request.place(workers: plan.workers)
        placement = placed.placements[0]
        notes =
            placed.notes + BenchmarkRequest.notes(onSkipped: skipped)
            + request.notesOnTime(
                bytes: 4 * tensors.reduce(0) { $0 + $1.count }, contestants: plan.configurations.count)
    }

    func measure(in harness: inout BenchHarness) throws -> (rows: [any BenchRow], result: BenchmarkResult) {
        var result = BenchmarkResult()
        result.seed = plan.seed
        result.body = ["input": path]
        let (byCodec, unusable) = try rows(on: WorkerTeam(placement: placement), &harness)
        if byCodec[0].isEmpty { return ([], result) }
        if !unusable.isEmpty {
            result.notes.append(
                "skipped \(Quantity.plural(unusable.count, "tensor")) with numbers that are infinite, NaN or too large: "
                    + unusable.abridged)
        }
        let measured = byCodec[0].compactMap(\.tensor)
        var totals = byCodec.map(CodecTotal.init)
        try addTrainingErrors(to: &totals, of: measured, in: harness)
        let rows = measured.indices.flatMap { tensor in byCodec.map { $0[tensor] } }
        let findings = CodecFindings(totals, largestError: plan.request.maxError)
        // With an error limit, show the worst tensors instead of the speeds. There is no room for both in 80 columns.
        let showsWorst = plan.request.maxError != nil && measured.count > 1
        let fields = showsWorst ? CodecTotal.errorFields(totals) : CodecTotal.fields
        let contest = contest(byCodec)
        result.answer = findings.answer
        let table = TextTable(totals, fields).rendered(width: nil)
        if plan.request.codecs.isEmpty { result.extras = findings.extras(in: table) }
        result.tables =
            heading(totals[0], of: measured, showsWorst: showsWorst) + table + CodecTotal.copyLine(totals)
            + CodecFindings.nextStep
        if plan.request.isDetailed && harness.isComplete { result.tables += BenchmarkResult.text(of: contest.lines) }
        if plan.request.isDetailed { result.tables += "\n" + TextTable(rows, CodecRow.ofTensors).rendered() }
        result.body = result.body.merging(findings.json).merging([
            "placement": placement, "workers": plan.workers, "totals": contest.judging(totals),
            "skipped": skipped + unusable,
        ])
        return (rows, result)
    }

    /// The codecs' times for all tensors together, round by round.
    private func contest(_ byCodec: [[CodecRow]]) -> Contest {
        Contest(ofCodecs: byCodec.map { $0.map(\.outcome) }, limit: plan.errorLimit)
    }

    /// Measures each codec's error in the first step of `ec-sgd` with its default collective. The tensors, joined into
    /// one vector, are every worker's gradient. The error stays nil if that vector does not fit into memory, if the codec
    /// refuses it, or if the time limit has passed.
    private func addTrainingErrors(to totals: inout [CodecTotal], of tensors: [StoredTensor], in harness: BenchHarness)
        throws
    {
        func hasTime() -> Bool { harness.isComplete && !(harness.isOverdue && plan.request.maxSeconds != nil) }
        let count = tensors.reduce(0) { $0 + $1.count }
        func fits(_ bytes: Int) -> Bool { bytes <= (plan.request.freeBytes ?? .max) }
        guard hasTime(), fits((count + largestCount).multiplied(by: MemoryLayout<Float>.size)) else { return }
        let gradient = CodecInput.recorded(try file.joined(tensors).values, path: path)
        for index in totals.indices where hasTime() {
            harness.progress("errors in training", Double(index) / Double(totals.count))
            guard let (route, codec) = try? totals[index].configuration.usualRoute(shapes: tensors.map(\.shape))
            else { continue }
            let step = ExchangeError(
                CompressedExchange(codec, by: route, hasFeedback: true), of: gradient, count: count,
                workers: WorkerCount.usual, seed: plan.seed)
            guard fits(step.memoryBytes), let errorTotals = try? step.measure(stop: harness.stop)
            else { continue }
            // Report a tiny error as 0: even with a lossless codec, averaging causes rounding errors.
            let error = errorTotals.relativeSquaredError ?? 0
            totals[index].trainingError = error <= ErrorLimit.rounding ? 0 : error
        }
    }

    private func heading(_ total: CodecTotal, of tensors: [StoredTensor], showsWorst: Bool) -> String {
        let types = Set(tensors.map(\.type.description)).sorted().listed("and")
        let ofWorst = "bits: per value; error: |Q(y) - y|^2 / |y|^2; worst: the largest error of a tensor"
        let legend = showsWorst ? ofWorst : "ratio: to that size; " + CodecTotal.legend(workers: plan.workers)
        return
            "\(Quantity.plural(tensors.count, "tensor")), \(Quantity.bytes(total.storedBytes)) as \(types). \(legend)"
            .wrapped() + "\n"
    }

    /// Measures every codec on every tensor. If any codec refuses a tensor, that tensor is dropped for all codecs, so
    /// that the totals stay comparable. Throws if this leaves no tensor. The rows are by codec, then by tensor.
    private func rows(on team: WorkerTeam, _ harness: inout BenchHarness) throws -> (
        rows: [[CodecRow]], unusable: [String]
    ) {
        let bench = try CodecBench(count: largestCount, team: team)
        let counts = tensors.map(\.count)
        let efforts = file.vector != nil ? [CodecEffort(vectorOf: largestCount)] : CodecEffort.ofTensors(counts)
        let totalElements = Double(counts.reduce(0, +))
        func sweep(_ codec: CodecConfiguration, tensor index: Int) -> CodecSweep {
            plan.sweep(
                codec, shape: tensors[index].shape, usual: efforts[index], share: Double(counts[index]) / totalElements)
        }
        var measuredTensors: [Int] = []
        var doneElements = 0
        // Report the progress once per tensor, and silence the harness, which would report each codec.
        let progress = harness.progress
        harness.progress = { _, _ in }
        defer { harness.progress = progress }
        var rows = [[CodecRow]](repeating: [], count: plan.configurations.count)
        var faults: [(tensor: String, error: InputError)] = []
        for (index, tensor) in tensors.enumerated() where !harness.stop.isRequested {
            progress("tensor \(index + 1) of \(tensors.count)", Double(doneElements) / totalElements)
            doneElements += tensor.count
            let source = try file.file(of: tensor)
            if let fault = try bench.load(tensor, from: source) {
                faults.append((tensor.name, fault))
                continue
            }
            let sweeps = plan.configurations.map { sweep($0, tensor: index) }
            do {
                let outcomes = try bench.run(sweeps, in: &harness) { configuration, body in
                    try configuration.explainingRefusal(at: source.place(of: tensor.name), body)
                }.compactMap(\.self)
                // An outcome is missing after a stop request.
                guard outcomes.count == sweeps.count else { break }
                for (k, outcome) in outcomes.enumerated() { rows[k].append(CodecRow(outcome: outcome, tensor: tensor)) }
                measuredTensors.append(index)
            } catch let refusal as CodecConfiguration.Refusal { faults.append((tensor.name, refusal.error)) }
        }
        if faults.count == tensors.count { throw faults[0].error }
        // Add rounds for the codecs whose times are too noisy to decide the answer.
        func undecided() -> [Int] {
            let findings = CodecFindings(rows.map(CodecTotal.init), largestError: plan.request.maxError)
            let undecidedCodecs = rows.indices.filter { findings.isUndecided(plan.configurations[$0]) }
            return Set(undecidedCodecs + (plan.request.isDetailed ? contest(rows).undecided : [])).sorted()
        }
        try harness.measureFurther(undecided) { codecs, _ in
            for (position, index) in measuredTensors.enumerated() {
                _ = try bench.load(tensors[index], from: file.file(of: tensors[index]))
                for codec in codecs {
                    try bench.addRound(
                        of: sweep(plan.configurations[codec], tensor: index), to: &rows[codec][position].outcome,
                        in: harness)
                }
            }
        }
        return (rows, faults.map(\.tensor))
    }
}

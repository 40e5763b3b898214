// Compares codecs on the tensors of a file, for `relaxed bench codecs`. The main thread uses this code.

import Benchmarks
import CommandOptions
import Compression
import Datasets
import Planning
import Platform
import Reporting
import Training

/// Measures all codecs on one tensor after the other, and prints their totals.
struct TensorComparison {
    private let plan: CodecPlan
    private let file: Checkpoint
    private let path: String
    private let tensors: [StoredTensor]
    /// The names of the selected tensors that codecs cannot encode.
    private let skipped: [String]
    /// The number of elements of the largest tensor.
    private let largest: Int

    init(_ plan: CodecPlan, file: Checkpoint, path: String) throws(InputError) {
        let sweep = Options.sweep
        if let size = [sweep.b.facts, sweep.e.facts, sweep.f.facts].first(where: plan.given.has), file.vector == nil {
            throw InputError(at: "\(size)", "cannot be used with \(file.name), whose tensors have their own sizes")
        }
        self.plan = plan
        self.file = file
        self.path = path
        (tensors, skipped) = try file.floats(matching: plan.given.tensors)
        let largest = tensors.max { $0.count < $1.count }!
        self.largest = largest.count
        var memory = MemoryEstimate()
        memory.add(plan.memory(for: largest.count))
        try memory.requireFit(
            at: try file.file(of: largest).place(of: largest.name),
            "the shape \(largest.shape) for \(Quantity.plural(plan.workers, "worker"))")
        try plan.check(Set(tensors.map(\.shape)).sorted { $0.lexicographicallyPrecedes($1) })
    }

    func run() throws {
        let output = try OutputPlan(plan.given, inputs: file.paths)
        let placement = try output.placement(workers: plan.workers)
        if !skipped.isEmpty {
            output.note(
                "skipped \(Quantity.plural(skipped.count, "tensor")) without any float: "
                    + skipped.abridged)
        }
        var harness = try plan.given.harness(usual: 1)
        let (byCodec, unusable) = try measure(on: WorkerTeam(placement: placement), &harness)
        if byCodec[0].isEmpty {
            return try output.finish(
                [CodecRow](), ["input": path], console.environment(seed: plan.seed), output.running(),
                answer: [], harness)
        }
        if !unusable.isEmpty {
            output.note(
                "skipped \(Quantity.plural(unusable.count, "tensor")) with numbers that are infinite, NaN or too large: "
                    + unusable.abridged)
        }
        let measured = byCodec[0].compactMap(\.tensor)
        var totals = byCodec.map(CodecTotal.init)
        try addTrainingErrors(to: &totals, of: measured, in: harness)
        let rows = measured.indices.flatMap { tensor in byCodec.map { $0[tensor] } }
        let choices = CodecChoices(totals, largestError: plan.given.maxError)
        let running = output.running()
        // With an error limit, show the worst tensors instead of the speeds. There is no room for both in 80 columns.
        let showsWorst = plan.given.maxError != nil && measured.count > 1
        let showsRatio = totals.allSatisfy { $0.configuration.description.count <= 30 }
        let fields = showsWorst ? CodecTotal.errorFields(totals) : CodecTotal.tensorFields(showsRatio: showsRatio)
        let contest = contest(byCodec)
        let answer = harness.stop.isRequested ? [] : contest.lines
        running?.show(lines: answer)
        running?.show(
            heading(totals[0], of: measured, showsWorst: showsWorst, showsRatio: showsRatio)
                + TextTable(totals, fields).rendered(width: nil)
                + CodecTotal.copyLine(totals) + choices.text(of: measured.count == 1 ? "the tensor" : "the tensors"))
        if output.isDetailed { running?.show("\n" + TextTable(rows, CodecRow.ofTensors).rendered()) }
        try output.finish(
            rows,
            [
                "input": path, "placement": placement, "workers": plan.workers, "totals": contest.judging(totals),
                "skipped": skipped + unusable, "choices": choices.all,
                "smallestCodec": choices.smallest?.configuration.description,
            ], console.environment(seed: plan.seed), running, answer: answer, harness)
    }

    /// The codecs' times for all tensors together, round by round.
    private func contest(_ byCodec: [[CodecRow]]) -> Contest {
        Contest(ofCodecs: byCodec.map { $0.map(\.outcome) }, limit: plan.errorLimit)
    }

    /// Measures each codec's error in a training step. The error stays nil if a chunk does not fit into memory, if
    /// the codec refuses it, or if `--max-seconds` have passed.
    private func addTrainingErrors(to totals: inout [CodecTotal], of tensors: [StoredTensor], in harness: BenchHarness)
        throws
    {
        let stop = harness.stop
        let longest = TrainingError.longestPart(of: tensors, workers: WorkerCount.usual)
        guard !stop.isRequested,
            longest.multiplied(by: 4 * CodecBench.vectorsPerWorker) <= availableMemoryBytes() ?? .max
        else { return }
        let step = try TrainingError(tensors, of: file, workers: WorkerCount.usual, seed: plan.seed)
        var line = ProgressLine(isQuiet: plan.given.quiet != nil)
        for index in totals.indices where !stop.isRequested && !(harness.isOverdue && plan.given.maxSeconds != nil) {
            line.update(ProgressLine.State(label: "errors in training", fraction: Double(index) / Double(totals.count)))
            totals[index].trainingError = try? step.relativeError(of: totals[index].configuration)
        }
        line.clear()
    }

    private func heading(_ total: CodecTotal, of tensors: [StoredTensor], showsWorst: Bool, showsRatio: Bool) -> String
    {
        let types = Set(tensors.map(\.type.description)).sorted().listed("and")
        let ratioLegend = showsRatio ? "ratio: to that size; " : ""
        let speedLegend = "encode, decode: GB/s of float32\(plan.workers > 1 ? " per worker" : "")"
        let more = showsWorst ? "worst: the largest error of a tensor" : ratioLegend + speedLegend
        return """
            \(Quantity.plural(tensors.count, "tensor")), \(Quantity.bytes(total.storedBytes)) as \(types). bits: per \
            value; \(more); error: |Q(y) - y|^2 / |y|^2, tensor by tensor; train: the error in a step of training
            """.wrapped() + "\n"
    }

    /// Measures every codec on every tensor. If any codec refuses a tensor, that tensor is dropped for all codecs, so
    /// that the totals stay comparable. Throws if this leaves no tensor.
    private func measure(on team: WorkerTeam, _ harness: inout BenchHarness) throws -> (
        rows: [[CodecRow]], unusable: [String]
    ) {
        let bench = try CodecBench(count: largest, team: team)
        let counts = tensors.map(\.count)
        let efforts = file.vector != nil ? [CodecEffort(vectorOf: largest)] : CodecEffort.ofTensors(counts)
        let work = Double(counts.reduce(0, +))
        func sweep(_ codec: CodecConfiguration, tensor index: Int) -> CodecSweep {
            plan.sweep(codec, shape: tensors[index].shape, usual: efforts[index], share: Double(counts[index]) / work)
        }
        var measured: [Int] = []
        var done = 0
        var line = ProgressLine(isQuiet: plan.given.quiet != nil)
        var rows = [[CodecRow]](repeating: [], count: plan.configurations.count)
        var faults: [(tensor: String, error: InputError)] = []
        for (index, tensor) in tensors.enumerated() where !harness.stop.isRequested {
            line.update(.init(label: "tensor \(index + 1) of \(tensors.count)", fraction: Double(done) / work))
            done += tensor.count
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
                guard outcomes.count == sweeps.count else { break }
                for (k, outcome) in outcomes.enumerated() { rows[k].append(CodecRow(outcome: outcome, tensor: tensor)) }
                measured.append(index)
            } catch let refusal as CodecConfiguration.Refusal { faults.append((tensor.name, refusal.error)) }
        }
        line.clear()
        if faults.count == tensors.count { throw faults[0].error }
        func undecided() -> [Int] { contest(rows).undecided }
        try harness.measureFurther(undecided) { codecs, _ in
            for (place, index) in measured.enumerated() {
                _ = try bench.load(tensors[index], from: file.file(of: tensors[index]))
                for codec in codecs {
                    try bench.addRound(
                        of: sweep(plan.configurations[codec], tensor: index), to: &rows[codec][place].outcome,
                        in: harness)
                }
            }
        }
        return (rows, faults.map(\.tensor))
    }
}

extension Checkpoint {
    /// The tensors that match `--tensors`, and the names of matching entries that are not tensors.
    func selection(matching pattern: String?) throws(InputError) -> (tensors: [StoredTensor], others: [String]) {
        guard let pattern else { return (tensors, otherMembers) }
        let names = try TensorPattern(pattern).select(from: tensors.map(\.name) + otherMembers, of: name)
        return (tensors.filter { names.contains($0.name) }, otherMembers.filter(names.contains))
    }

    /// Splits the entries that match `--tensors` into the tensors that codecs can encode, and the names of the rest.
    /// Throws if no tensor can be encoded.
    func floats(matching pattern: String?) throws(InputError) -> (tensors: [StoredTensor], skipped: [String]) {
        let (selected, others) = try selection(matching: pattern)
        let floats = selected.filter(\.isEncodable)
        let rest = selected.filter { !$0.isEncodable }
        guard !floats.isEmpty else {
            let found = rest.map { "\($0.name) (\($0.count == 0 ? "empty" : "\($0.type)"))" } + others
            throw InputError(
                at: name, found: found.isEmpty ? "no tensors" : "only " + found.abridged,
                expected: "a tensor of float8, float16, bfloat16, float32 or float64 that is not empty")
        }
        return (floats, rest.map(\.name) + others)
    }
}

extension StoredTensor {
    var isEncodable: Bool { type.isFloat && count > 0 }
}

extension [String] {
    /// The first few elements, and the number of the others.
    var abridged: String { prefix(3).joined(separator: ", ") + (count > 3 ? " and \(count - 3) more" : "") }
}

// `relaxed bench codecs` measures the speed, the compression ratio and the error of each codec. The main thread runs
// it, and one worker thread measures.

import ArgumentParser
import Benchmarks
import CommandOptions
import Compression
import Platform
import Reporting

struct BenchCodecsCommand: VerbCommand {
    static let verb = Verb.benchCodecs
    static let configuration = described(
        "Time each codec next to memcpy, and measure its errors.",
        more: """
            Default sizes: that of an --input file; otherwise 4 MiB, or 1 KiB to 64 MiB with --details, --json or \
            --csv. Rates are bytes of the uncompressed vector per second, at the median time of one worker. Below the \
            break-even bandwidth, encoding, sending and decoding take less time than sending the vector uncompressed. \
            alpha is |Q(y) - y|^2 / |y|^2, bias^2 is |E Q(y) - y|^2 / |y|^2, and s.e. is the standard error.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    private var seed: UInt64 { given.seed ?? 1 }

    func run() throws {
        let configurations =
            try given.codec.map { text throws(InputError) in
                try text.split(separator: ";", omittingEmptySubsequences: false).map { text throws(InputError) in
                    try CodecConfiguration(parsing: String(text))
                }
            } ?? CodecConfiguration.examples
        if let draws = given.draws, !draws.isMultiple(of: 2) {
            throw InputError(at: "\(Options.sweep.draws)", found: "\(draws)", expected: "an even number")
        }
        let input = try CodecInput(parsing: given.input ?? "heavy-tailed")
        let sizes = try sizes(input)
        _ = try given.placementPolicy()
        try check(configurations, sizes)
        let output = try OutputPlan(given, inputs: [given.input])
        let placement = try output.placement(workers: 1)

        let running = output.running()
        let fields =
            output.isDetailed
            // The table needs the longest name in advance.
            ? CodecSweep.Outcome.speed(try configurations.map { try $0.makeCodec(count: sizes[0]).name })
            : CodecSweep.Outcome.outline(configurations.map(\.description))
        var table = RowTable(fields, width: output.isDetailed ? Terminal.width : nil)
        let (place, largest) = (placement.workers[0].cpu.map { "on CPU \($0)" } ?? "not pinned", sizes[sizes.count - 1])
        var heading =
            output.isDetailed
            ? "# input \(input.name.printable), seed \(seed), one worker \(place)\n"
            : """
            vectors of \(Quantity.bytes(largest)), input \(input.name.printable). encode, decode: GB/s of floats; \
            error: |Q(y) - y|^2 / |y|^2
            """.wrapped() + "\n"
        heading += table.header
        let rows = try measure(configurations, sizes, input: input, team: WorkerTeam(placement: placement)) {
            row in
            guard output.isDetailed || row.bytes == largest else { return }
            running?.show(heading + table.line(row))
            heading = ""
        }
        running?.show(
            output.isDetailed
                ? table.rest + "\n" + TextTable(rows, CodecSweep.Outcome.errors).rendered()
                : CodecSweep.Outcome.choice(rows.filter { $0.bytes == largest }))
        try output.finish(
            rows, ["input": input.name, "placement": placement], console.environment(seed: seed), running)
    }

    private func sizes(_ input: CodecInput) throws(InputError) -> [Int] {
        let hasSizes = given.b != nil || given.e != nil
        let recorded = input.recordedCount.flatMap { hasSizes ? nil : "\(4 * $0)" }
        // One size is enough to choose a codec, and takes a tenth of the time.
        let isSweep = hasSizes || given.details != nil || given.json != nil || given.csv != nil
        let usual = isSweep ? ("1K", "64M") : ("4M", "4M")
        let sizes = try given.sizes(unit: 4, smallest: recorded ?? usual.0, largest: recorded ?? usual.1)
        let largest = sizes.last ?? 0
        guard largest / 4 <= UInt32.max else {
            throw InputError(
                at: "\(Options.sweep.e)", found: "vectors of \(largest) bytes",
                expected: "less than 16G, because codecs count floats with 32 bits")
        }
        // A codec needs memory for about six vectors: the input, two results, a message, and its own buffers.
        try given.requireMemory(6 * largest, at: largest)
        let floats = sizes.filter { $0 > 0 }
        guard !floats.isEmpty else {
            throw InputError(
                at: "\(Options.sweep.e)", found: "vectors of up to \(given.e ?? "0") bytes",
                expected: "at least 4 (one float)")
        }
        return floats
    }

    /// Throws if a codec cannot encode one of the sizes, or if its longest message takes more than a third of the free
    /// memory. The rest is for the codec's buffers.
    private func check(_ configurations: [CodecConfiguration], _ sizes: [Int]) throws(InputError) {
        for configuration in configurations {
            for bytes in sizes {
                let message = try configuration.makeCodec(count: bytes / 4).maximumEncodedBytes
                guard let available = availableMemoryBytes(), message > available / 3 else { continue }
                throw InputError(
                    at: "\(Options.exchange.codec)",
                    found: "\(configuration) with messages of up to \(Quantity.bytes(message))",
                    expected: "at most \(Quantity.bytes(available / 3)), a third of the free memory")
            }
        }
    }

    private func measure(
        _ configurations: [CodecConfiguration], _ sizes: [Int], input: CodecInput, team: WorkerTeam,
        _ show: (CodecSweep.Outcome) -> Void
    ) throws -> [CodecSweep.Outcome] {
        let seed = seed
        let arena = try onWorker(of: team) {
            try CodecArena(count: (sizes.last ?? 0) / 4, input: input, seed: seed)
        }
        var line = ProgressLine(isQuiet: given.quiet != nil)
        var rows: [CodecSweep.Outcome] = []
        for (k, configuration) in configurations.enumerated() {
            for (j, bytes) in sizes.enumerated() {
                line.update(
                    ProgressLine.State(
                        label: "\(configuration) \(Quantity.bytes(bytes))",
                        fraction: Double(k * sizes.count + j) / Double(configurations.count * sizes.count)))
                let draws = given.draws ?? min(max((1 << 26) / bytes, 8), 1_024) * 2
                let sweep = CodecSweep(
                    configuration: configuration, count: bytes / 4, seed: seed, rounds: given.n, warmups: given.warmUps,
                    draws: draws, isChecked: given.checksResults)
                do {
                    rows.append(try onWorker(of: team) { try sweep.run(on: arena) })
                } catch CodecError.notFinite(let index, let value) {
                    throw InputError(
                        at: "\(input.name), element \(index)", found: "\(value) in \(configuration)",
                        expected: "a number that stays finite when the codec scales it")
                } catch CodecError.tooLarge {
                    throw InputError(
                        at: input.name, found: "elements whose sums overflow in \(configuration)",
                        expected: "sums that fit into a float")
                }
                line.clear()
                show(rows[rows.count - 1])
            }
        }
        line.clear()
        return rows
    }

    private func onWorker<Result: Sendable>(of team: WorkerTeam, _ body: @Sendable () throws -> Result) throws -> Result
    {
        let result = Locked<Swift.Result<Result, any Error>?>(nil)
        team.run { _ in
            let found = Swift.Result { try body() }
            result.withLock { $0 = found }
        }
        return try result.withLock { try $0!.get() }
    }
}

extension CodecConfiguration {
    /// Every codec with typical settings.
    static var examples: [CodecConfiguration] {
        get throws(InputError) {
            try CodecKind.builtIn.flatMap(\.facts.examples).map { text throws(InputError) in
                try CodecConfiguration(parsing: text)
            }
        }
    }
}

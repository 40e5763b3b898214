// `bench-instruments` holds the times of `relaxed bench` against plain loops over the same calls of the library. The
// main thread starts the workers.

import ArgumentParser
import BenchSupport
import Measurement
import Platform
import Reporting

@main struct InstrumentsBench: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "bench-instruments",
        abstract: "Check that each timed column of relaxed bench agrees with a plain loop that does only that work.",
        discussion: """
            A round runs the benchmark, the plain loops, and the benchmark with its contestants reversed. Each ratio \
            is the benchmark's time over the loop's, as the median of the rounds. The exit code is 1 if a ratio is \
            beyond the tolerance. Use a release build and an idle machine.
            """)

    enum Subject: String, CaseIterable, ExpressibleByArgument { case codecs, collectives, mailboxes }

    @Option(help: "Number of measured rounds. A size with a difference gets up to three times as many.") var rounds = 7
    @Option(parsing: .upToNextOption, help: "The benchmarks to check.") var only = Subject.allCases
    @Option(parsing: .upToNextOption, help: "Sizes in bytes. Default: one within each cache, and one beyond it.")
    var sizes: [Int] = []
    @Option(help: "Largest accepted difference, as a fraction of the loop's time.") var tolerance = 0.15

    func run() throws {
        try requirePositive(["--rounds": rounds])
        if let odd = sizes.first(where: { $0 < 4 || !$0.isMultiple(of: 4) }) {
            throw InputError(at: "--sizes", found: "\(odd)", expected: "positive multiples of 4")
        }
        guard tolerance > 0 else { throw InputError(at: "--tolerance", found: "\(tolerance)", expected: "more than 0") }
        let machine = try Topology.ofThisMachine()
        var agreements: [Agreement] = []
        for subject in only {
            let instrument: any Instrument =
                switch subject {
                case .codecs: try CodecLoops(on: machine)
                case .collectives: try CollectiveLoops(on: machine)
                case .mailboxes: try MailboxLoops(on: machine)
                }
            let found = try (sizes.isEmpty ? Self.sizes(around: machine.caches, for: instrument) : sizes).flatMap {
                try compare(instrument, bytes: $0)
            }
            print("bench \(subject)\n" + table(of: found))
            agreements += found
        }
        let failures = agreements.count { !$0.holds(within: tolerance) }
        let limit = "\(Quantity.plain(100 * tolerance))%"
        print("\(agreements.count - failures) of \(agreements.count) times agree with their loops within \(limit)")
        if failures > 0 { throw ExitCode(1) }
    }

    /// A size within each cache, and one beyond it. An operation uses several vectors.
    private static func sizes(around caches: [Topology.Cache], for instrument: any Instrument) -> [Int] {
        let known = caches.filter { $0.type != "Instruction" && $0.bytes > 0 }.map(\.bytes)
        let all = known.isEmpty ? [32 << 10, 1 << 20, 32 << 20] : known
        let sizes = all.flatMap { [$0 / 32 * 4, $0 == all.max() ? instrument.size(beyondLastCache: $0) : 2 * $0] }
        return Set(sizes).sorted()
    }

    /// Runs the rounds at one size. Some times depend on where a mailbox lies in memory, so a difference gets three
    /// times as many rounds before it counts.
    private func compare(_ instrument: any Instrument, bytes: Int) throws -> [Agreement] {
        var kept: [Agreement.Round] = []
        var agreements: [Agreement] = []
        for _ in 0..<8 * rounds {
            guard let round = try round(of: instrument, bytes: bytes) else { continue }
            kept.append(round)
            agreements = try round.plain.keys.sorted().map { try Agreement(of: $0, bytes: bytes, in: kept) }
            guard kept.count.isMultiple(of: rounds) else { continue }
            if kept.count == 3 * rounds || agreements.allSatisfy({ $0.holds(within: tolerance) }) { break }
        }
        if kept.isEmpty { throw WrongResult("the distance between the cores changed in every round") }
        return agreements
    }

    /// Nil if the host has moved the cores meanwhile.
    private func round(of instrument: any Instrument, bytes: Int) throws -> Agreement.Round? {
        let first = try CacheLineProbe.seconds(across: instrument.placement)
        func unmoved(_ times: Times) throws -> Times? {
            guard let first, let now = try CacheLineProbe.seconds(across: instrument.placement) else { return times }
            return max(first, now) < 2 * min(first, now) ? times : nil
        }
        guard let forward = try unmoved(instrument.reported(bytes: bytes, isReversed: false)),
            let plain = try unmoved(instrument.plain(bytes: bytes)),
            let reversed = try unmoved(instrument.reported(bytes: bytes, isReversed: true))
        else { return nil }
        return Agreement.Round(forward: forward, plain: plain, reversed: reversed)
    }

    private func table(of agreements: [Agreement]) -> String {
        let fields: [TableField<Agreement>] = [
            .text("column") { $0.name }, .number("size") { Quantity.bytes($0.bytes) },
            .number("loop") { Quantity.seconds($0.plainSeconds) },
            .number("ratio") { Quantity.fixed($0.forward, decimals: 2) },
            .number("reversed") { Quantity.fixed($0.reversed, decimals: 2) },
            .text("") { [tolerance] in $0.holds(within: tolerance) ? "" : "FAIL" },
        ]
        return TextTable(agreements, fields).rendered()
    }
}

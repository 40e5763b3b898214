// `relaxed bench mailboxes` measures the time of a message between two threads, over a sweep of sizes. The main thread
// runs the command, and two worker threads exchange the messages.

import ArgumentParser
import Benchmarks
import CommandOptions
import Messaging
import Platform
import Reporting
import Training

struct BenchMailboxesCommand: VerbCommand {
    static let verb = Verb.benchMailboxes
    static let configuration = described(
        "Time messages between two workers.",
        more: """
            communicator: messages in one direction, as in collectives. round-trip: a message there and back. window: \
            updates of a vector that the other worker reads, as in asynchronous algorithms. rate is size / time. \
            --placement distances compares cores that are near and far apart. Records and CSV files also have the library's \
            standalone mailboxes: ring, ring-round-trip, one-slot-round-trip and latest-value.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    private var capacity: Int { given.capacity ?? 1_024 }
    /// Whether to measure all mailboxes by default, and not only the ones that training runs use. Programs that read
    /// the JSON or CSV files expect a row for every mailbox.
    private var measuresAll: Bool { given.json != nil || given.csv != nil || given.capacity != nil }

    func run() throws {
        let sizes = try given.sizes(unit: 4, least: 4, largest: "1M")
        let contests =
            try given.mailbox.map { text throws(InputError) in
                try GivenOptions.list(
                    text, of: MailboxContest.allCases, at: Options.sweep.mailbox, "mailbox",
                    name: \.name)
            } ?? (measuresAll ? MailboxContest.allCases : MailboxContest.usedByRuns)
        _ = try given.placementPolicy()
        let output = try OutputPlan(given)
        let largest = sizes.max() ?? 0
        let ringBytes = min(capacity.multiplied(by: max(128, largest)), max(MailboxContest.batchBytes, largest))
        let memory = contests.map { $0.memoryBytes(bytes: largest, ringBytes: ringBytes) }
        try given.requireMemory(memory.max() ?? 0, at: largest)
        let grid = try arguments.grid()
        let placed = try grid.variants.map { try $0.given.place(workers: 2) }
        let placements = placed.map(\.placement)
        let single = grid.compared == nil ? placements[0] : nil
        output.note((grid.compared?.notes ?? []) + placed.flatMap(\.notices).distinct)

        var harness = try given.harness()
        let running = output.running()
        let cases = contests.flatMap { contest in (contest == .oneSlotRoundTrip ? [8] : sizes).map { (contest, $0) } }
        let rows = try harness.showingProgress(isQuiet: output.isQuiet) {
            try measure(cases, on: placements, single: single, &$0)
        }
        let contest = Contest(rows.map(\.contestant))
        let answer = harness.stop.isRequested ? [] : contest.lines
        running?.show(lines: answer)
        running?.show("median time of a message, round trip or update between two workers:\n")
        var writes: LatestValueWrites?
        if let single, contests.contains(.latestValue), !harness.stop.isRequested {
            writes = try LatestValueWrites(bytes: sizes[0], team: WorkerTeam(placement: single))
        }

        running?.show(
            single == nil
                ? DistanceOutline(entries: rows.compactMap(\.entry)).text + DistanceOutline.legend(placements)
                : MailboxOutline(rows).text)
        if output.isDetailed {
            var fields = MailboxRow.fields(contests)
            if single == nil { fields.insert(MailboxRow.distanceField, at: 1) }
            running?.show("\n" + RowTable(fields).rendered(rows) + (writes?.text ?? ""))
        } else {
            running?.show("\(Options.output.details) shows all sizes, percentiles and message rates\n")
        }
        try output.finish(
            contest.judging(rows),
            [
                "placement": single, "capacity": capacity, "latestValueWrites": writes,
                "cacheLineSeconds": harness.cacheLineSeconds,
            ], console.environment(seed: nil), running, answer: answer, warnings: MailboxRow.warnings(rows), harness)
    }

    /// Measures a row for each placement and case. `single` is the placement to use unless distances are compared. By
    /// default, all rounds together have 5 warm-up batches and 20 timed ones.
    private func measure(
        _ cases: [(contest: MailboxContest, bytes: Int)], on placements: [Placement], single: Placement?,
        _ harness: inout BenchHarness
    ) throws -> [MailboxRow] {
        let stop = harness.stop
        let rounds = harness.rounds
        let all = placements.flatMap { placement in cases.map { (placement: placement, contest: $0, bytes: $1) } }
        func round(of index: Int) throws -> MailboxRound {
            let one = all[index]
            return try one.contest.measure(
                bytes: one.bytes, capacity: capacity, batches: given.n ?? max(4, 20 / rounds),
                warmUps: given.w ?? max(1, given.warmUps / rounds), team: WorkerTeam(placement: one.placement),
                stop: stop)
        }
        var found = try harness.measure(
            Array(all.indices), on: placements.last, timesCacheLine: single != nil, label: { all[$0].contest.name },
            { index, _ in try round(of: index) })
        func rows() -> [MailboxRow?] {
            zip(all, found).map { one, times in
                if times.isEmpty { return nil }
                var row = MailboxRow(one.contest, bytes: one.bytes, times, isChecked: given.checksResults)
                row.compared = single == nil ? one.placement : nil
                return row
            }
        }
        func undecided() -> [Int] { Contest(rows().map { $0?.contestant }).undecided }
        try harness.measureFurther(undecided) { cases, _ in
            for index in cases { found[index].append(try round(of: index)) }
        }
        return rows().compactMap(\.self)
    }
}

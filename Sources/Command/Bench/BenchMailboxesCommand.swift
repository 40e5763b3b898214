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
        // A round trip through rings needs four buffers: two rings of two slots each. The other cases need three: the
        // sender's message, the receiver's copy and a window.
        try given.requireMemory((contests.contains(.ringRoundTrip) ? 4 : 3) * largest, at: largest)
        let grid = try arguments.grid()
        let placed = try grid.variants.map { try $0.given.place(workers: 2) }
        let placements = placed.map(\.placement)
        let single = grid.compared == nil ? placements[0] : nil
        output.note((grid.compared?.notes ?? []) + placed.flatMap(\.notices).distinct)

        var rounds = try BenchRounds(given)
        let running = output.running()
        running?.show("median time of a message, round trip or update between two workers:\n")
        let cases = contests.flatMap { contest in (contest == .oneSlotRoundTrip ? [8] : sizes).map { (contest, $0) } }
        let (rows, load) = try measure(cases, on: placements, single: single, &rounds, isQuiet: output.isQuiet)
        var writes: LatestValueWrites?
        if let single, contests.contains(.latestValue), !rounds.stop.isRequested {
            writes = try LatestValueWrites(bytes: sizes[0], team: WorkerTeam(placement: single))
        }

        running?.show(
            single == nil
                ? DistanceOutline(entries: rows.compactMap(\.entry)).text + DistanceOutline.legend(placements)
                : MailboxOutline(rows).text)
        let warnings = MailboxRow.warnings(rows, load: load)
        running?.show(warnings.map { $0.wrapped() + "\n" }.joined())
        if output.isDetailed {
            var fields = MailboxRow.fields(contests)
            if single == nil { fields.insert(MailboxRow.distanceField, at: 1) }
            running?.show("\n" + RowTable(fields).rendered(rows) + (writes?.text ?? ""))
        } else {
            running?.show("\(Options.output.details) shows all sizes, percentiles and message rates\n")
        }
        try output.finish(
            rows,
            [
                "placement": single, "capacity": capacity, "latestValueWrites": writes,
                "cacheLineSeconds": rounds.cacheLineSeconds,
            ], console.environment(seed: nil), running, warnings: warnings, stop: rounds.stop)
    }

    /// Measures a row for each placement and case. Also returns the share of the workers' time that other programs
    /// took. `single` is the placement to use unless distances are compared.
    private func measure(
        _ cases: [(contest: MailboxContest, bytes: Int)], on placements: [Placement], single: Placement?,
        _ rounds: inout BenchRounds, isQuiet: Bool
    ) throws -> (rows: [MailboxRow], load: Double) {
        // The measurements, indexed by placement, case and round.
        var found = placements.map { _ in cases.map { _ in [MailboxRound]() } }
        var loads: [Double] = []
        var line = ProgressLine(isQuiet: isQuiet)
        let (stop, planned) = (rounds.stop, rounds.count)
        try rounds.run(across: single) { round, _ in
            for (place, placement) in placements.enumerated() {
                let team = try WorkerTeam(placement: placement)
                // Measure the load of other programs directly. Such load slows all batches alike, so the spread of the
                // batch times would not reveal it. Skip this if workers share cores, because they would count each
                // other as load.
                if placement.oversubscription == 1 { loads.append(CoreLoad.ofOthers(on: team, seconds: 0.03)) }
                for (index, (contest, bytes)) in cases.enumerated() where !stop.isRequested {
                    let done = Double((round * placements.count + place) * cases.count + index)
                    let steps = Double(planned * placements.count * cases.count)
                    line.update(.init(label: contest.name, fraction: done / steps))
                    found[place][index].append(try measure(contest, bytes: bytes, team: team, rounds: planned))
                }
            }
        }
        line.clear()
        var rows: [MailboxRow] = []
        for (placement, own) in zip(placements, found) {
            for (subject, times) in zip(cases, own) where !times.isEmpty {
                var row = MailboxRow(subject.contest, bytes: subject.bytes, times, isChecked: given.checksResults)
                row.compared = single == nil ? placement : nil
                rows.append(row)
            }
        }
        return (rows, loads.reduce(0, +) / Double(max(1, loads.count)))
    }

    /// Measures one of `rounds` rounds. By default, all rounds together have 5 warm-up batches and 20 timed ones.
    private func measure(_ contest: MailboxContest, bytes: Int, team: WorkerTeam, rounds: Int) throws -> MailboxRound {
        let count = min(contest.isRoundTrip ? 3_000 : 50_000, max(4, (64 << 20) / bytes))
        // The ring takes at most 64 MiB, unless a single slot is larger.
        let capacity = min(capacity, max(1, (64 << 20) / bytes))
        let warmUps = given.w ?? max(1, given.warmUps / rounds)
        var seconds: [Double] = []
        var wrong = 0
        for batch in 0..<warmUps + (given.n ?? max(4, 20 / rounds)) {
            let (time, bad) = try contest.exchange(bytes: bytes, count: count, capacity: capacity, team: team)
            wrong += bad
            if batch >= warmUps { seconds.append(time / Double(count)) }
        }
        return MailboxRound(
            messages: count, seconds: seconds, wrong: wrong, copyBytesPerSecond: try copyRate(bytes: bytes, team: team))
    }
}

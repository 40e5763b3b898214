// Plans and measures the benchmark of mailboxes. Two worker threads exchange the messages.

import Benchmarks
import Measurement
import Platform
import Reporting
import Training

/// The mailboxes, sizes and placements to measure.
struct MailboxPlan: PlannedBenchmark {
    private(set) var notes: [String]
    private let request: BenchmarkRequest
    private let mailboxes: [MailboxContest]
    private let sizes: [Int]
    private let placements: [Placement]

    /// The placement, unless several are compared.
    private var onlyPlacement: Placement? { request.comparesPlacements ? nil : placements[0] }

    init(_ request: BenchmarkRequest) throws(InputError) {
        self.request = request
        let asked = try request.sweptSizes(least: 4, largest: 1 << 20)
        mailboxes = try Self.mailboxes(of: request)
        let contestants = mailboxes.count * max(1, request.placements.count)
        sizes = request.sizesInTime(asked, contestants: contestants)
        let largest = sizes.max() ?? 0
        let memory = mailboxes.map { $0.memoryBytes(bytes: largest) }
        try request.requireMemory(memory.max() ?? 0, at: largest)
        (placements, notes) = try request.place(workers: 2)
        if sizes.count < asked.count { notes.append(BenchmarkRequest.note(onEndOf: sizes)) }
        // A batch has many messages, whatever their size. So estimate its time as that of at least 1 MiB.
        notes += request.notesOnTime(bytes: max(largest, 1 << 20), contestants: contestants)
    }

    private static func mailboxes(of request: BenchmarkRequest) throws(InputError) -> [MailboxContest] {
        if request.mailboxes.isEmpty { return MailboxContest.allCases }
        if let twice = request.mailboxes.grouped(by: \.self).first(where: { $0.count > 1 }) {
            throw InputError(at: "--mailbox", found: "\(twice[0]) twice", expected: "each mailbox once")
        }
        return try request.mailboxes.map { name throws(InputError) in
            if let mailbox = MailboxContest(rawValue: name) { return mailbox }
            throw InputError(at: "--mailbox", unknown: name, expected: MailboxContest.allCases.map(\.name))
        }
    }

    func measure(in harness: inout BenchHarness) throws -> (rows: [any BenchRow], result: BenchmarkResult) {
        let rows = try rows(in: &harness)
        var result = BenchmarkResult()
        result.tables = "median time of a message, round trip or update between two workers:\n"
        if let onlyPlacement {
            result.tables += MailboxOutline(rows).text + onlyPlacement.distanceLine(in: harness)
        } else {
            result.tables +=
                DistanceOutline(entries: rows.compactMap(\.entry)).text + DistanceOutline.legend(placements)
        }
        if request.isDetailed {
            var fields = MailboxRow.fields(mailboxes)
            if onlyPlacement == nil { fields.insert(MailboxRow.distanceField, at: 1) }
            result.tables += "\n" + RowTable(fields).rendered(rows)
        } else {
            result.tables += "--details shows all sizes, percentiles and message rates\n"
        }
        result.body = ["placement": onlyPlacement]
        result.addDistances(of: harness.distanceLogs, rows: rows)
        return (rows, result)
    }

    /// Measures a row for each placement, mailbox and size. By default, all rounds together have 5 warm-up batches and
    /// 20 timed ones.
    private func rows(in harness: inout BenchHarness) throws -> [MailboxRow] {
        let stop = harness.stop
        let machine = harness.machine
        let rounds = harness.rounds
        let cases = try placements.flatMap { placement in
            let log = try harness.distanceLog(of: placement)
            return mailboxes.flatMap { mailbox in
                sizes.map { (placement: placement, log: log, mailbox: mailbox, bytes: $0) }
            }
        }
        // All rounds of all cases share half of the time limit.
        let secondsEach = (request.maxSeconds ?? .infinity) / Double(2 * rounds * cases.count)
        func measureRound(_ round: Int, ofCase index: Int) throws -> MailboxRound {
            let benchCase = cases[index]
            // `span` has the times of a cache line between the two cores, before and after the round.
            var (times, span) = try benchCase.log.timing {
                try benchCase.mailbox.measure(
                    bytes: benchCase.bytes, batches: request.iterations ?? max(4, 20 / rounds),
                    warmUps: request.warmUps ?? max(1, 5 / rounds), team: WorkerTeam(placement: benchCase.placement),
                    stop: stop, deadline: monotonicNanoseconds(in: secondsEach))
            }
            times.span = span
            // A test can replace the measured times here.
            times.seconds = machine.seconds(
                times.seconds, of: benchCase.mailbox.name, bytes: benchCase.bytes, round: round)
            return times
        }
        let roundsByCase = try harness.measure(
            Array(cases.indices), on: placements.last, label: { cases[$0].mailbox.name },
            { index, round in try measureRound(round, ofCase: index) })
        return zip(cases, roundsByCase).compactMap { benchCase, times in
            if times.isEmpty { return nil }
            var row = MailboxRow(
                benchCase.mailbox, bytes: benchCase.bytes, times, in: benchCase.log, isChecked: request.checksResults)
            row.compared = onlyPlacement == nil ? benchCase.placement : nil
            return row
        }
    }
}

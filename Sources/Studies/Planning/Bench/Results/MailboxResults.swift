// Formats the results of `relaxed bench mailboxes` as a table and as JSON. The main thread uses this code.

import Benchmarks
import Measurement
import Platform
import Reporting

/// The results for one way to pass messages, at one size and placement.
struct MailboxRow: PlacedBenchRow {
    let mailbox: MailboxContest
    let bytes: Int
    /// The number of messages or round trips in a batch.
    let messages: Int
    /// The time of a message or a round trip, averaged over a batch; one sample per batch.
    let seconds: Samples
    /// The median of each round that ran at the usual distance between the two cores.
    let roundSeconds: [Double]
    private let hasSeveralRounds: Bool
    let otherDistanceSeconds: Double?
    let isComparable: Bool
    let wrong: Int?
    let copyBytesPerSecond: Double
    var compared: Placement?

    /// Combines the rounds. If `log` shows that the distance between the cores has changed, only some of them count.
    init(_ mailbox: MailboxContest, bytes: Int, _ all: [MailboxRound], in log: DistanceLog? = nil, isChecked: Bool) {
        let sorted = log.sorted(all, by: \.span)
        let rounds = sorted.kept
        self.mailbox = mailbox
        self.bytes = bytes
        messages = rounds[0].messages
        seconds = Samples(rounds.flatMap(\.seconds))
        roundSeconds = rounds.map { Samples($0.seconds).p50Seconds }
        hasSeveralRounds = all.count > 1
        otherDistanceSeconds = sorted.other.isEmpty ? nil : Samples(sorted.other.flatMap(\.seconds)).p50Seconds
        isComparable = sorted.isComparable
        wrong = isChecked ? all.reduce(0) { $0 + $1.wrong } : nil
        copyBytesPerSecond = rounds.map(\.copyBytesPerSecond).sorted()[rounds.count / 2]
    }

    private var messagesPerSecond: Double { 1 / seconds.meanSeconds }
    private var bytesPerSecond: Double { Double(bytes) / seconds.meanSeconds }

    var json: JSONObject {
        distanceKeys.merging([
            "mailbox": mailbox.name, "bytes": bytes, "messages": messages, "seconds": seconds, "wrong": wrong,
            "copyBytesPerSecond": copyBytesPerSecond, "messagesPerSecond": messagesPerSecond,
            "bytesPerSecond": bytesPerSecond, "roundSeconds": hasSeveralRounds ? roundSeconds : nil,
        ])
    }

    /// This row as an entry of the table of distances; nil unless distances are compared.
    var entry: DistanceOutline.Entry? {
        distance.map { .init(name: mailbox.name, bytes: bytes, distance: $0, seconds: seconds.p50Seconds) }
    }

    var summary: BenchmarkResult.Row {
        .init(name: mailbox.name, bytes: bytes, workers: 2, seconds: seconds.p50Seconds, wrong: wrong)
    }

    /// The table of `--details`.
    static func fields(_ contests: [MailboxContest]) -> [TableField<Self>] {
        [
            .text("mailbox", width: contests.map(\.name.count).max() ?? 0) { $0.mailbox.name },
            .number("size", unit: "B") { "\($0.bytes)" }, .number("count", width: 6) { "\($0.messages)" },
            .number("time", unit: "us") { Samples.microseconds($0.seconds.meanSeconds) },
            .number("messages/s") { Quantity.count($0.messagesPerSecond) },
            .number("rate", unit: "GB/s") { Quantity.number($0.bytesPerSecond / 1e9, digits: 3) }, wrongField,
            .number("min", width: 7) { Samples.microseconds($0.seconds.minimumSeconds) },
            .number("p50", width: 7) { Samples.microseconds($0.seconds.p50Seconds) },
            .number("p99", width: 7) { Samples.microseconds($0.seconds.supportedP99Seconds) },
            .number("memcpy", unit: "GB/s") { Quantity.number($0.copyBytesPerSecond / 1e9, digits: 3) },
        ]
    }
}

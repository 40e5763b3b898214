import Compression
import Measurement
import Reporting
import Testing

@testable import Benchmarks
@testable import Planning

extension Samples {
    /// Times whose minimum, median, mean and p99 are 1, 2, 4 and 9 times `microseconds`.
    init(known microseconds: Double) {
        self.init(repeatElement([1.0, 2, 9], count: 40).joined().map { $0 * microseconds * 1e-6 })
    }
}

/// Each column and key of `bench codecs` and `bench mailboxes` shows its own quantity.
@Suite struct KnownBenchTests {
    private func codec() throws -> CodecRow {
        let outcome = CodecSweep.Outcome(
            configuration: try CodecConfiguration(parsing: "sign"), name: "sign", isUnbiased: false, count: 10_000,
            workers: 1, draws: 6,
            speed: .init(
                encode: Samples(known: 10), decode: Samples(known: 2.5), decodeAdd: Samples(known: 4),
                copy: Samples(known: 1), copyPastCaches: Samples(known: 2), read: Samples(known: 0.5)),
            accuracy: .init(
                encodedBytes: 2_500, squaredNorm: 200, squaredError: .init(70, standardError: 3),
                squaredBias: .init(50, standardError: 9), bound: 180), wrong: 7)
        return CodecRow(outcome: outcome, tensor: nil)
    }

    @Test func `the tables of codecs`() throws {
        let rows = [try codec()]
        expectLines(
            TextTable([CodecTotal(rows)], CodecTotal.fields).rendered(width: nil),
            ["codec|ratio|encode|decode|error|pays", "sign|16.0|2.00|8.00|0.35|12"])
        expectLines(
            TextTable(rows, CodecRow.speedFields).rendered(width: nil),
            [
                "codec|size (B)|encoded (B)|ratio|encode (GB/s)|min (us)|p50|p99|decode (GB/s)|min (us)|p50|p99|"
                    + "add (GB/s)|memcpy|nt copy|read|break-even (GB/s)|#wrong",
                "sign|40000|2500|16.00|2.00|10.00|20.00|90.00|8.00|2.500|5.000|22.50|5.00|20.0|10.0|40.0|1.50|7",
            ])
        expectLines(
            TextTable(rows, CodecRow.errors).rendered(width: nil),
            [
                "codec|size (B)|draws|alpha|s.e.|bound|bias^2|s.e.|sigma'^2|declared",
                "sign|40000|6|0.350|0.0150|0.900|0.250|0.0450|70.0|biased",
            ])
    }

    @Test func `the record of a codec`() throws {
        try expectNumbers(
            JSONOutput.text(of: codec()),
            [
                "bytes": 40_000, "count": 10_000, "encodedBytes": 2_500, "ratio": 16, "draws": 6, "wrong": 7,
                "encodeSeconds.minimumSeconds": 10e-6, "encodeSeconds.p50Seconds": 20e-6,
                "encodeSeconds.meanSeconds": 40e-6, "encodeSeconds.p99Seconds": 90e-6,
                "decodeSeconds.p50Seconds": 5e-6, "decodeAddSeconds.p50Seconds": 8e-6, "encodeBytesPerSecond": 2e9,
                "decodeBytesPerSecond": 8e9, "decodeAddBytesPerSecond": 5e9, "copyBytesPerSecond": 20e9,
                "nonTemporalCopyBytesPerSecond": 10e9, "readBytesPerSecond": 40e9, "breakEvenBytesPerSecond": 1.5e9,
                "relativeSquaredError": 0.35, "relativeSquaredErrorStandardError": 0.015,
                "relativeSquaredErrorBound": 0.9, "relativeSquaredBias": 0.25,
                "relativeSquaredBiasStandardError": 0.045, "squaredError": 70,
            ])
    }

    @Test func `the table and the record of a mailbox`() throws {
        let round = MailboxRound(messages: 50, seconds: [5e-6, 10e-6, 45e-6], wrong: 7, copyBytesPerSecond: 13e9)
        let row = MailboxRow(.roundTrip, bytes: 6_000, [round], isChecked: true)
        expectLines(
            TextTable([row], MailboxRow.fields([.roundTrip])).rendered(width: nil),
            [
                "mailbox|size (B)|count|time (us)|messages/s|rate (GB/s)|#wrong|min|p50|p99|memcpy (GB/s)",
                "round-trip|6000|50|20.00|50.0 k|0.300|7|5.000|10.00|-|13.0",
            ])
        try expectNumbers(
            JSONOutput.text(of: row),
            [
                "bytes": 6_000, "messages": 50, "seconds.meanSeconds": 20e-6, "wrong": 7, "copyBytesPerSecond": 13e9,
                "messagesPerSecond": 50_000, "bytesPerSecond": 0.3e9,
            ])
    }
}

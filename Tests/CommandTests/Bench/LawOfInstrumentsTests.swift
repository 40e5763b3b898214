import Compression
import Foundation
import Measurement
import Platform
import Testing
import Training

@testable import Benchmarks
@testable import Planning

/// The law of instruments, as far as scripted times can show it. `bench-instruments` in `Bench` checks the real times.
struct LawOfInstrumentsTests {
    // MARK: Nothing else runs between the samples

    /// Notes each change of the operation that is called.
    private final class Logged: Codec {
        let name = "logged"
        let count: Int
        let maximumEncodedBytes = 1
        let hasFixedSize = true
        let isUnbiased = true
        let relativeErrorBound: Double? = nil
        private let note: (String) -> Void

        init(count: Int, note: @escaping (String) -> Void) {
            self.count = count
            self.note = note
        }

        func encode(_ y: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) -> Int {
            note("encode")
            return 1
        }
        func decode(_ bytes: RawSpan, into y: inout MutableSpan<Float>) { note("decode") }
        func decode(_ bytes: RawSpan, adding scale: Float, to y: inout MutableSpan<Float>) { note("add") }
    }

    @Test func `all samples of an operation follow its warm-up, without another operation between them`() throws {
        let operations = Locked<[String]>([])
        let codec = CodecConfiguration("logged") { count in
            Logged(count: count) { name in operations.withLock { if $0.last != name { $0.append(name) } } }
        }
        var effort = CodecEffort(vectorOf: 16)
        effort.rounds = 3
        _ = try CodecSweep(configuration: codec, shape: [16], seed: 1, effort: effort)
            .run(on: CodecArena(count: 16, rank: 0), rank: 0, in: Lockstep(count: 1), findsErrors: false)
        #expect(operations.withLock { $0 } == ["encode", "decode", "add"])
    }

    @Test(arguments: MailboxContest.allCases) func `batches continue through one mailbox`(mailbox: MailboxContest)
        throws
    {
        let round = try mailbox.measure(
            bytes: 16 << 20, batches: 2, warmUps: 1, team: WorkerTeam(placement: .unpinned(workers: 2)),
            stop: StopRequest())
        #expect(round.seconds.count == 2 && round.wrong == 0)
    }

    // MARK: Distances

    private struct Record: Decodable {
        struct Row: Decodable {
            struct Seconds: Decodable { let p50Seconds: Double }
            let seconds: Seconds
            let doneSeconds: Seconds?
            let roundSeconds: [Double]
            let otherDistanceSeconds: Double?
            let isAtUsualDistance: Bool?
            let wrong: Int?
        }
        let rows: [Row]
        let cacheLineSeconds, otherCacheLineSeconds: Double?
    }

    /// Times two contestants for five rounds. `isNear` says for each of the ten timings whether a cache line takes 25 ns
    /// instead of 100. The first contestant takes ten such times, and the second twenty.
    private func run(_ subject: BenchmarkRequest.Subject, isNear: @escaping @Sendable (Int) -> Bool) throws -> (
        BenchmarkResult, Record
    ) {
        var request = BenchmarkRequest(subject)
        let names = subject == .mailboxes ? ["round-trip", "window"] : ["direct", "ring-allreduce"]
        if subject == .mailboxes { request.mailboxes = names } else { request.collectives = names }
        request.workers = 2
        request.sizes = [4 << 20]
        request.placements = ["none"]
        request.iterations = 1
        request.warmUps = 0
        request.rounds = 5
        let probes = Locked(0)
        var machine = BenchMachine.idle { one in
            let place = one.name == names[0] ? 0 : 1
            return (isNear(2 * one.round + place) ? 25e-9 : 100e-9) * Double(10 + 10 * place)
        }
        machine.lineWatch = { _ in
            CacheLineWatch(cpus: [3, 7]) {
                probes.withLock { count in
                    count += 1
                    return isNear((count - 1) / 2) ? 25e-9 : 100e-9
                }
            }
        }
        let result = try BenchmarkPlan(request).run(stop: StopRequest(), on: machine)
        return (result, try decode(Record.self, result.record()))
    }

    private static let betweenCores: [BenchmarkRequest.Subject] = [.mailboxes, .collectives]

    @Test(arguments: betweenCores) func `the state with more rounds counts, and a note gives the other`(
        subject: BenchmarkRequest.Subject
    ) throws {
        // Alone, the second contestant's median would be that of its three near rounds, and it would win.
        let (result, record) = try run(subject) { [0, 1, 3, 5].contains($0) }
        #expect(result.rows.map { ($0.seconds * 1e9).rounded() } == [1_000, 2_000])
        #expect(record.rows.map(\.roundSeconds.count) == [4, 2] && record.rows.map(\.wrong) == [0, 0])
        #expect(record.rows.map { ($0.otherDistanceSeconds ?? 0) * 1e9 }.map { $0.rounded() } == [250, 500])
        #expect(record.cacheLineSeconds == 100e-9 && record.otherCacheLineSeconds == 25e-9)
        // The mailboxes do different jobs, so none of them wins.
        let winner = "fastest for 4.00 MiB: \(result.rows[0].name), by a factor of 2.0"
        #expect(result.answer.contains { $0.hasPrefix(winner) } == (subject == .collectives))
        let note = try #require(result.notes.last)
        #expect(note.contains("CPUs 3 and 7 changed") && note.contains("6 of 10 timings") && result.warnings == [])
        #expect(note.contains(/In 4, it took 25(\.0)? ns, and \S+ at 4.00 MiB took (250|500) ns instead of/), "\(note)")
    }

    @Test(arguments: betweenCores) func `a contestant that never had the usual distance cannot win`(
        subject: BenchmarkRequest.Subject
    ) throws {
        // A tie between the states goes to the nearer one, which only the second contestant had.
        let (result, record) = try run(subject) { !$0.isMultiple(of: 2) }
        #expect(record.rows.map(\.isAtUsualDistance) == [false, nil])
        #expect(subject == .mailboxes ? result.answer.isEmpty : result.answer[0].hasPrefix("undecided"))
        #expect(result.warnings.count == 1 && result.warnings[0].contains(result.rows[0].name))
    }

    @Test(arguments: betweenCores) func `a steady distance gets no note`(subject: BenchmarkRequest.Subject) throws {
        let (result, record) = try run(subject) { _ in true }
        #expect(!result.description.contains("changed") && record.otherCacheLineSeconds == nil)
        #expect(record.rows.map(\.roundSeconds.count) == [5, 5] && result.tables.contains("not pinned"))
    }

    @Test(
        .enabled(if: Affinity.processCPUCount > 1, "one CPU"),
        arguments: ["mailboxes", "collectives --algorithm direct"])
    func `the CPUs and their distance are named`(subject: String) throws {
        let cpus = Affinity.ofCallingThread().prefix(2).map { "\($0)" }
        let line = "bench \(subject) -b 1M -e 1M -n 1 -w 0 --rounds 1 --placement \(cpus[1]),\(cpus[0])"
        let output = try Workspace().relaxed(line).output.replacing("\n  ", with: " ")
        let found = try #require(
            output.firstMatch(
                of: /are on CPUs (\d+) and (\d+), (within|between) [\w ]+; a cache line takes 50(\.0)? ns/))
        #expect([found.2, found.1].map(String.init) == cpus)
    }
}

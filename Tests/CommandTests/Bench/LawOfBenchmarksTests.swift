import Collectives
import Compression
import Foundation
import Messaging
import Platform
import SwitchModel
import TestSupport
import Testing
import Training

@testable import Benchmarks
@testable import Planning

/// The laws of front ends, of endings and of budgets, for each subject of a benchmark.
struct LawOfBenchmarksTests {
    typealias Subject = BenchmarkRequest.Subject

    private let workspace = try! Workspace()

    /// The same job with two contestants, as words and as a request.
    private func job(_ subject: Subject, bytes: Int = 4_096, iterations: Int? = 1) throws -> (String, BenchmarkRequest)
    {
        var request = BenchmarkRequest(subject)
        request.sizes = [bytes]
        request.iterations = iterations
        request.warmUps = 0
        request.placements = ["none"]
        var line = "bench \(subject) -b \(bytes) -e \(bytes) -n 1 -w 0 --placement none "
        switch subject {
        case .codecs:
            request.codecs = try ["sign", "fp16"].map { try CodecConfiguration(parsing: $0) }
            request.draws = 2
            line += "--codec sign;fp16 --draws 2"
        case .collectives:
            request.collectives = ["ring-allreduce", "tree-allreduce"]
            request.workers = 2
            line += "--algorithm ring-allreduce,tree-allreduce --workers 2"
        case .mailboxes:
            request.mailboxes = ["communicator", "window"]
            line += "--mailbox communicator,window"
        }
        return (line, request)
    }

    /// A record without the keys that say who asked for it, and when.
    private func object(_ json: String) throws -> [String: Any] {
        let all = try #require(JSONSerialization.jsonObject(with: Data(json.utf8)) as? [String: Any])
        return all.filter { !["commandLine", "options", "stageSeconds"].contains($0.key) }
    }

    private func run(_ request: BenchmarkRequest, fastest: String) throws -> BenchmarkResult {
        try BenchmarkPlan(request).run(stop: StopRequest(), on: .idle { $0.name == fastest ? 1e-9 : 1e-6 })
    }

    // MARK: Front ends

    @Test(arguments: Subject.allCases) func `the command and a program get the same rows, answer and notes`(
        subject: Subject
    )
        throws
    {
        let (line, request) = try job(subject)
        let machine = BenchMachine.disturbed { 1e-6 * Double($0.name.count) }
        let outcome = try workspace.relaxed(line + " --json r.json", on: machine)
        let result = try BenchmarkPlan(request).run(stop: StopRequest(), on: machine)
        func steady(_ json: String) throws -> [String] {
            let record = try object(json)
            let rows = try #require(record["rows"] as? [[String: Any]]).flatMap { row in
                row.keys.sorted()
                    + ["codec", "algorithm", "mailbox", "bytes", "wrong", "relativeSquaredError"].map {
                        "\(row[$0] ?? "")"
                    }
            }
            return record.keys.sorted() + rows + ["answer", "warnings"].flatMap { record[$0] as? [String] ?? [] }
        }
        #expect(try steady(workspace.text("r.json")) == steady(result.record()))
        #expect(outcome.errors == result.notes.map { "note: \($0)\n" }.joined().withoutNoteOnNUMA)
        #expect(
            result.warnings.count == 2 && outcome.output.hasSuffix(BenchmarkResult.text(ofWarnings: result.warnings)))
        #expect(result.rows.count == 2 && result.isComplete)
    }

    @Test func `in virtual time they get the same record and text`() throws {
        try workspace.write("g.f32", rawBytes(TensorFixtures.noise(4_096)))
        let path = workspace.folder.path + "/g.f32"
        var request = BenchmarkRequest(.collectives)
        request.inputNames = [path]
        request.clock = .virtual
        request.codecTime = .perMegabyte(seconds: 1e-3)
        request.networks = try ["1Gbps", "1Mbps"].map {
            try NetworkCost(latencySeconds: 50e-6, secondsPerMegabyte: Bandwidth(parsing: $0).secondsPerMegabyte)
        }
        let result = try request.run()
        let outcome = try workspace.relaxed(
            "bench collectives --input \(path) --clock virtual --codec-time 1ms --bandwidth 1Mbps,1Gbps --json r.json")
        #expect(try NSDictionary(dictionary: object(result.record())).isEqual(to: object(workspace.text("r.json"))))
        #expect(result.notes.count == 1 && result.description.hasSuffix(outcome.output) && result.answer.count == 2)
        #expect(
            outcome.errors
                == "note: all workers have the same gradient; different ones can have much larger errors\n"
        )
    }

    @Test(arguments: [BenchmarkRequest.Clock.native, .wall, .virtual])
    func `a collective with wrong sums cannot win, even without checks`(clock: BenchmarkRequest.Clock) throws {
        var request = try job(.collectives).1
        request.clock = clock
        request.checksResults = false
        request.ownCollectives = [
            "hasty": { _, communicator in try communicator.allReduce(Vector(count: 1), by: .recursiveDoubling) }
        ]
        let result = try run(request, fastest: "hasty")
        #expect(result.answer.count == 1 && !result.answer[0].contains("hasty"), "\(result)")
        #expect(result.warnings.last == "hasty cannot win, because a check found wrong results: 2,048")
        #expect(!result.tables.contains("hasty at"))
    }

    /// Sends nothing but a constant, and forgets to add it.
    private final class Forgetful: Codec {
        let name = "forgetful"
        let count: Int
        let maximumEncodedBytes = 1
        let hasFixedSize = true
        let isUnbiased = true
        let relativeErrorBound: Double? = nil

        init(count: Int) { self.count = count }
        func encode(_ y: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) -> Int { 1 }
        func decode(_ bytes: RawSpan, into y: inout MutableSpan<Float>) { y.update(repeating: 1) }
        func decode(_ bytes: RawSpan, adding scale: Float, to y: inout MutableSpan<Float>) {}
    }

    @Test func `a codec with wrong results cannot win`() throws {
        var request = try job(.codecs).1
        request.input = [1]
        request.maxError = 0.5
        request.codecs.append(CodecConfiguration("forgetful") { Forgetful(count: $0) })
        let result = try run(request, fastest: "forgetful")
        let record = try object(result.record())
        #expect(result.rows[2].relativeSquaredError == 0 && result.warnings.last?.hasPrefix("forgetful cannot") == true)
        #expect(!"\(result.answer) \(record["smallestCodec"]!)".contains("forgetful"))
    }

    @Test func `a setting that would be ignored is refused`() throws {
        let changes: [(Subject, (inout BenchmarkRequest) -> Void)] = [
            (.codecs, { $0.clock = .virtual }), (.codecs, { $0.mailboxes = ["window"] }),
            (.mailboxes, { $0.maxError = 1 }), (.collectives, { $0.computeSeconds = 1 }),
            (.collectives, { $0.largestBytes = 8 }), (.collectives, { $0.workerCounts = [0] }),
            (.collectives, { $0.maxSeconds = 1 }), (.collectives, { $0.input = [1, 2] }),
        ]
        for (subject, change) in changes {
            var request = try job(subject).1
            change(&request)
            #expect(throws: InputError.self) { try request.run() }
        }
    }

    // MARK: Endings

    @Test(arguments: Subject.allCases) func `after a stop, each output says that rows are missing`(subject: Subject)
        throws
    {
        let stop = StopRequest()
        var cases = 0
        let plan = try BenchmarkPlan(job(subject).1)
        let result = try plan.run(
            stop: stop,
            progress: { _, _ in
                cases += 1
                if cases == 2 { stop.request() }
            })
        #expect(result.rows.count == 1 && !result.isComplete && result.answer.isEmpty)
        let record = try result.record()
        #expect([result.description, record].allSatisfy { $0.contains("was interrupted") })
        #expect((try object(record)["rows"] as? [[String: Any]])?[0]["isComplete"] as? Bool == false)

        #expect(try plan.run(stop: stop).rows.isEmpty)
    }

    @Test(arguments: Subject.allCases) func `a full disk loses neither the table nor another file`(subject: Subject)
        throws
    {
        let outcome = try workspace.relaxed(job(subject).0 + " --json /dev/full --csv rows.csv")
        #expect(outcome.code == 1 && outcome.output.contains("-----") && outcome.errors.contains("/dev/full"))
        #expect(try workspace.text("rows.csv").split(whereSeparator: \.isNewline).count == 3)
    }

    /// Mailboxes take no part of a user's, through which the test could refuse memory. They have the same harness.
    @Test(arguments: [Subject.codecs, .collectives]) func `a contestant that runs out of memory is named`(
        subject: Subject
    )
        throws
    {
        var request = try job(subject).1
        let lack = InputError(at: "memory", found: "a request", expected: "less")
        let isPlanned = Locked(false)
        if subject == .codecs {
            request.codecs.append(
                CodecConfiguration("greedy") { count throws(InputError) in
                    if isPlanned.withLock({ $0 }) { throw lack }
                    return Forgetful(count: count)
                })
        } else {
            request.ownCollectives = ["greedy": { _, _ in throw lack }]
        }
        let plan = try BenchmarkPlan(request)
        isPlanned.withLock { $0 = true }
        let result = try plan.run(stop: StopRequest())
        #expect(result.rows.count == 2 && !result.isComplete && result.answer.isEmpty)
        #expect(result.warnings.contains { $0.hasPrefix("memory ran out") && $0.contains("greedy") })
    }

    // MARK: Budgets

    @Test(arguments: Subject.allCases) func `a time limit holds, or a note says beforehand that it may not`(
        subject: Subject
    )
        throws
    {
        var request = try job(subject, bytes: 256 << 10, iterations: nil).1
        request.maxSeconds = 1e-3
        #expect(try BenchmarkPlan(request).notes.contains { $0.contains("more than --max-seconds") })
        request.maxSeconds = 1
        request.rounds = 1_000
        let plan = try BenchmarkPlan(request)
        // Each case takes 0.2 s.
        let now = Locked<UInt64>(0)
        var machine = BenchMachine.idle()
        machine.now = { now.withLock { $0 } }
        let result = try plan.run(stop: StopRequest(), on: machine) { _, _ in now.withLock { $0 += 200_000_000 } }
        #expect(now.withLock { $0 } == 800_000_000 && !plan.notes.contains { $0.contains("--max-seconds") })
        #expect(result.warnings.contains("the time limit ended the benchmark after 2 of 1000 rounds"))
    }

    /// The most memory that a new process has held when it prints its results. It cannot end before that is read, because
    /// it then writes to a pipe without a reader.
    private func peakBytes(_ line: String) throws -> Int {
        try #require(mkfifo(workspace.folder.path + "/pipe", 0o600) == 0)
        let process = try workspace.process(line + " --csv pipe")
        let output = Pipe()
        process.standardOutput = output
        process.standardError = FileHandle.nullDevice
        try process.run()
        try #require(!output.fileHandleForReading.availableData.isEmpty)
        defer {
            kill(process.processIdentifier, SIGKILL)
            process.waitUntilExit()
        }
        let status = try String(contentsOfFile: "/proc/\(process.processIdentifier)/status", encoding: .utf8)
        let kibibytes = status.firstMatch(of: /VmHWM:\s*(\d+)/).flatMap { Int($0.1) }
        return try #require(kibibytes) << 10
    }

    @Test(arguments: Subject.allCases) func `a limit on memory below the peak is refused`(subject: Subject) throws {
        var (line, request) = try job(subject, bytes: 32 << 20)
        // The program itself takes less than this.
        let own = 48 << 20
        let limit = try peakBytes(line) - own
        #expect(limit > 32 << 20)
        request.memoryLimitBytes = limit
        let error = #expect(throws: InputError.self) { try BenchmarkPlan(request) }
        #expect(error?.description.contains("of memory") == true)
        request.memoryLimitBytes = 512 << 20
        _ = try BenchmarkPlan(request)
    }
}

// Checks a benchmark's request and runs it, for every front end. The caller's thread waits for it.

public import Benchmarks
import Measurement
import Messaging
import Platform
import Reporting
public import Training

extension BenchmarkRequest {
    /// Measures all contestants. When `stop` is requested, it returns what it has. Throws `InputError` if the request
    /// is unusable or does not fit into memory.
    public func run(stop: StopRequest = StopRequest()) throws -> BenchmarkResult {
        if clock == .mpi { _ = try SharedCPUs.joinedGroup(placedBy: placementRules()[0]) }
        return try BenchmarkPlan(self).run(stop: stop)
    }
}

/// The part of a plan that differs between codecs, collectives and mailboxes. Its initialiser does all checks.
protocol PlannedBenchmark {
    /// What was chosen or left out.
    var notes: [String] { get }
    /// The files that are read.
    var inputPaths: [String] { get }
    /// The default number of rounds. A round times each contestant (a codec, collective or mailbox) once.
    var usualRounds: Int { get }
    /// Whether the times vary, so that further rounds could show which contestant is faster.
    var isNoisy: Bool { get }
    /// Returns the rows, and a result with the answer, the tables, and the subject's own keys, notes and warnings.
    func measure(in harness: inout BenchHarness) throws -> (rows: [any BenchRow], result: BenchmarkResult)
}

extension PlannedBenchmark {
    var inputPaths: [String] { [] }
    var usualRounds: Int { BenchHarness.usualRounds }
    var isNoisy: Bool { true }
}

/// A request that has passed all checks.
package struct BenchmarkPlan {
    /// The notes that are known before the start. The result's notes begin with them.
    package let notes: [String]
    package var inputPaths: [String] { planned.inputPaths }
    private let request: BenchmarkRequest
    private let planned: any PlannedBenchmark

    /// Unless the request fixes the rounds, none begins that would end after this time. The time to measure codec
    /// errors does not count.
    private static let usualSeconds = 40.0

    /// `notes` are those of the front end.
    package init(_ request: BenchmarkRequest, notes: [String] = []) throws {
        try request.check()
        self.request = request
        planned =
            switch request.subject {
            case .codecs: try CodecPlan(request).comparison()
            case .collectives: try CollectivePlan(request)
            case .mailboxes: try MailboxPlan(request)
            }
        self.notes = notes + planned.notes
    }

    /// `progress` gets what runs, and the share that is done.
    package func run(
        stop: StopRequest, on machine: BenchMachine = BenchMachine(),
        progress: @escaping (String, Double) -> Void = { _, _ in }
    ) throws -> BenchmarkResult {
        let hasFixedRounds = request.givenRounds != nil
        // The rounds may take 90% of the user's time limit.
        let allowedSeconds = 0.9 * (request.maxSeconds ?? .infinity)
        // Processes cannot end early or leave out a case, because they would have to agree on it.
        let isOneProcess = request.clock != .mpi
        var harness = BenchHarness(
            rounds: request.rounds(usual: planned.usualRounds),
            mostSeconds: min(hasFixedRounds ? .infinity : Self.usualSeconds, allowedSeconds),
            countsErrors: request.maxSeconds != nil, stop: isOneProcess ? stop : StopRequest(), on: machine)
        harness.addsRounds = planned.isNoisy && !hasFixedRounds && request.iterations == nil
        harness.skipsCasesOutOfMemory = isOneProcess
        harness.progress = progress

        var (rows, result) = try planned.measure(in: &harness)
        result.isComplete = harness.isComplete
        if !result.isComplete { result.answer = [] }
        if request.isDetailed { result.extras = [] }
        result.rows = rows.map(\.summary)
        result.notes = notes + result.notes
        result.warnings = harness.warnings + result.warnings + Self.wrongResults(in: result.rows)
        // Each row has these keys, because a CSV file and a survey keep only the rows. A nil omits its key.
        let common: JSONObject = [
            "isComplete": harness.isComplete ? nil : false,
            "timingMethod": request.clock == .virtual ? nil : BenchHarness.timingMethod,
        ]
        result.bodyRows = rows.map { $0.json.merging(common) }
        result.body = result.body.merging([
            "rows": result.bodyRows, "answer": result.answer.isEmpty ? nil : result.answer,
            "notes": result.notes.isEmpty ? nil : result.notes.map { Note($0) },
            "warnings": result.warnings.isEmpty ? nil : result.warnings,
        ])
        return result
    }

    /// A line for each contestant that has failed its check.
    static func wrongResults(in rows: [BenchmarkResult.Row]) -> [String] {
        rows.filter { $0.wrong > 0 }.grouped(by: \.name).map { failedRows in
            "\(failedRows[0].name) cannot win, because a check found wrong results: "
                + Quantity.grouped(failedRows.reduce(0) { $0 + $1.wrong })
        }
    }
}

// Runs the survey of a machine, for a Swift program and for `relaxed survey`. The caller's thread waits for it.

import Benchmarks
package import Experiments
package import Measurement
import Messaging
import Platform
public import Preparation
package import Reporting
public import Training

/// A survey of this machine within a budget of time: the staleness study, the latency between cores, collectives and
/// codecs.
///
/// ```swift
/// var request = SurveyRequest(DataPlan(path: "clicks.libsvm"))
/// request.budgetSeconds = 60
/// print(try request.run())
/// ```
public struct SurveyRequest: Sendable {
    /// The file to train on. A nil path stands for the bundled flights.
    public var data: DataPlan
    /// The largest number of workers. Default: one for each core.
    public var workers: Int?
    /// The time to plan for. The parts of the survey are shortened to fit. Default: 5 minutes.
    public var budgetSeconds = 300.0
    /// The options of `relaxed staleness` that stand for `data`, by name. The record has a command for each part.
    package var dataOptions: [String: String] = [:]
    /// The names of the options that take no value.
    package var flags: Set<String> = ["with-train"]
    /// The clock of the budget. Tests supply their own.
    package var now: BudgetClock = realClock

    /// The share of the budget that is left for the record and the page.
    private static let reserve = 0.15

    /// Creates a survey whose staleness study trains on `data`.
    public init(_ data: DataPlan) { self.data = data }

    /// The header of the record. It has the command of this survey, not the words that the user has typed.
    package var environment: RunEnvironment {
        var options = dataOptions
        options[Setting.workers.name] = workers.map { "\($0)" }
        options["budget"] = Quantity.plain(budgetSeconds, digits: 6) + "s"
        return RunEnvironment(seed: nil, commandLine: ["relaxed", "survey"] + shareableWords(options))
    }

    /// The words for `options` and the data, with a placeholder for each value that may be private, such as a path.
    func shareableWords(_ options: [String: String]) -> [String] {
        let placeholder = "PRIVATE"
        let words = options.sorted { $0.key < $1.key }.map { name, value in
            if flags.contains(name) { return "--\(name)" }
            return "--\(name)=\(SurveyFacts.shareableOptions.contains(name) ? value : placeholder)"
        }
        return words + (data.path == nil ? [] : [placeholder])
    }

    /// Runs all parts. When `stop` is requested, it returns what it has. A part that fails is named in the warnings.
    /// Throws `InputError` if the request or the data is unusable.
    ///
    /// `noted` gets each note at once, because one may say that a part will take long.
    public func run(stop: StopRequest = StopRequest(), noted: (String) -> Void = { _ in }) throws -> SurveyResult {
        let environment = environment
        let record = try measure(stop: stop, noted: { noted($0.text) }, save: { _ in })
        return try SurveyResult(record, environment, name: "survey.json")
    }

    /// `save` gets the record so far after each part, so a crash loses only the unfinished parts. `progress` gets
    /// what runs.
    package func measure(
        stop: StopRequest, noted: (Note) -> Void, progress: (String, _ share: Double) -> Void = { _, _ in },
        save: (SurveyRecord) -> Void
    ) throws -> SurveyRecord {
        guard budgetSeconds > 0, budgetSeconds <= 1e9 else {
            throw InputError(at: "budgetSeconds", "needs a positive number up to 1e9")
        }
        let machine = try Topology.ofThisMachine()
        let placement = try Placement(.physicalFirst, workers: workers, on: machine)
        let team = try WorkerTeam(placement: placement)
        let parts = SurveyParts(self, workers: placement.workers.count).all
        var record = SurveyRecord(SurveyFacts(machine, workers: placement.workers.count, budgetSeconds: budgetSeconds))
        record.warnings = machine.notices + placement.notices

        let start = now()
        func elapsed() -> Double { now() - start }
        var shown: Set<Note> = []
        // Before each part and by worker: the share of the time in which other programs took the worker's core.
        var probes: [[Double]] = []
        func recordSoFar(warnings: [String] = []) -> SurveyRecord {
            var snapshot = record
            snapshot.facts.seconds = elapsed()
            let load = MachineLoad(probes: probes)
            snapshot.facts.loadOfOthers = load.mean
            snapshot.facts.loadOfBusiestCore = load.worst
            snapshot.warnings += warnings
            return snapshot
        }
        for (index, part) in parts.enumerated() {
            if stop.isRequested {
                record.warnings.append("the part \(part.name) is missing: the survey was interrupted")
                continue
            }
            probes.append(team.lostShares(seconds: min(0.2, budgetSeconds / 200)))
            let remainingShares = parts[index...].map(\.share).reduce(0, +)
            let partStart = elapsed()
            let seconds = max(0, budgetSeconds * (1 - Self.reserve) - partStart) * part.share / remainingShares
            for round in 0..<part.rounds {
                let roundStart = elapsed()
                progress(part.name, min(1, roundStart / budgetSeconds))
                do {
                    let job = try part.job(seconds, round)
                    let json = try job.run(stop) { if shown.insert($0).inserted { noted($0) } }
                    let command = (["relaxed"] + job.words.map(\.shellWord)).joined(separator: " ")
                    try record.add(
                        Array(json.utf8), of: .init(name: part.name, command: command, seconds: elapsed() - roundStart))
                    save(recordSoFar(warnings: ["the survey got no further than the part \(part.name)"]))
                } catch let error as InputError where index == 0 && round == 0 {
                    // The first part reads the data. If they are unusable, the whole survey fails.
                    throw error
                } catch {
                    // The error may quote the user's data. Then the user sees it, but the record does not hold it.
                    let missing = "the part \(part.name) is missing"
                    if part.readsData { noted(Note(warning: "\(missing): \(error)")) }
                    record.warnings.append(part.readsData ? missing : "\(missing): \(error)")
                    break
                }
                if stop.isRequested { record.warnings.append("the part \(part.name) was interrupted") }
                // Another round of the same length would end at elapsed + (elapsed - roundStart).
                if stop.isRequested || 2 * elapsed() - roundStart > partStart + seconds { break }
            }
        }
        return recordSoFar()
    }
}

// Divides the budget of `relaxed survey` among its parts, and runs them. The main thread uses this code.

import Benchmarks
import CommandOptions
import Measurement
import Messaging
import Planning
import Platform
import Reporting
import Training

/// Runs the parts of a survey. Each part is an ordinary `relaxed` command. The record lists them, so that a user can
/// repeat any one.
struct Survey {
    private struct Part {
        let name: String
        /// The part's share of the time budget. Time that a part does not need goes to the later ones.
        let share: Double
        /// The maximum number of rounds. Further rounds run only while there is time.
        var rounds = 1
        /// Returns the command for one round, given the `seconds` that all rounds together may take.
        let words: (_ seconds: Double, _ round: Int) -> [String]
    }

    private let budget: Double
    private let parts: [Part]
    private let team: WorkerTeam
    private let stop: StopRequest
    private var record: SurveyRecord

    /// The share of the budget that is left for the record and the page.
    private static let reserve = 0.15
    private static let collectives = "direct,ring-allreduce,recursive-doubling,halving-doubling,tree-allreduce"
    private static let codecs = "bf16;fp8;quantize:bits=8;quantize:bits=4;eden:bits=2;sign;top-k:fraction=0.01"

    init(_ given: GivenOptions, data: String?, stop: StopRequest) throws(InputError) {
        let machine = try Topology.ofThisMachine()
        let (placement, notices) = try given.place(workers: given.workerCount(), on: machine)
        let budget = given.budget ?? 300
        let most = placement.workers.count
        let counts = WorkerCount.doubling(upTo: most)
        let workers = ["--workers", "\(max(2, most))"]
        let own =
            [Options.run.workers.facts.name, Options.tools.budget.facts.name] + Options.output.options.map(\.facts.name)
        let rows = given.all.filter { $0.option.verbs.contains(.staleness) && !own.contains($0.option.name) }
            .map { "\($0.option)=\($0.text)" }
        func limit(_ seconds: Double) -> [String] { ["--max-seconds", Quantity.plain(max(1e-6, seconds), digits: 2)] }
        // Use short vectors for a small budget, because one pass over a long vector on every core could use much of it.
        let largest = budget >= 20 ? "4M" : "16K"
        // Training comes first, so that unusable data are refused at once.
        parts = [
            Part(name: "training", share: 0.55, rounds: budget >= 20 ? 5 : 1) { seconds, round in
                // A round has three runs per worker count. Its control runs and fewest pairs take as long as twelve
                // more runs. The divisor below is twice that total, which leaves half of the time for evaluations.
                ["staleness", "--algorithm", SurveyFacts.algorithms.joined(separator: ","), "--with-train"] + rows
                    + ["--workers", counts.map { "\($0)" }.joined(separator: ","), "--seed", "\(round + 1)"]
                    + (most > 1 ? ["--budget", Quantity.plain(max(1e-3, seconds), digits: 2) + "s"] : [])
                    + limit(seconds / Double(6 * counts.count + 24)) + (data.map { ["--", $0] } ?? [])
            },
            Part(name: "latency", share: 0.05) { seconds, _ in
                // The later parts can shorten their rounds, but a matrix of latencies is of use only as a whole.
                ["machine", "--measure-latency"] + workers + limit(2 * seconds)
            },
            Part(name: "collectives", share: 0.25) { seconds, _ in
                ["bench", "collectives", "--algorithm", Self.collectives, "-b", "64", "-e", largest, "-f", "16"]
                    + workers + limit(seconds)
            },
            Part(name: "codecs", share: 0.15) { seconds, _ in
                ["bench", "codecs", "--codec", Self.codecs, "-b", largest, "-e", largest, "--draws", "2"]
                    + ["--workers", "\(most)"] + limit(seconds)
            },
        ]
        self.budget = budget
        self.stop = stop
        team = try WorkerTeam(placement: placement)
        record = SurveyRecord(SurveyFacts(machine, workers: most, budgetSeconds: budget))
        record.warnings = machine.notices + notices
    }

    /// Runs all parts. A part that fails is named in the warnings. Throws only if the data or the options are unusable.
    /// `save` gets the record so far after each part.
    mutating func measure(_ output: OutputPlan, save: (SurveyRecord) -> Void) throws -> SurveyRecord {
        let start = monotonicNanoseconds()
        func elapsed() -> Double { Double(monotonicNanoseconds() - start) / 1e9 }
        let shown = Locked<Set<Note>>([])
        var probes: [[Double]] = []
        func completed(_ soFar: SurveyRecord, warnings: [String] = []) -> SurveyRecord {
            var whole = soFar
            whole.facts.seconds = elapsed()
            let load = MachineLoad(probes: probes)
            whole.facts.loadOfOthers = load.mean
            whole.facts.loadOfBusiestCore = load.worst
            whole.warnings += warnings
            return whole
        }
        for (index, part) in parts.enumerated() {
            if stop.isRequested {
                record.warnings.append("the part \(part.name) is missing: the survey was interrupted")
                continue
            }
            probes.append(team.lostShares(seconds: min(0.2, budget / 200)))
            let later = parts[index...].map(\.share).reduce(0, +)
            let begin = elapsed()
            let seconds = max(0, budget * (1 - Self.reserve) - elapsed()) * part.share / later
            for round in 0..<part.rounds {
                let before = elapsed()
                let words = part.words(seconds, round)
                do {
                    let json = try PartConsole.run(words, isQuiet: output.isQuiet, stop: stop) {
                        [outer = console] note in
                        if shown.withLock({ $0.insert(note).inserted }) { outer.note(note) }
                    }
                    let command = ShellCommand(["relaxed"] + words, [:]).description
                    try record.add(
                        json, of: .init(name: part.name, command: command, seconds: elapsed() - before))
                    save(completed(record, warnings: ["the survey got no further than the part \(part.name)"]))
                } catch let error as InputError where index == 0 && round == 0 {
                    throw error
                } catch {
                    record.warnings.append("the part \(part.name) is missing: \(Relaxed.line(of: error))")
                    break
                }
                if stop.isRequested { record.warnings.append("the part \(part.name) was interrupted") }
                if stop.isRequested || 2 * elapsed() - before > begin + seconds { break }
            }
        }
        return completed(record)
    }
}

// Lists the parts of a survey, each as a request and as the command that repeats it. The main thread uses this code.

import Benchmarks
import Compression
import Experiments
import Measurement
import Messaging
import Platform
import Preparation
import Reporting
import Training

/// The parts of one survey with at most N `workers`.
struct SurveyParts {
    struct Part {
        let name: String
        /// The part's weight in the time budget. Time that a part does not need goes to the later ones.
        let share: Double
        /// The maximum number of rounds. Further rounds run only while there is time.
        var rounds = 1
        /// Whether the part reads the user's data, which its errors may then quote.
        var readsData = false
        /// Returns one round, given the `seconds` that all rounds together may take.
        let job: (_ seconds: Double, _ round: Int) throws -> Job
    }

    struct Job {
        /// The command that does the same, without `relaxed`, as `SurveyRequest.shareableWords` writes it.
        let words: [String]
        /// Returns the record as JSON, also if runs diverge or are interrupted.
        let run: (StopRequest, _ noted: (Note) -> Void) throws -> String
    }

    private static let collectives = [
        "direct", "ring-allreduce", "recursive-doubling", "halving-doubling", "tree-allreduce",
    ]
    private static let codecs = [
        "bf16", "fp8", "quantize:bits=8", "quantize:bits=4", "eden:bits=2", "sign", "top-k:fraction=0.01",
    ]

    /// With less time, the study of a neural network could not tune its step sizes, so it is a quick study instead.
    private static let leastSecondsOfNetwork = 20.0

    private let request: SurveyRequest
    private let workers: Int

    init(_ request: SurveyRequest, workers: Int) {
        self.request = request
        self.workers = workers
    }

    /// Training comes first, so that unusable data are refused at once.
    var all: [Part] {
        // A survey of the user's own data or model is about these alone.
        let isOfExample = request.data.path == nil && request.data.hidden == nil && !request.data.isLinear
        let ofNetwork =
            isOfExample ? [Part(name: "network", share: 0.4) { seconds, _ in network(within: seconds) }] : []
        return [Part(name: "training", share: 0.55, rounds: isShort ? 1 : 5, readsData: true, job: training)]
            + ofNetwork + [
                // The later parts can shorten their rounds, but a matrix of latencies is of use only as a whole.
                Part(name: "latency", share: 0.05) { seconds, _ in latency(within: 2 * seconds) },
                Part(name: "collectives", share: 0.25) { seconds, _ in collectives(within: seconds) },
                Part(name: "codecs", share: 0.15) { seconds, _ in try codecs(within: seconds) },
            ]
    }

    private var isShort: Bool { request.budgetSeconds < 20 }
    /// A small budget gets short vectors, because one pass over a long vector on every core could use much of it.
    private var largest: (bytes: Int, text: String) { isShort ? (16 << 10, "16K") : (4 << 20, "4M") }

    /// A time with two digits, so that the request and its command agree.
    private func rounded(_ seconds: Double, atLeast least: Double = 1e-6) -> (seconds: Double, text: String) {
        let text = Quantity.plain(max(least, seconds), digits: 2)
        return (Double(text) ?? seconds, text)
    }

    private func training(within seconds: Double, round: Int) throws -> Job {
        let counts = WorkerCount.doubling(upTo: workers)
        let budget = workers > 1 ? rounded(seconds, atLeast: 1e-3) : nil
        // A round has three runs per worker count. Its control runs and fewest repeats take as long as twelve more.
        let runCount = 3 * counts.count + 12
        // The time limit of a run leaves half of the time for evaluations.
        let limit = rounded(seconds / Double(2 * runCount))
        var study = StalenessRequest(request.data)
        study.data.seed = UInt64(round + 1)
        study.data.isLinear = study.data.hidden == nil
        study.algorithms = try SurveyFacts.algorithms.map { try Algorithm(parsing: $0) }
        study.includesDefaultTraining = true
        study.workers = counts
        study.seeds = [study.data.seed]
        study.budgetSeconds = budget?.seconds
        study.options.maxSeconds = limit.seconds
        study.now = request.now

        // The same settings as options of the command. An option without a value has an empty text.
        var options = request.dataOptions
        if study.data.isLinear && study.data.path == nil { options[Setting.hidden.name] = "none" }
        options[Setting.algorithm.name] = SurveyFacts.algorithms.joined(separator: ",")
        options[Setting.workers.name] = counts.map { "\($0)" }.joined(separator: ",")
        options[Setting.seed.name] = "\(round + 1)"
        options[Setting.maxSeconds.name] = limit.text
        options["budget"] = budget.map { $0.text + "s" }
        options["with-train"] = ""
        study.commandOptions = options
        return Job(words: ["staleness"] + request.shareableWords(options)) { [study] stop, noted in
            let result = try StalenessRequest.run([study], stop: stop) { for text in $0 { noted(Note(text)) } }
            for text in result.notes { noted(Note(text)) }
            return try JSONOutput.text(of: result.file)
        }
    }

    /// The README's study: a neural network on the bundled data.
    private func network(within seconds: Double) -> Job {
        let budget = rounded(seconds, atLeast: 1e-3)
        let counts = WorkerCount.doubling(upTo: workers)
        var study = StalenessRequest(DataPlan(path: nil))
        study.workers = counts
        study.budgetSeconds = budget.seconds
        study.isQuick = seconds < Self.leastSecondsOfNetwork
        study.now = request.now
        let words =
            ["staleness"] + (study.isQuick ? ["--quick"] : [])
            + ["--workers", counts.map { "\($0)" }.joined(separator: ","), "--budget", budget.text + "s"]
        return Job(words: words) { [study] stop, _ in
            let record: JSONObject = ["networkRuns": try study.run(stop: stop).file.runs]
            return try JSONOutput.text(of: record)
        }
    }

    private func latency(within seconds: Double) -> Job {
        let limit = rounded(seconds)
        let count = max(2, workers)
        return Job(words: ["machine", "--measure-latency", "--workers", "\(count)", "--max-seconds", limit.text]) {
            _, _ in
            let placement = try Placement(.physicalFirst, workers: count, on: Topology.ofThisMachine())
            let record: JSONObject = ["latency": try CoreLatencies(measuring: placement, mostSeconds: limit.seconds)]
            return try JSONOutput.text(of: record)
        }
    }

    private func collectives(within seconds: Double) -> Job {
        var bench = BenchmarkRequest(.collectives)
        bench.collectives = Self.collectives
        bench.smallestBytes = 64
        bench.sizeFactor = 16
        let words = ["collectives", "--algorithm", Self.collectives.joined(separator: ","), "-b", "64", "-f", "16"]
        return job(bench, words, workers: max(2, workers), within: seconds)
    }

    private func codecs(within seconds: Double) throws -> Job {
        var bench = BenchmarkRequest(.codecs)
        bench.codecs = try Self.codecs.map { try CodecConfiguration(parsing: $0) }
        bench.smallestBytes = largest.bytes
        bench.draws = 2
        let words = ["codecs", "--codec", Self.codecs.joined(separator: ";"), "-b", largest.text, "--draws", "2"]
        return job(bench, words, workers: workers, within: seconds)
    }

    /// Completes a benchmark and its command with the settings that collectives and codecs share.
    private func job(_ bench: BenchmarkRequest, _ words: [String], workers: Int, within seconds: Double) -> Job {
        let limit = rounded(seconds)
        var bench = bench
        bench.largestBytes = largest.bytes
        bench.workers = workers
        bench.maxSeconds = limit.seconds
        bench.isExhaustive = true
        let common = ["-e", largest.text, "--workers", "\(workers)", "--max-seconds", limit.text]
        return Job(words: ["bench"] + words + common) { [bench] stop, noted in
            let plan = try BenchmarkPlan(bench)
            for text in plan.notes { noted(Note(text)) }
            let result = try plan.run(stop: stop)
            for text in result.notes { noted(Note(text)) }
            return try result.record()
        }
    }
}

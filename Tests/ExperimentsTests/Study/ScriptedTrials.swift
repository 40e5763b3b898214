import Glibc
import Measurement
import Platform
import TestSupport

@testable import Experiments

/// Trials whose losses follow a formula, and whose time passes only on their own clock.
///
/// A constant has the loss 1. At its best step size, a trial ends at 0.2 + 800 (1 + tau / 50) / rows. So delays of tau
/// need 1 + tau / 50 times the rows, and the tolerated tau is 50.
final class ScriptedTrials: StudyTrials, @unchecked Sendable {
    // Sendable: only the thread of one test uses it.

    struct Script {
        var workers: Int
        var secondsPerRow: Double
        var passOverRows = 0.0
        var tau: Double { Double(workers - 1) }
    }

    struct Failure: Error {}

    /// All that a record file would hold.
    struct Record: Equatable {
        var lengths: [Int: Double] = [:]
        var rowsOfTauRuns: [Int: Double] = [:]
        var steps: [Int: Double] = [:]
        var repeats: [Int: Int] = [:]
        var baselineSteps: [Int: Double] = [:]
        var controls: Set<Int> = []
        var races: [RaceResult?] = []
        var tables: [LossTable] = []
        var lacking: [String] = []
    }

    static let epochRows = 65_536.0
    static let toleratedTau = 50.0

    let script: [Script]
    var configs: [ConfigPlan] = []
    var record = Record()
    /// Changes the loss of a trial.
    var disturb: (_ loss: Double, Trial, _ config: Int) -> Double = { loss, _, _ in loss }
    /// With delays, the best step size is 2^`offsetOfBestStep` times a power of two.
    var offsetOfBestStep = 0.0
    /// A step size that is off by a factor of 2 needs this share more rows.
    var sharpness = 0.2
    /// The call at which a stop is requested.
    var stoppingCall = Int.max
    /// The time that setting up a run takes.
    var secondsOfSetUp = 1e-4
    /// The calls during which the machine pauses, and the length of each pause.
    var pauses = (calls: 0..<0, seconds: 0.0)
    /// Once the lengths are chosen, trials and all other work take this many times as long.
    var slowdown = (ofTrials: 1.0, ofOthers: 1.0)
    /// The nanoseconds of a cache line before the first round of timings, and after each. Default: none is timed.
    var lineNanoseconds: [Double] = []
    /// The factor on a configuration's speed in each round of timings.
    var speedFactor: (_ config: Int, _ round: Int) -> Double = { _, _ in 1 }
    /// The cores that other programs and the free memory allow. Further trials wait for one of them.
    var usableCores = Int.max
    /// Trials for which this is true end with an error.
    var fails: (Trial, _ config: Int) -> Bool = { _, _ in false }
    /// The delays that a timing finds, and whether the trials fail that a replay has guided.
    var measuredDelays: Delays?
    var failsOnThreads = false
    /// The kind of each call so far.
    private(set) var calls: [String] = []
    /// The timings that asked for a speed alone, by configuration.
    private(set) var timingsOfSpeed: [Int: Int] = [:]
    /// When each call other than trials has ended, such as `run 3`.
    private(set) var events: [(name: String, seconds: Double)] = []
    /// When each configuration first had its rows to the target in the record.
    private(set) var secondsOfAnswers: [Int: Double] = [:]
    /// When each configuration first and last asked for trials, apart from those that measure its pace.
    private(set) var secondsOfTrials: [Int: ClosedRange<Double>] = [:]
    private(set) var seconds = 0.0
    private var hasLengths = false

    /// Each algorithm has a configuration for each N. It begins with one worker.
    init(_ algorithms: [[Script]], cores: Int = 2) {
        script = algorithms.flatMap(\.self)
        for own in algorithms {
            let single = configs.count
            for one in own {
                var config = ConfigPlan(single: single, raceKey: RunIdentity())
                config.identity[.algorithm] = "\(configs.count)"
                config.algorithm = "\(single)"
                config.workers = one.workers
                config.epochRows = Self.epochRows
                config.fewestRows = Double(one.workers)
                config.lengths = (0...6).map { (nil, 4 * Self.epochRows / exp2(Double($0))) }
                config.isTuned = true
                config.repeatCount = one.workers > 1 ? 4 : 0
                config.hasControls = one.workers == own.last?.workers
                config.hasDelays = one.workers > 1
                config.longestDelay = one.passOverRows == 0 ? 1 << 20 : 0
                config.width = one.workers == 1 ? cores : 1
                config.work.secondsPerRun = 0.02
                config.constantLoss = 1
                configs.append(config)
            }
        }
    }

    /// A quick algorithm, and one that passes over its whole model in each step.
    convenience init(cores: Int) {
        let counts = cores == 2 ? [1, 2] : [1, 8, 32, 128]
        let quick = counts.map { Script(workers: $0, secondsPerRow: 1e-6 / Double($0).squareRoot()) }
        self.init(
            [quick, [1, cores].map { Script(workers: $0, secondsPerRow: 4e-5, passOverRows: 39) }], cores: cores)
    }

    /// Makes the study, or resumes that of `record`. Returns whether it has said that it would exceed the budget.
    @discardableResult func study(budget: Double = 1e6) throws -> Bool {
        for (config, rows) in record.lengths { configs[config].storedLength = (nil, rows) }
        let study = Study(configs, self, budget: budget) { self.seconds }
        let hasWarned = study.secondsOverBudget != nil
        hasLengths = true
        try study.make()
        return hasWarned
    }

    static func bestStep(rows: Double, tau: Double) -> Double {
        exp2(log2(4 / (rows * (1 + tau)).squareRoot()).rounded())
    }

    static func rows(to loss: Double, tau: Double) -> Double { 800 * (1 + tau / toleratedTau) / (loss - 0.2) }

    /// A number between 0 and 1 that depends only on its arguments.
    static func luck(_ numbers: Int...) -> Double {
        var random = SplitMix(seed: numbers.reduce(0) { 1_000_003 &* $0 &+ UInt64($1) })
        return Double.random(in: 0..<1, using: &random)
    }

    private func secondsOfRun(_ config: Int, rows: Double) -> Double {
        secondsOfSetUp + rows * script[config].secondsPerRow
    }

    private func spend(_ kind: String, runs: Double, of config: Int, rows: Double) throws {
        try spend(kind, seconds: runs * secondsOfRun(config, rows: rows))
        events.append(("\(kind) \(config)", seconds))
    }

    private func spend(_ kind: String, seconds needed: Double) throws {
        calls.append(kind)
        if isStopped { throw CancellationError() }
        let pause = pauses.calls.contains(calls.count) ? pauses.seconds : 0
        let factor = !hasLengths ? 1 : kind == "trials" ? slowdown.ofTrials : slowdown.ofOthers
        seconds += pause + factor * needed
    }

    // MARK: StudyTrials

    var isStopped: Bool { calls.count >= stoppingCall }
    var tables: [LossTable] { record.tables }
    func givenStep(of config: Config) -> Double { 0.03 }

    func progress(of config: Config) -> ConfigProgress {
        let hasRun = record.lengths[config.number] != nil
        return ConfigProgress(
            awaitsStep: !hasRun, lacksRuns: !hasRun, isTuned: record.steps[config.number] != nil,
            passOverRows: hasRun ? script[config.number].passOverRows : 0,
            repeatCount: hasRun ? record.repeats[config.number] ?? 0 : nil,
            lacksControls: hasRun && !record.controls.contains(config.number),
            stored: record.races.isEmpty ? nil : record.races[config.number])
    }

    func make(_ orders: [TrialOrder]) -> [Result<[End], any Error>] {
        let isLater = orders[0].trials.contains { $0.seed > 2 }
        let kind = orders[0].delays != nil ? "tolerance" : isLater ? "more seeds" : "trials"
        // Each trial goes to the core that is free first.
        var cores = [Double](repeating: 0, count: freeCores(for: orders))
        for order in orders {
            for trial in order.trials {
                let first = cores.indices.min { cores[$0] < cores[$1] } ?? 0
                cores[first] += secondsOfRun(order.config.number, rows: trial.place.rows)
            }
        }
        for number in orders.filter({ $0.config.losses.pace != nil }).map(\.config.number) {
            secondsOfTrials[number] = (secondsOfTrials[number]?.lowerBound ?? seconds)...seconds
        }
        let spent = Result { try spend(kind, seconds: cores.max() ?? 0) }
        return orders.map { order in
            if order.trials.contains(where: { fails($0, order.config.number) }) { return .failure(Failure()) }
            if failsOnThreads && order.config.plan.identity["trials"] != nil { return .failure(Failure()) }
            return spent.map { order.trials.map { end(of: $0, in: order) } }
        }
    }

    func freeCores(for orders: [TrialOrder]) -> Int { orders.map(\.config.plan.width).reduce(usableCores, min) }

    private func end(of trial: Trial, in order: TrialOrder) -> End {
        let tau = order.delays.map { Double($0[0][0]) } ?? script[order.config.number].tau
        let rows = trial.place.rows
        let error = log2(trial.place.stepSize / Self.bestStep(rows: rows, tau: tau)) - (tau > 0 ? offsetOfBestStep : 0)
        let loss = 0.2 + 800 * (1 + tau / Self.toleratedTau) / rows * (1 + sharpness * error * error)
        return (rows, disturb(error > 3 ? .infinity : loss, trial, order.config.number))
    }

    func time(_ config: Config, rows: Double, seconds: Double?, forSpeed: Bool) throws -> (
        rows: Double, seconds: Double, delays: Delays?
    ) {
        let pace = script[config.number].secondsPerRow
        try spend("timing", runs: 1, of: config.number, rows: min(rows, (seconds ?? .infinity) / pace))
        guard forSpeed else { return (rows, rows * pace, measuredDelays) }
        timingsOfSpeed[config.number, default: 0] += 1
        return (speedFactor(config.number, config.speeds.count), pace, nil)
    }

    func watchingDistance(during round: () -> Void) -> LineSpan? {
        round()
        guard lineNanoseconds.count > 1 else { return nil }
        return LineSpan(beforeSeconds: 1e-9 * lineNanoseconds.removeFirst(), afterSeconds: 1e-9 * lineNanoseconds[0])
    }

    func measureTau(of config: Config, rows: Double) throws {
        guard record.lengths[config.number] == nil else { return }
        try spend("tau", runs: 1, of: config.number, rows: rows)
        record.rowsOfTauRuns[config.number] = rows
    }

    func makeRuns(of configs: [Config]) {
        for config in configs where record.lengths[config.number] == nil && config.hasRuns {
            guard (try? spend("run", runs: 1, of: config.number, rows: config.rows)) != nil else { return }
            record.lengths[config.number] = config.rows
            record.steps[config.number] = config.tuning?.stepSize
        }
    }

    func makeRepeats(_ orders: [RepeatOrder]) throws {
        for (config, count, stepSize) in orders {
            let added = Double(count - (record.repeats[config.number] ?? 0))
            let ofSingle = script[config.plan.single].secondsPerRow / script[config.number].secondsPerRow
            try spend("repeats", runs: added * (1 + 2 * ofSingle), of: config.number, rows: config.rows)
            record.repeats[config.number] = count
            record.baselineSteps[config.number] = stepSize
        }
    }

    func makeControls(of config: Config, seconds: Double) throws {
        try spend("controls", runs: 3, of: config.number, rows: min(config.rows, Self.epochRows))
        record.controls.insert(config.number)
    }

    func save(_ results: [(config: Config, race: RaceResult?)], lacking: [String]) {
        record.races = results.map(\.race)
        record.tables = results.map(\.config.losses.table)
        record.lacking = lacking
        for (config, race) in results where race?.own != nil && secondsOfAnswers[config.number] == nil {
            secondsOfAnswers[config.number] = seconds
        }
    }
}

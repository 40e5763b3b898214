// Runs the staleness study for a Swift program, with the same plan as `relaxed staleness`. The caller's thread waits
// for it.

internal import Experiments
public import Measurement
internal import Platform
public import Preparation
public import Reporting
public import Training

/// A study of staleness and its cost, by algorithm and number of workers. Nil stands for the command's default.
///
/// ```swift
/// var request = StalenessRequest(DataPlan(path: "clicks.libsvm"))
/// request.workers = [1, 8]
/// print(try request.run())
/// ```
public struct StalenessRequest: Sendable {
    /// The file, how to read it, and the model. A nil path stands for the bundled flights.
    public var data: DataPlan
    /// Your own problem, which replaces `data`.
    public private(set) var problem: (any MinibatchProblem)?
    public var algorithms: [Algorithm]?
    /// The numbers of workers, N.
    public var workers: [Int]?
    public var epochs: Int?
    public var batchSize: Int?
    public var stepSize: StepSize?
    /// The number of repeats at each N. Each compares the run with one worker, and with its twins.
    public var pairs: Int?
    /// The time to plan for, in seconds.
    public var budgetSeconds: Double?
    public var seeds: [UInt64] = [1]

    public init(_ data: DataPlan) { self.data = data }

    /// A study of your own problem. Several threads compute its gradients at the same time.
    public init(problem: any MinibatchProblem) {
        data = DataPlan(path: nil)
        self.problem = problem
    }

    /// Makes all runs and their twins. When `stop` is requested, it returns what it has. Throws `InputError` if the
    /// request or the data is unusable.
    public func run(stop: StopRequest = StopRequest()) throws -> StalenessResult {
        let plan = try ExperimentPlan([variant(stop: stop)], resuming: nil)
        let experiment = Experiment(plan.series.map(\.runs), on: plan.machine, team: plan.team)
        try experiment.run(stop: stop)
        return StalenessResult(
            records: StalenessSpeedUps(experiment.records.compactMap(\.self)).runs, notes: plan.notes.map(\.text))
    }

    private func variant(stop: StopRequest) throws(InputError) -> VariantRequest {
        func require(_ condition: Bool, _ place: String, _ problem: String) throws(InputError) {
            if !condition { throw InputError(at: place, problem) }
        }
        try require(!seeds.isEmpty && Set(seeds).count == seeds.count, "seeds", "needs at least one, and each once")
        try require(algorithms?.isEmpty != true, "algorithms", "needs at least one")
        try require(
            workers?.isEmpty != true && workers?.allSatisfy { $0 > 0 } != false, "workers", "needs positive numbers")
        try require(epochs ?? 1 > 0, "epochs", "needs a positive number")
        try require(batchSize ?? 1 > 0, "batchSize", "needs a positive number")
        try require(pairs ?? 0 >= 0, "pairs", "needs a number of at least 0")
        try require(budgetSeconds.map { $0 > 0 && $0 <= 1e9 } ?? true, "budgetSeconds", "needs a positive number")
        try data.check()
        let choice = try AlgorithmChoice(
            algorithms, focus: nil, given: [], clock: .native, purpose: .staleness, isHosted: false)
        var request = VariantRequest(data, choice, seeds: seeds, purpose: .staleness)
        request.workers = workers.map { Set($0).sorted() }
        request.problem = problem
        request.epochs = epochs
        request.batchSize = batchSize
        request.stepSizeChoice = stepSize.map { .given($0) }
        request.pairs = pairs
        request.budget = budgetSeconds
        request.stop = stop
        request.commonOptions.limitsEvaluation = true
        request.commonOptions.recordingCost = .whereCheap
        try request.check()
        return request
    }
}

/// The runs of a staleness study, and what follows from them. Its description is what `relaxed staleness` prints.
public struct StalenessResult: Sendable, CustomStringConvertible {
    /// One record for each algorithm, N and seed, with the distribution of tau.
    public let records: [RunRecord]
    /// What the plan has chosen or shortened.
    public let notes: [String]

    /// The lines of the study's table: one for each algorithm and N, with its speed-up and its price.
    public var rows: [StudyRow] { StudyReport(records).rows }

    /// Sentences on the price of N workers and its parts, and on where the time went.
    public var verdicts: [String] { StalenessFindings(records).sentences }

    public var description: String {
        if records.isEmpty { return "nothing was run\n" }
        return StudyReport(records).text + notes.map { $0.wrapped() + "\n" }.joined()
    }

    /// Saves the record that `relaxed staleness --json` writes, from which `relaxed report` draws figures.
    public func write(to path: String) throws {
        let summary = records.grouped(by: \.identity?.series).compactMap(RunSummary.init(of:))
        let file = RunRecords(byWorkers: records, summary: summary.count < records.count ? summary : nil)
        try file.write(RunEnvironment(seed: records.first?.settings.seed), to: path)
    }
}

// Derives the trials of a study's configuration from one of its runs. Any one thread may use this code.

import DataRows
import Losses
import Measurement
import Messaging
import Platform
import Training

/// Makes the options of a trial of any length, and says which threads and how much memory it needs.
///
/// A trial is a run whose step size falls to 0 at its end. A replay is a trial on one thread, with recorded delays.
struct TrialRecipe: Sendable {
    /// A histogram (pairs of a tau and its count) in which tau is always 0.
    static let noDelays: [[UInt64]] = [[0, 1]]

    /// The most memory for the past models of a replay.
    private static let mostBytesOfDelays = 256 << 20
    /// A delayed step takes at least a cache line.
    private static let fewestFloatsOfStep = 16.0
    /// From this many rows on, a fixed eighth of them is enough to judge a trial.
    private static let manyRows = 100_000
    /// One delay in this many is shortened in a replay, because the longest would take most of the memory.
    private static let rarityOfLongDelays: UInt64 = 10_000
    /// A trial with fewer epochs is nearer to half an epoch than to a whole one.
    private static let leastWholeEpoch = 0.67

    /// The memory that is free at one moment.
    struct Room {
        let bytes = availableMemoryBytes()
        let addresses = availableAddressBytes()
        let nanoseconds = monotonicNanoseconds()
    }

    let problem: any MinibatchProblem
    private(set) var workers: Int
    private(set) var options: TrainingOptions
    /// The threads that evaluate, and those of the ranks. Nil if any single thread can make the runs.
    private(set) var threads: (team: Placement, ranks: Placement?)?
    /// The rows on which a trial is evaluated: the test rows if there are any, and otherwise the training rows.
    let figures: EvaluationFigures
    private let plannedRows: Double
    private let callsHost: Bool
    private var bytes: Int

    init(_ run: PreparedRun) {
        problem = run.problem
        workers = run.needs.ranks == 1 ? 1 : run.workers
        options = run.options.withoutOutputs
        let needsOneThread = options.clock.kind.isVirtual || (!options.clock.kind.isModel && run.needs.ranks == 1)
        threads = needsOneThread ? nil : (run.placement, run.rankPlacement)
        let testRows = problem.summary.test?.rows
        let maySample = problem is any SampledProblem && run.options.targetLoss == nil
        if maySample && (testRows ?? problem.rowCount) >= Self.manyRows {
            figures = testRows == nil ? [.training, .sample] : [.heldOut, .testSample]
        } else {
            figures = testRows == nil ? .training : .heldOut
        }
        plannedRows = run.usualRows
        callsHost = run.callsHost
        bytes = run.memoryBytes
        options.attached.isTrial = true
        options.attached.annealedShare = 1
        options.derived.epochParts = nil
        options.derived.epochsOfStepSize = nil
        options.maxSeconds = nil
        options.rounds = nil
        options.steps = nil
        options.orderVariant = nil
    }

    /// The rows of one step of each worker.
    var fewestRows: Double { Double(workers) * Double(options.rowsPerUpdate) }

    var judgesSample: Bool { !figures.isDisjoint(with: [.sample, .testSample]) }

    /// Whether the step size can fall to 0 within a run of any length.
    var mayAnneal: Bool {
        let shortest = complete(rows: fewestRows, step: 1, seed: 0)
        return options.algorithm.facts.rowUse != .allRows
            && (try? TrainingRun.firstStepSize(of: problem, workers: workers, shortest)) != nil
    }

    /// How many trials that differ only in their step sizes can share one pass over the rows.
    var stepsPerPass: Int {
        TrialResult.mostStepSizes(problem, workers: workers, complete(rows: plannedRows, step: 1, seed: 0))
    }

    /// How many runs of these recipes can be made at the same time.
    static func width(of recipes: [TrialRecipe], most: Int, in room: Room = Room()) -> Int {
        guard recipes.allSatisfy({ $0.threads == nil && !$0.callsHost }) else { return 1 }
        return RunScheduler.width(
            most, bytes: recipes.map(\.bytes).max() ?? 0, workers: recipes.map(\.workers).max() ?? 1,
            freeBytes: room.bytes, freeAddresses: room.addresses)
    }

    /// The longest delay that a replay can hold in memory. It may have to keep a model for each step of the delay.
    var longestDelay: UInt64 {
        let floats = problem.hasSparseGradients ? problem.operationsPerRow * Double(options.rowsPerUpdate) : .infinity
        let bytesPerStep = 4 * max(Self.fewestFloatsOfStep, min(floats, Double(problem.parameterCount)))
        return UInt64(Double(Self.mostBytesOfDelays) / bytesPerStep)
    }

    /// Plain SGD on one thread, whose delays are drawn from `histogram`, which has pairs of a tau and its count.
    func replaying(_ histogram: [[UInt64]]) -> TrialRecipe {
        // From the longest delay downwards, skip pairs until they have more than the rare share of all updates.
        var rareCount = histogram.reduce(0) { $0 + $1[1] } / Self.rarityOfLongDelays
        var longestUsual: UInt64 = 0
        for pair in histogram.reversed() {
            if pair[1] > rareCount {
                longestUsual = pair[0]
                break
            }
            rareCount -= pair[1]
        }
        let longest = min(longestUsual, longestDelay)
        var replay = self
        replay.workers = 1
        replay.threads = nil
        // The models of four step sizes may share a pass, with four bytes for each parameter.
        replay.bytes += problem.parameterCount.multiplied(by: 16)
        replay.bytes += Int(Double(Self.mostBytesOfDelays) * Double(longest) / Double(max(1, longestDelay)))
        replay.options.algorithm = Algorithm(DelayedSGD.self)
        replay.options.attached.delays = histogram.map { [min($0[0], longest), $0[1]] }
        replay.options.exchange = ExchangeOptions()
        replay.options.needsStaleness = false
        replay.options.clock.straggler = .none
        // A host program that has only simulated runs starts no threads for its workers.
        if !(callsHost && options.clock.kind.isVirtual) { replay.options.clock = ClockOptions() }
        return replay
    }

    /// The options of a trial. A large odd multiplier puts its seed far from those of the study's other runs.
    func complete(rows: Double, step: Double, seed number: Int) -> TrainingOptions {
        var run = options(rows: rows)
        run.reseed(options.seed &+ UInt64(number + 1) &* 0xD1B5_4A32_D192_ED03)
        // Workers own random rows if they do in the long runs. With `shuffled` they own stripes of the file, so one
        // that ends late would pull the model towards its part of a sorted file.
        run.attached.reshufflesRows = workers > 1 && run.order == .shuffleOnce
        if !run.attached.reshufflesRows { run.order = .shuffled }
        run.staleness = .off
        run.clock.removePadding()
        run.stepSize = StepSize(step, annealing: options.stepSize.annealing ?? .linear())
        return run
    }

    /// The options of a run that only shows the speed and the delays of the study's own run.
    func timed(rows: Double) -> TrainingOptions {
        var run = options(rows: rows)
        // The study's run moves its rows to a random order, and then reads them in blocks.
        if run.order == .shuffleOnce { run.order = .blocks }
        return run
    }

    /// The options of a run that only measures tau. It leaves out its start-up, and its ranks never pause.
    func measuringTau(rows: Double, step: Double) -> TrainingOptions {
        var run = timed(rows: rows)
        run.stepSize.start = step
        run.stepsPerEvaluation = run.steps
        run.attached.leavesOutStartUp = true
        return run
    }

    /// The options of a run on about `rows`. Its warm-up shrinks in proportion. It has at most 1e9 epochs or steps.
    private func options(rows: Double) -> TrainingOptions {
        var run = options
        let share = min(1, rows / plannedRows)
        run.stepRule.warmUpEpochs *= share
        run.stepRule.warmUpSteps = Int(share * Double(run.stepRule.warmUpSteps))
        let epochs = rows / Double(problem.rowCount)
        run.epochs = Int(min(1e9, max(1, epochs.rounded())))
        if options.algorithm.facts.options.contains(.clock) {
            run.steps = Int(min(1e9, max(1, (rows / fewestRows).rounded())))
        } else if epochs < Self.leastWholeEpoch {
            let parts = (1 / epochs).rounded()
            run.derived.epochParts = Int(parts)
            run.attached.annealedShare = 1 / parts
        }
        return run
    }
}

// Chooses how long the runs of a repeat train, so that all use equally many rows. Runs on the coordinator's thread.

internal import DataRows
internal import Measurement

/// The length of all runs in the repeats of one finished run. A run that stopped at a lucky dip of its loss would bias
/// a comparison, so repeats have no stop rules. They train for about as long as the finished run did, or until their
/// step size has fallen.
struct RepeatLength {
    /// A diverged run does not show when it would have met its stop rule. Its repeats train for at least this many
    /// epochs, if the run was planned for as many.
    private static let epochsAfterDivergence = 20.0
    /// The largest number of epochs that the options accept.
    private static let mostEpochs = 1e9

    /// A limit on the epochs; `.max` if the repeats train for as long as the run was planned.
    private(set) var epochs = Int.max
    /// If set, the repeats train on only the first of this many equal parts of an epoch.
    private(set) var epochParts: Int?
    /// Whether no stop rule could end the finished run, so that the first repeat can have its seed.
    let includesFinishedRun: Bool

    /// `epochsAloneInTime` returns the epochs that one worker makes within the run's time limit.
    init(of run: RunPlan, _ record: RunRecord, epochsAloneInTime: () throws -> Double) rethrows {
        let options = run.options
        let watchesLoss = options.hasTarget || options.patience != nil
        let hasDiverged = record.status == .diverged
        let isTimeLimited = record.status == .timeLimit || (hasDiverged && options.maxSeconds != nil)
        epochParts = options.derived.epochParts
        includesFinishedRun = !watchesLoss && !isTimeLimited
        guard !includesFinishedRun, record.status != .completed else { return }
        // Early in an annealed schedule, the run with the larger step would look worse, although it ends equally well.
        if options.stepSize.annealing != nil && !isTimeLimited { return }

        var wantedEpochs = record.points.last?.epoch ?? 1
        if hasDiverged { wantedEpochs = max(2 * wantedEpochs, Self.epochsAfterDivergence) }
        // In real time, one worker could otherwise take N times the limit.
        if isTimeLimited && run.hasThreads { wantedEpochs = min(wantedEpochs, try epochsAloneInTime()) }
        epochs = Int(min(Self.mostEpochs, max(1, wantedEpochs.rounded())))
        // A length below one epoch becomes a part of an epoch.
        let mostParts = run.problem.mostEpochParts(
            workers: run.workers, rowsAtOnce: max(options.rowsPerUpdate, RowOrder.blockRows))
        let parts = Int(min(Double(mostParts), (1 / wantedEpochs).rounded()))
        if parts > (epochParts ?? 1) { epochParts = parts }
    }

    /// The updates of a run of this length, if each takes one minibatch.
    func updates(of plan: RunParts) -> Int {
        let rows = Double(plan.run.rowCount) * (epochParts.map { 1 / Double($0) } ?? Double(epochs))
        return Int((min(rows, plan.plannedRows) / Double(plan.run.options.rowsPerUpdate)).rounded())
    }
}

extension MinibatchProblem {
    /// The most parts into which an epoch may be divided, if a worker takes `rowsAtOnce` rows as one block or
    /// minibatch. Each worker then has 16 of them in a part, so rounding hardly changes its length.
    package func mostEpochParts(workers: Int, rowsAtOnce: Int) -> Int { max(1, rowCount / workers / rowsAtOnce / 16) }
}

// Estimates the processor time of the pilot's trials. The main thread uses this code.

internal import Measurement
internal import Messaging
internal import Training

/// The seconds that the parts of a trial take on a typical core.
///
/// They follow from counted work and not from a clock, so a pilot gives the same result on every machine. They can be
/// off by a factor of two.
struct TrialCost {
    /// Nothing is known about a host program's code, so a minibatch that calls it counts as slow.
    private static let hostSeconds = 2e-3
    private static let secondsPerMessage = 1e-6
    private static let secondsPerByte = 0.3e-9
    private static let secondsPerRank = 150e-6
    private static let secondsPerNewByte = 0.5e-9

    /// The time to create the ranks, and to fill their memory.
    let setUp: Double
    /// The time to train on one row, with its share of the steps and messages.
    let perTrainedRow: Double
    let perEvaluatedRow: Double

    /// `callsHost` says whether the steps use an algorithm, a codec or an optimizer of a host program.
    init(of trial: RunRequest, _ needs: RunNeeds, callsHost: Bool) {
        let work = needs.work
        let batchSize = Double(trial.options.rowsPerUpdate)
        let hasHostedProblem = trial.problem is HostedProblem
        let secondsPerOperation = work.usesMatrixProducts ? 0.05e-9 : 0.25e-9
        // A model with several outputs or layers takes much longer for its exponentials and its short loops.
        let isSingleScore = trial.problem.parameterCount <= trial.problem.summary.train.features + 1
        let rowOverhead = isSingleScore || work.usesMatrixProducts ? 20e-9 : 80e-9
        let rowSeconds = rowOverhead + trial.problem.operationsPerRow * secondsPerOperation
        perEvaluatedRow = hasHostedProblem ? Self.hostSeconds / batchSize / 3 : rowSeconds / 2
        guard !callsHost && !hasHostedProblem else {
            setUp = 0
            perTrainedRow = Self.hostSeconds / batchSize
            return
        }
        setUp = Double(needs.ranks) * Self.secondsPerRank + Double(needs.bytes) * Self.secondsPerNewByte
        let secondsPerParameter = needs.coding == nil ? 0.5e-9 : 0.8e-9
        let passSeconds = work.passes * Double(trial.problem.parameterCount) * secondsPerParameter
        var stepSeconds = passSeconds + work.bytes * Self.secondsPerByte
        if trial.options.clock.kind.isVirtual { stepSeconds += (1 + work.messages) * Self.secondsPerMessage }
        perTrainedRow = rowSeconds + stepSeconds / batchSize
    }
}

// Estimates the processor time of a run or a trial. The main thread uses this code.

internal import Measurement
internal import Messaging
internal import Training

/// The seconds that the parts of a run take on a typical core.
///
/// They follow from counted work and not from a clock, so a pilot and a study's plan are the same on every machine. They
/// can be off by a factor of two.
struct RunCost {
    /// A minibatch that calls a host program, such as one of a small model in PyTorch.
    private static let hostSeconds = 3e-4
    private static let secondsPerMessage = 1e-6
    private static let secondsPerByte = 0.3e-9
    private static let secondsPerRank = 150e-6
    private static let secondsPerNewByte = 0.5e-9

    /// The time to create the ranks, and to fill their memory.
    let setUp: Double
    /// The time to train on one row, with its share of the steps and messages.
    let perTrainedRow: Double
    /// The time of the gradient alone.
    let perPlainRow: Double
    let perEvaluatedRow: Double

    /// `callsHost` says whether the steps use an algorithm, a codec or an optimizer of a host program.
    init(of problem: any MinibatchProblem, _ options: TrainingOptions, _ needs: RunNeeds, callsHost: Bool) {
        let work = needs.work
        let batchSize = Double(options.rowsPerUpdate)
        let hasHostedProblem = problem is HostedProblem
        let secondsPerOperation = work.usesMatrixProducts ? 0.05e-9 : 0.25e-9
        // A model with several outputs or layers takes much longer for its exponentials and its short loops.
        let isSingleScore = problem.parameterCount <= problem.summary.train.features + 1
        let rowOverhead = isSingleScore || work.usesMatrixProducts ? 20e-9 : 80e-9
        perPlainRow = rowOverhead + problem.operationsPerRow * secondsPerOperation
        perEvaluatedRow = hasHostedProblem ? Self.hostSeconds / batchSize / 3 : perPlainRow / 2
        guard !callsHost && !hasHostedProblem else {
            setUp = 0
            perTrainedRow = Self.hostSeconds / batchSize
            return
        }
        setUp = Double(needs.ranks) * Self.secondsPerRank + Double(needs.bytes) * Self.secondsPerNewByte
        let secondsPerParameter = needs.coding == nil ? 0.5e-9 : 0.8e-9
        let passSeconds = work.passes * Double(problem.parameterCount) * secondsPerParameter
        var stepSeconds = passSeconds + work.bytes * Self.secondsPerByte
        if options.clock.kind.isVirtual { stepSeconds += (1 + work.messages) * Self.secondsPerMessage }
        perTrainedRow = perPlainRow + stepSeconds / batchSize
    }
}

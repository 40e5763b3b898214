// Counts the work of an algorithm whose loop the run does not know. The thread of all ranks uses it, and the coordinator in
// pauses.

internal import Messaging
internal import Platform

/// An algorithm for which the run assumes nothing about the gradients and the staleness of a step.
protocol CountingAlgorithm: MessageAlgorithm {
    var count: WorkCount { get }
    /// The steps of the schedule in one of `TrainingOptions.rounds`.
    var stepsPerRound: Int { get }
    /// How many tasks each rank can have in flight.
    var lanes: Int { get }

    /// Adds what this process has found out about the loop, for process 0.
    func addFindings(to letter: inout ControlMessage)
    /// Throws if the findings contradict those of this process.
    func takeFindings(from letter: inout ControlMessage) throws(InputError)
}

/// What the ranks of one run have done so far.
final class WorkCount: @unchecked Sendable {
    // Sendable: only one rank runs at a time, and the coordinator only in pauses.

    /// The minibatch gradients that workers have begun and no server has dropped, and those whose time has passed.
    var (begun, computed) = (0, 0)
    /// Those of them that were computed before the model that is evaluated now.
    var evaluated = 0
    /// The bytes of messages that do not grow with the model.
    var fixedBytes = 0
    /// Whether the times at which messages arrived could change what a rank received.
    var hasRaced = false
}

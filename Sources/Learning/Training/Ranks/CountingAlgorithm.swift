// Counts the work of an algorithm whose loop is unknown to the library. A single thread runs all ranks and updates the
// counts, and the coordinator reads them in pauses.

internal import Messaging
internal import Platform

/// An algorithm whose progress is measured by counting its gradients, because the run cannot assume how many gradients
/// a step has, or how stale they are.
protocol CountingAlgorithm: MessageAlgorithm {
    var count: WorkCount { get }
    /// The number of scheduled steps in one round (`TrainingOptions.rounds`).
    var stepsPerRound: Int { get }
    /// The number of tasks that each rank can run concurrently.
    var lanes: Int { get }

    /// Adds this process's observations of the algorithm's loop to a message for process 0.
    func addFindings(to message: inout ControlMessage)
    /// Reads another process's observations. Throws if they contradict those of this process.
    func takeFindings(from message: inout ControlMessage) throws(InputError)
}

/// Counters of the work that the ranks of one run have done so far.
final class WorkCount: @unchecked Sendable {
    // Sendable: only one rank runs at a time, and the coordinator only in pauses.

    /// The number of minibatch gradients that workers have started, minus those that a server has dropped.
    var begun = 0
    /// The number of minibatch gradients that are finished.
    var computed = 0
    /// The number of gradients that the current model includes.
    var evaluated = 0
    /// The bytes sent in messages whose size does not depend on the size of the model.
    var fixedBytes = 0
    /// Whether the arrival times of messages could have changed what a rank received.
    var hasRaced = false
}

// Defines algorithms whose workers submit arbitrary messages to a server in another process.

internal import Messaging

/// An algorithm whose server handles its workers' messages with a function of its own.
protocol SubmittingAlgorithm: MessageAlgorithm {
    /// Returns the function with which the server's process handles each `Window.submit`.
    func handler(on server: RankWorker, _ schedule: RankSchedule) throws -> Submission.Handler
}

// Defines algorithms whose server, in another process, applies messages of any form. Any thread may use them.

internal import Messaging

protocol SubmittingAlgorithm: MessageAlgorithm {
    /// What the process of the window does with each `Window.submit`.
    func handler(on server: RankWorker, _ schedule: RankSchedule) throws -> Submission.Handler
}

// Defines the stages of an update of Hogwild that has a whole gradient. The worker's thread uses this code.

/// One worker's gradient. The minibatch is the first `rows` of `SharedWorker.batchRows`.
protocol WorkerGradient: AnyObject {
    /// Reads the minibatch's parameters from the shared model. `upcoming` is the row after the minibatch, if known.
    func read(rows: Int, upcoming: Int?)
    /// Computes the step, with clipping and the optimizer. Returns false if the gradient is not finite.
    func compute(rows: Int, stepSize: Float) -> Bool
    /// Multiplies the computed step.
    func scaleStep(by factor: Float)
    /// Adds the step to the shared model.
    func write()

    /// Makes a second copy, to measure the gradient error: how much the gradient changes between read and write.
    func readAgain()
    /// Both copies, as whole vectors. Valid only if the run measures the gradient error.
    var copies: (read: UnsafeMutablePointer<Float>, again: UnsafeMutablePointer<Float>) { get }
    /// Whether `compute` reads the shared model, instead of `read`.
    var readsWhileComputing: Bool { get }
    /// For a host program's model: the writes that were watched, and how many of them overwrote another worker's.
    var watched: (writes: UInt64, lost: UInt64) { get }
}

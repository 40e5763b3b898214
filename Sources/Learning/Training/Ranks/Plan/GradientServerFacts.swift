// Defines what the ranks know about a server that applies gradients.

/// The facts about a `GradientServerAlgorithm` that its ranks need for their buffers, windows and records.
struct GradientServerFacts: Sendable {
    /// Whether waiting workers get the model's lock in the order of their arrival.
    let hasFairLock: Bool
    /// Whether that lock is a mutex, on which waiting workers sleep.
    let hasMutex: Bool
    /// Whether a worker needs an x and a gradient with all parameters.
    let needsOwnVectors: Bool
    /// How the step size depends on the staleness.
    let delayed: DelayedStep
    let gradientsPerUpdate: Int
    /// The number of gradients that each worker has in flight.
    let pipelined: Int
}

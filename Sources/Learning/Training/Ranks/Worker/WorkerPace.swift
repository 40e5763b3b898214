// Converts one worker's steps into the progress of the whole run. The worker's thread uses this code.

/// Finds a worker's position in the step size schedule, if it makes local steps between its updates of the server.
///
/// The position is the mean step count of all workers. A worker learns it at each of its updates, and extrapolates in
/// between.
struct WorkerPace {
    /// The number of a worker's steps in one update.
    private let stepsPerUpdate: Double
    private let workers: Double
    /// The updates of all workers when this worker last saw them.
    private var updatesSeen: UInt64 = 0
    /// The mean number of steps that the workers make while this one makes one.
    private var ratio = 1.0

    init(stepsPerUpdate: Int, workers: Int) {
        self.stepsPerUpdate = Double(stepsPerUpdate)
        self.workers = Double(workers)
    }

    /// The position in the schedule after this worker has made `steps`, and has seen `updates` updates by all workers.
    mutating func place(after steps: UInt64, updates: UInt64) -> UInt64 {
        if updates != updatesSeen && steps > 0 {
            updatesSeen = updates
            let mean = Double(updates) * stepsPerUpdate / workers
            // If this worker is within one update of the mean, it keeps its own count. Equally fast workers therefore
            // use equal step sizes.
            ratio = abs(mean - Double(steps)) < stepsPerUpdate ? 1 : mean / Double(steps)
        }
        return UInt64((ratio * Double(steps)).rounded())
    }
}

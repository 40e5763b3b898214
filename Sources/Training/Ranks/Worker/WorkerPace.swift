// Converts one worker's steps into the progress of the whole run. The worker's thread uses this code.

/// The place in the step size schedule of a worker that makes steps of its own between the run's updates.
///
/// The place is the mean number of steps of all workers. A worker learns it at its updates, and extrapolates in between.
struct WorkerPace {
    /// The number of a worker's steps in one update.
    private let stepsPerUpdate: Double
    private let workers: Double
    /// The updates of all workers when this worker last saw them.
    private var updates: UInt64 = 0
    /// The mean steps of all workers for each step of this one.
    private var ratio = 1.0

    init(stepsPerUpdate: Int, workers: Int) {
        self.stepsPerUpdate = Double(stepsPerUpdate)
        self.workers = Double(workers)
    }

    /// The place of a worker that has made `steps`, and has seen `updates` of all workers.
    mutating func place(after steps: UInt64, updates: UInt64) -> UInt64 {
        if updates != self.updates && steps > 0 {
            self.updates = updates
            let mean = Double(updates) * stepsPerUpdate / workers
            // Equally fast workers are less than one update apart. They keep their own counts, and so equal step sizes.
            ratio = abs(mean - Double(steps)) < stepsPerUpdate ? 1 : mean / Double(steps)
        }
        return UInt64((ratio * Double(steps)).rounded())
    }
}

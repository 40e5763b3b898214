// Computes the step size of a worker on a shared model. The worker's thread uses this code.

extension SharedWorker {
    /// The step size per row of this worker's next update.
    func stepSizePerRow(_ stepSize: EpochStepSize) -> Double {
        Double(stepSize.value(updates &* UInt64(workers))) / Double(fullBatch)
    }
}

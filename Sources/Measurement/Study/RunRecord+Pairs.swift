// Defines the part of a run record that compares the run with its twins. Any thread may use these plain values.

extension RunRecord {
    /// A run with stale gradients and its twin. The twin trains on one thread with fresh gradients. It has the run's
    /// rows in the order in which they were applied, its step sizes and its first model.
    package struct Pair: Codable, Sendable, Equatable {
        package struct Result: Codable, Sendable, Equatable {
            /// The final loss; nil if the training diverged, or if it was not needed.
            package let loss: Double?
            package let hasDiverged: Bool
            /// Nil for a twin, which is not timed.
            package let rowsPerSecond: Double?

            package init(loss: Double?, hasDiverged: Bool, rowsPerSecond: Double? = nil) {
                self.loss = hasDiverged ? nil : loss
                self.hasDiverged = hasDiverged
                self.rowsPerSecond = rowsPerSecond
            }
        }

        package let stale: Result
        package let twin: Result
        /// The loss of a twin that has the rows in the order of one worker, and the speed of one worker that is no
        /// straggler. Nil if the run itself has one worker, or if its settings need several.
        package let oneWorker: Result?

        package init(stale: Result, twin: Result, oneWorker: Result?) {
            self.stale = stale
            self.twin = twin
            self.oneWorker = oneWorker
        }
    }

    /// The pairs that `relaxed staleness` made for this run. The first has the run itself, and the others repeat it
    /// with other seeds.
    package var pairs: [Pair] {
        get { figures["pairs"] ?? [] }
        set { figures["pairs"] = newValue.isEmpty ? nil : newValue }
    }

    /// For a single worker under `--straggler`: its speed in a control run without that option.
    package var undisturbedRowsPerSecond: Double? {
        get { figures["undisturbedRowsPerSecond"] }
        set { figures["undisturbedRowsPerSecond"] = newValue }
    }
}

extension [RunRecord.Pair] {
    /// What staleness did to the loss. Nil if there are no pairs, or if a run of one has diverged.
    package var cost: LossChange? { LossChange(map { ($0.stale.loss, $0.twin.loss) }) }

    /// What the workers' order of the rows did to the loss, compared with the order of one worker.
    package var effectOfOrder: LossChange? {
        let tested = filter { $0.oneWorker?.loss != nil || $0.oneWorker?.hasDiverged == true }
        return LossChange(tested.map { ($0.twin.loss, $0.oneWorker?.loss) })
    }

}

// Defines the part of a run record that compares the run with one worker and with its twins. A twin repeats the run on
// one thread, without staleness.

extension RunRecord {
    /// One repeat of a run, with the runs that explain its loss. All have the same seed, and train on equally many
    /// rows. Each of `baseline`, `oneWorker`, `twin` and `stale` differs from the one before it in one respect.
    package struct Repeat: Codable, Sendable, Equatable {
        package struct Result: Codable, Sendable, Equatable {
            /// The final loss; nil if the training diverged, or if it was not needed.
            package let loss: Double?
            package let hasDiverged: Bool
            /// Nil for a twin, which is not timed.
            package var rowsPerSecond: Double?
            /// The passes over the rows that a timed run has made.
            package var epochs: Double?
            /// The mean tau of the run itself.
            package var meanStaleness: Double?

            package init(loss: Double?, hasDiverged: Bool, rowsPerSecond: Double? = nil) {
                self.loss = hasDiverged ? nil : loss
                self.hasDiverged = hasDiverged
                self.rowsPerSecond = rowsPerSecond
            }
        }

        /// The run itself.
        package let stale: Result
        /// The run on one thread with fresh gradients. It has the run's rows in the order in which they were applied,
        /// its step sizes and its first model. Nil if the algorithm has no twin.
        package let twin: Result?
        /// Two results in one. Its loss is that of a second twin, which takes the rows in the order of one worker. Its
        /// speed is that of one worker that is no straggler. Nil if the run itself has one worker.
        package let oneWorker: Result?
        /// One worker without delays, with the step sizes that one worker would get. Nil if one worker could
        /// not train on equally many rows.
        package let baseline: Result?

        package init(stale: Result, twin: Result?, oneWorker: Result?, baseline: Result?) {
            self.stale = stale
            self.twin = twin
            self.oneWorker = oneWorker
            self.baseline = baseline
        }
    }

    /// The repeats that `relaxed staleness` made for this run. The first has the run's own seed, unless a stop rule
    /// could end the run. Records store them under the name `pairs`.
    package var repeats: [Repeat] {
        get { pairs }
        set { pairs = newValue }
    }

    /// Pairs of a tau and its count, over the runs of all `repeats`. Without repeats, it is the run's own histogram.
    package var allDelays: [[UInt64]] { delaysOfRepeats ?? staleness.all.histogram }

    /// Adds histograms, which are lists of pairs [tau, count], to `delaysOfRepeats`.
    package mutating func addDelays(ofRepeats histograms: ArraySlice<[[UInt64]]>) {
        let earlier = delaysOfRepeats ?? []
        var counts: [UInt64: UInt64] = [:]
        for pair in earlier + histograms.joined() where pair.count == 2 { counts[pair[0], default: 0] &+= pair[1] }
        delaysOfRepeats = counts.isEmpty ? nil : counts.sorted { $0.key < $1.key }.map { [$0.key, $0.value] }
    }

    /// Whether runs of these lengths have trained on about equally many rows. Whole minibatches and rounds rarely allow
    /// exactly the same number.
    package static func areEquallyLong(_ epochs: Double, _ otherEpochs: Double) -> Bool {
        abs(epochs - otherEpochs) <= 0.05 * max(epochs, otherEpochs)
    }
}

/// The excess loss over one worker (`price`), and its three factors. Each is nil if there are no repeats, or if one of
/// its runs has diverged or is missing.
extension [RunRecord.Repeat] {
    /// The loss of the run over that of one worker: the product of `effectOfSteps`, `effectOfOrder` and `cost`.
    package var price: LossChange? { LossChange(map { ($0.stale.loss, $0.baseline?.loss) }) }

    /// What the run's step sizes did to the loss, compared with those of one worker.
    package var effectOfSteps: LossChange? { LossChange(map { (($0.oneWorker ?? $0.twin)?.loss, $0.baseline?.loss) }) }

    /// What the workers' order of the rows did to the loss, compared with the order of one worker.
    package var effectOfOrder: LossChange? {
        // A repeat has tested the order only if it has a result for one worker.
        let tested = filter { $0.oneWorker?.loss != nil || $0.oneWorker?.hasDiverged == true }
        return LossChange(tested.map { ($0.twin?.loss, $0.oneWorker?.loss) })
    }

    /// What staleness did to the loss.
    package var cost: LossChange? { LossChange(map { ($0.stale.loss, $0.twin?.loss) }) }
}

// Estimates how much one setting changed the loss, from pairs of runs.

/// The difference between the losses of paired runs, with its error.
package struct LossChange: Sendable {
    /// Added to both losses of a ratio, because the hinge loss can reach 0.
    private static let tiny = 1e-12

    /// The loss minus that of the control.
    package let difference: SampleMean
    /// The loss divided by that of the control. Near the limit of stability, the differences span decades and their
    /// mean is too uncertain to decide anything. The mean of the logarithms is not, so verdicts rest on this ratio.
    package let ratio: MeanRatio

    /// Nil if there are no pairs, or if a loss is missing or negative.
    package init?(_ pairs: [(loss: Double?, control: Double?)]) {
        let known = pairs.compactMap { pair in pair.loss.flatMap { loss in pair.control.map { (loss, $0) } } }
        guard known.count == pairs.count, known.allSatisfy({ min($0, $1) >= 0 }),
            let difference = SampleMean(known.map { $0 - $1 }),
            let ratio = MeanRatio(known.map { ($0 + Self.tiny) / ($1 + Self.tiny) })
        else { return nil }
        self.difference = difference
        self.ratio = ratio
    }
}

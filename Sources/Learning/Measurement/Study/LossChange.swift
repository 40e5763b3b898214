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
        var known: [(loss: Double, control: Double)] = []
        for pair in pairs {
            guard let loss = pair.loss, let control = pair.control, min(loss, control) >= 0 else { return nil }
            known.append((loss, control))
        }
        guard let difference = SampleMean(known.map { $0.loss - $0.control }),
            let ratio = MeanRatio(known.map { ($0.loss + Self.tiny) / ($0.control + Self.tiny) })
        else { return nil }
        self.difference = difference
        self.ratio = ratio
    }
}

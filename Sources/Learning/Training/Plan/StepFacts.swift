// Defines what an algorithm says about its step size `auto`, and the result of resolving it.

public import Measurement
internal import Platform

/// The properties of an algorithm's steps that affect the step size `auto`.
struct StepFacts {
    /// The algorithm's own value for `auto`, which overrides the problem's value.
    var ownSize: Double?
    /// The expected mean tau if each worker has its own core; nil if the algorithm never has stale gradients.
    var staleness: Double?
    /// The number of rows that a step averages, if that is more than one minibatch.
    var rowsInMean: Int?
    /// A safety factor on the curvature of a neural network with the squared loss. An algorithm needs this factor if a
    /// step that has overshot is applied again, through the algorithm's state or its messages.
    /// `Bench/Checks/default-steps` checks the values.
    var curvatureFactor: Double?
}

/// An algorithm that needs a different step size `auto` than plain SGD does.
protocol AdjustsAutomaticStep {
    func stepFacts(workers: Int) throws(InputError) -> StepFacts
}

/// A step size in which `auto` has been replaced by a number.
struct ResolvedStepSize {
    var size: StepSize
    /// Why `auto` is smaller than usual; nil if it is not.
    var limit: RunRecord.StepLimit?
}

extension RunRecord {
    /// Explains why the step size `auto` was lowered. If staleness is the reason, the new size is 1 / (curvature x
    /// expected staleness). Otherwise it is 2 / curvature.
    public struct StepLimit: Codable, Sendable, Equatable {
        /// The step size `auto` of one worker.
        public let unlimitedStepSize: Double
        /// The estimated largest eigenvalue of the objective's second derivative.
        public let curvature: Double
        /// The expected mean tau; 0 if the step size was lowered because of the curvature alone.
        public let expectedStaleness: Double

        /// The entry for the record. `isAssumed` means that the curvature was not estimated, but taken as 1 / `auto`.
        func figure(isAssumed: Bool) -> AlgorithmFigure {
            let curvatureText: FigureText = """
                this problem needs a smaller step than the usual \(.number(unlimitedStepSize, digits: 3)): \
                2 / curvature \(.number(curvature, digits: 3))
                """
            let stalenessText: FigureText = """
                stale gradients need a smaller step than one worker's \(.number(unlimitedStepSize, digits: 3)): \
                1 / (\(isAssumed ? "assumed " : "")curvature \(.number(curvature, digits: 3)) \
                x tau \(.number(expectedStaleness, digits: 3)))
                """
            let isForStaleness = expectedStaleness > 0
            var summary: FigureText = "lowered for \(isForStaleness ? "stale gradients" : "this problem's curvature")"
            if isForStaleness && isAssumed { summary += ", with an assumed curvature" }
            let text = isForStaleness ? stalenessText : curvatureText
            return AlgorithmFigure("stepLimit", self, text: text, isRemark: true).summarised(
                under: .stepSize, as: summary)
        }
    }
}

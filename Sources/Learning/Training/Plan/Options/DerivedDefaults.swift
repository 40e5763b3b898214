// Defines what a run remembers about how its defaults were chosen.

/// How the defaults of a run came about. Later decisions, such as the automatic step size, depend on it.
package struct DerivedDefaults: Sendable {
    /// If set, the first epoch is divided into this many equal parts, and the run ends after the first part.
    package var epochParts: Int?
    /// B divided by the algorithm's usual batch size. It is below 1 if the default was lowered for lack of rows.
    package var shareOfUsualBatch = 1.0
    /// The number of epochs for which the default `stepSize` was chosen; nil if the step size is not a default. If
    /// `steps` makes the run longer than this, the step size decays more slowly.
    package var epochsOfStepSize: Int?
    /// The default step size that `RunDefaults` chose; nil if it chose none.
    package var usualStepSize: StepSize?
}

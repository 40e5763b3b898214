// Defines an entry of the log of updates.

/// One update of the model: which worker made it, at which version its gradient was computed, and how many updates came
/// before it.
public struct UpdateLogEntry: Sendable, Equatable, BitwiseCopyable {
    /// The rank of the worker that computed the gradient.
    public let worker: Int
    /// The index of the part of the model, if that is split over several windows of servers; otherwise 0.
    public let chunk: Int
    /// The number of the worker's minibatch, from 0.
    public let minibatch: UInt64
    /// D(t): the number of updates applied before the read.
    public let readVersion: UInt64
    /// t: the number of updates applied before this one.
    public let writeVersion: UInt64
    /// The number of this gradient within its update, from 0, if an update takes several.
    public let part: Int
    /// gamma, before it is adapted to the delay. Hogwild logs neither this nor the times, which are then NaN.
    public let stepSize: Float
    /// The time of the read on a modelled clock. It has no meaning under the native clock.
    public let readSeconds: Double
    /// The time of the update on a modelled clock. Under the native clock, it is the time at which this entry was made.
    public let writeSeconds: Double
}

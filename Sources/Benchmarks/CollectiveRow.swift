// Stores the measurements of one collective at one size. Any thread may use it.

/// One collective at one size.
package struct CollectiveRow: Sendable {
    package let algorithm: SweptCollective
    package let workers: Int
    package let bytes: Int
    package let iterations: Int
    /// On the native clock, the time of an iteration is the mean of the ranks' times. On modelled clocks it is the time
    /// until the last rank has finished.
    package let seconds: Samples
    /// The largest delay, in each iteration, with which a wait for the wall clock ended. Empty on other clocks.
    package let lateSeconds: [Double]
    /// The number of wrong elements in a separate, checked run; nil if there was none.
    package let wrong: Int?
    /// The memcpy rate of the slowest worker while all workers copy vectors of this size; nil on modelled clocks and for
    /// size 0.
    package let copyBytesPerSecond: Double?
    /// The median time that the switch model predicts. Modelled clocks only.
    package let predictedSeconds: Double?
}

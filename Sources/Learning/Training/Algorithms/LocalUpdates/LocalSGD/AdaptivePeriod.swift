// Shortens the period of local-sgd as the run converges. The thread of each rank has its own copy.

internal import Messaging

/// Adapts H, the number of local steps between two averages: H = ceil(H_0 G / G_0), but never longer than before. G is
/// the norm of the mean gradient over the latest H_0 or more steps, and G_0 is its first value.
///
/// This is the rule of AdaComm (Wang and Joshi 2019), H = ceil(H_0 sqrt(f / f_0)), with the gradient's norm for
/// sqrt(f): near a minimum of 0 the two are proportional. G follows from the distance between two averages, so all
/// ranks choose the same H without any message.
struct AdaptivePeriod: Sendable {
    /// The initial period H_0.
    let first: Int
    /// The current period H.
    private(set) var steps: Int
    /// The number of averages so far.
    private(set) var averages = 0
    /// G_0; nil until it is measured.
    private var firstNorm: Double?
    /// The number of steps since G was last measured.
    private var stepsSinceMeasurement = 0
    /// The sum of the step sizes of those steps.
    private var stepSizeSum = 0.0

    init(first: Int) {
        self.first = first
        steps = first
    }

    /// Call this after each local step, with its step size.
    mutating func note(step size: Float) {
        stepsSinceMeasurement += 1
        stepSizeSum += Double(size)
    }

    /// Call this after each average, with the averaged model x. `anchor` stores the average at which G was last
    /// measured; initialise it with x_0.
    mutating func note(average x: Vector, anchor: Vector) {
        averages += 1
        // Over fewer steps, G would be mostly the noise of the minibatches.
        guard stepsSinceMeasurement >= first else { return }
        // The distance that the model has moved, divided by the sum of the step sizes, is G.
        anchor.add(-1, times: x)
        let norm = anchor.sumOfSquares.squareRoot() / stepSizeSum
        anchor.copy(from: x)
        stepsSinceMeasurement = 0
        stepSizeSum = 0
        firstNorm = firstNorm ?? norm
        let wanted = (Double(first) * (norm / firstNorm!)).rounded(.up)
        if wanted < Double(steps) { steps = max(1, Int(wanted)) }
    }
}

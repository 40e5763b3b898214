// Predicts the time of many steps from the time of the first ones.

/// Extrapolates the time of a long run from its first steps. The very first ones may be slower or faster than all later
/// steps, so the time per step is taken from the second half of the given steps.
struct SteadyPace {
    private let count: Int
    private let seconds: Double
    /// Seconds from one step to the next: the mean over the second half of the given steps.
    let step: Double

    /// `seconds(n)` must return the time of the first n steps. It is called for `count` steps and for half as many.
    /// `count` must be at least 2.
    init(of count: Int, seconds: (Int) -> Double) {
        let half = seconds(count / 2)
        let all = seconds(count)
        self.count = count
        self.seconds = all
        step = (all - half) / Double(count - count / 2)
    }

    /// The extrapolated time of `steps` steps. `steps` must be at least the `count` that was passed to `init`.
    func seconds(of steps: Int) -> Double { seconds + Double(steps - count) * step }
}

// Predicts how long a step of an algorithm takes on a modelled clock, and how many bytes it sends, without running the
// algorithm.

internal import Collectives
internal import DataRows
package import Graphs
internal import Messaging
package import Platform
internal import SwitchModel

/// Predicted properties of a run's steps, such as their time and the bytes that they send.
package struct StepForecast: Sendable {
    /// The number of minibatch gradients per step. It is N for synchronous workers, and the gradients per update for
    /// asynchronous ones.
    package var gradients = 1
    /// How many of these gradients the step averages.
    package var gradientsTaken = 1
    /// Steps from one exchange to the next.
    package var period = 1
    /// Seconds per step in a long run, including stragglers. Nil if this cannot be predicted, and under the native
    /// clock.
    package var seconds: Double?
    /// Bytes that all ranks together send in a step; nil if `seconds` is nil.
    package var bytes: Double?
    /// The codec for gradients, as the command line names it.
    package var codec: String?
    /// The collective that the run would choose for its network; nil if it has no such choice.
    package var chosenCollective: String?
    /// An upper bound on tau, if the algorithm guarantees one.
    package var largestStaleness: Int?
    /// The mixing matrix W, if the algorithm averages models with one.
    package var mixing: Mixing?
    /// The number of steps until a worker's update has reached all models. Only set if the algorithm has no mixing
    /// matrix W from which this number follows.
    package var stepsUntilMixed: Int?

    /// The number of ranks beyond the workers.
    package var servers = 0

    /// The forecast for a single worker, which sends nothing.
    package init() {}
}

extension TrainingRun {
    /// The forecast for a run, made without reading its data.
    ///
    /// The time comes from communication patterns, programs or server loads on the switch. It requires a modelled clock
    /// with a computation time. It treats all chunks as equally long, although they can differ by one float. It
    /// estimates the sizes of variable-length messages from normally distributed numbers. Throws the errors that the
    /// run would throw.
    package static func forecast(
        problem: any MinibatchProblem, workers: Int, options: TrainingOptions
    ) throws(InputError) -> StepForecast {
        let plan = try RunPlan.checked(problem, workers: workers, options)
        let made = try options.algorithm.make(for: plan)
        var forecast = StepForecast()
        guard case .byMessages(let algorithm) = plan.executionMode(of: made) else { return forecast }
        forecast.gradients = plan.steps(of: algorithm).gradients
        forecast.servers = max(0, algorithm.ranks(workers: plan.workers) - plan.workers)
        forecast.largestStaleness = algorithm.largestStaleness
        forecast.gradientsTaken = algorithm.gradientsTaken ?? forecast.gradients
        forecast.mixing = algorithm.mixing
        forecast.stepsUntilMixed = algorithm.stepsUntilMixed
        let shape = algorithm.exchange
        forecast.codec = shape.codec
        forecast.chosenCollective = shape.chosenCollective
        forecast.period = shape.period
        let predicted = options.clock.computeSeconds.flatMap { seconds in
            plan.pricing(shape, ranks: algorithm.ranks(workers: plan.workers), computeSeconds: seconds)?.forecast()
        }
        forecast.seconds = predicted?.seconds
        forecast.bytes = predicted.map { $0.megabytes * 1e6 }
        return forecast
    }

    /// The rows of each of N workers, if each worker has its own part of the data. Throws if `options.partitioning`
    /// does not suit the data.
    package static func workerRows(
        problem: any MinibatchProblem, workers: Int, options: TrainingOptions
    ) throws(InputError) -> [[Range<Int>]] {
        let plan = RunPlan(problem: problem, workers: workers, options: options)
        guard let assigned = try plan.partitions() else {
            return (0..<workers).map { plan.partition(ofWorker: $0).chunks }
        }
        return (0..<workers).map { worker in
            assigned.rows(of: worker).reduce(into: [Range<Int>]()) { ranges, row in
                let row = Int(row)
                if let last = ranges.last, last.upperBound == row {
                    ranges[ranges.count - 1] = last.lowerBound..<row + 1
                } else {
                    ranges.append(row..<row + 1)
                }
            }
        }
    }
}

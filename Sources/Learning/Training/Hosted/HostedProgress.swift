// Measures the progress of a host program's algorithm. It converts the number of computed gradients into steps of the
// run's schedule, which decide the step sizes, the evaluations and the end of the run.
//
// A loop that computes no gradients still makes progress, so that every run ends. `WorkCount.computed` counts the
// finished gradients, and `WorkCount.evaluated` those that the model includes. Sendable: only one rank runs at a time.

/// Converts the gradients that the ranks have computed into steps of the run's schedule.
protocol HostedProgress: AnyObject, Sendable {
    /// Returns the schedule step for a rank that begins its local `step` and has computed `gradients` so far.
    func begin(_ step: UInt64, of rank: Int, gradients: Int) -> UInt64
    /// Counts a push by `rank`. `apply` receives the schedule step, and returns false to drop the push. Returns the
    /// range of schedule steps that the push covers.
    func push(of rank: Int, gradients: Int, apply: (UInt64) -> Bool) -> Range<UInt64>
    /// The maximum number of gradients per worker; nil for no limit.
    var gradientLimit: Int? { get }
}

extension HostedProgress {
    func push(of rank: Int, gradients: Int, apply: (UInt64) -> Bool) -> Range<UInt64> {
        preconditionFailure("there is no window")
    }
    var gradientLimit: Int? { nil }
}

/// The progress of workers that push to a server's model. Each gradient counts as one step once its worker has pushed.
final class WindowProgress: HostedProgress, @unchecked Sendable {
    let gradientLimit: Int?
    private let count: WorkCount
    /// For each worker, the number of gradients that it had computed at its latest push.
    private var pushed: [Int]
    private var steps: UInt64 = 0

    init(_ count: WorkCount, workers: Int, gradientLimit: Int?) {
        self.count = count
        self.gradientLimit = gradientLimit
        pushed = Array(repeating: 0, count: workers)
    }

    func begin(_ step: UInt64, of rank: Int, gradients: Int) -> UInt64 { steps }

    func push(of rank: Int, gradients: Int, apply: (UInt64) -> Bool) -> Range<UInt64> {
        let before = steps
        let newGradients = gradients - pushed[rank]
        pushed[rank] = gradients
        guard apply(before) else { return before..<before }
        count.evaluated += newGradients
        let computesNoGradients = count.computed == 0
        steps += UInt64(computesNoGradients ? 1 : newGradients)
        return before..<steps
    }
}

/// The progress of a server that runs a loop of its own. The schedule advances by one step for every `perRound`
/// gradients.
final class ServerProgress: HostedProgress, @unchecked Sendable {
    private let count: WorkCount
    /// The number of gradients in a usual round; nil if the run's length is given in rounds or steps.
    private let perRound: Int?
    /// The number of rounds since the latest gradient.
    private var idleRounds = 0
    /// The number of all steps by which the schedule has advanced without a gradient.
    private var idleSteps = UInt64(0)

    init(_ count: WorkCount, perRound: Int?) {
        self.count = count
        self.perRound = perRound
    }

    func begin(_ step: UInt64, of rank: Int, gradients: Int) -> UInt64 {
        let hasNewGradients = count.computed != count.evaluated
        idleRounds = hasNewGradients ? 0 : idleRounds + 1
        count.evaluated = count.computed
        guard let perRound else { return step }
        // A server may spend one round on each queued gradient, so the first `perRound` idle rounds do not count.
        if idleRounds > perRound { idleSteps += 1 }
        return UInt64(count.computed / perRound) + idleSteps
    }
}

/// The progress of workers that all run the same loop. The schedule advances by one step for every N gradients.
///
/// All workers must stop at the same step, so the first worker to reach a step decides the progress for all. Slower
/// workers are assumed to keep computing gradients at their rate so far.
final class SynchronousProgress: HostedProgress, @unchecked Sendable {
    private let count: WorkCount
    private let countsSteps, waitsForAll: Bool
    /// For each worker: its latest step, and the gradients that it computed before that step. `work` is the same count,
    /// plus 1 for each step without a gradient.
    private var workers: [(step: UInt64, gradients: Int, work: Int)]
    /// For each local step that only some workers have reached: its schedule step, these workers, and their gradients.
    private var pendingSteps: [UInt64: (progress: UInt64, arrived: Int, gradients: Int)] = [:]
    private var latestEstimate: UInt64 = 0

    /// With `countsSteps`, the run's length is given in the algorithm's own steps. With `waitsForAll`, an evaluation
    /// sees all workers at the same step.
    init(_ count: WorkCount, workers: Int, countsSteps: Bool, waitsForAll: Bool) {
        self.count = count
        self.countsSteps = countsSteps
        self.waitsForAll = waitsForAll
        self.workers = Array(repeating: (0, 0, 0), count: workers)
    }

    func begin(_ step: UInt64, of rank: Int, gradients: Int) -> UInt64 {
        let newGradients = gradients - workers[rank].gradients
        let newWork = step == 0 ? newGradients : max(1, newGradients)
        workers[rank] = (step, gradients, workers[rank].work + newWork)
        var entry = pendingSteps[step] ?? (progress: countsSteps ? step : estimate(at: step), arrived: 0, gradients: 0)
        entry.arrived += 1
        entry.gradients += gradients
        let haveAllArrived = entry.arrived >= workers.count
        pendingSteps[step] = haveAllArrived ? nil : entry
        if !waitsForAll {
            count.evaluated = count.computed
        } else if haveAllArrived {
            count.evaluated = entry.gradients
        }
        return entry.progress
    }

    /// The schedule step for the local `step`, extrapolated from the workers' mean work per step. It never falls.
    private func estimate(at step: UInt64) -> UInt64 {
        let rates = workers.filter { $0.step > 0 }.map { Double($0.work) / Double($0.step) }
        if !rates.isEmpty {
            let sum: Double = rates.reduce(0, +)
            let work = Double(step) * sum / Double(rates.count)
            latestEstimate = max(latestEstimate, UInt64(work.rounded()))
        }
        return latestEstimate
    }
}

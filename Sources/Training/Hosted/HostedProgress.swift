// Turns the gradients that a host's algorithm computes into steps of the run's schedule, which decide its step sizes, its
// evaluations and its end. The thread of all ranks uses it.
//
// Sendable: only one rank runs at a time. Work without any gradient counts as usual, so that every run ends.

protocol HostedProgress: AnyObject, Sendable {
    /// The step of the schedule for a rank that begins its own `step`. `gradients` counts those it has computed.
    func begin(_ step: UInt64, of rank: Int, gradients: Int) -> UInt64
    /// Counts a push of that rank, unless `apply` drops it by returning false. `apply` gets the step of the schedule.
    /// Returns the steps before and after the push.
    func push(of rank: Int, gradients: Int, apply: (UInt64) -> Bool) -> Range<UInt64>
    /// The most gradients of one worker; nil for no limit.
    var gradientLimit: Int? { get }
}

extension HostedProgress {
    func push(of rank: Int, gradients: Int, apply: (UInt64) -> Bool) -> Range<UInt64> {
        preconditionFailure("there is no window")
    }
    var gradientLimit: Int? { nil }
}

/// For a window: a step of the schedule is a gradient whose worker has pushed since.
final class WindowProgress: HostedProgress, @unchecked Sendable {
    let gradientLimit: Int?
    private let count: WorkCount
    private var pushed: [Int]
    private var steps: UInt64 = 0

    init(_ count: WorkCount, workers: Int, gradientLimit: Int?) {
        self.count = count
        self.gradientLimit = gradientLimit
        pushed = Array(repeating: 0, count: workers)
    }

    func begin(_ step: UInt64, of rank: Int, gradients: Int) -> UInt64 { steps }

    func push(of rank: Int, gradients: Int, apply: (UInt64) -> Bool) -> Range<UInt64> {
        let (before, new) = (steps, gradients - pushed[rank])
        pushed[rank] = gradients
        guard apply(before) else { return before..<before }
        count.evaluated += new
        steps += UInt64(count.computed == 0 ? 1 : new)
        return before..<steps
    }
}

/// For a server: a step of the schedule has the gradients of a usual round.
final class ServerProgress: HostedProgress, @unchecked Sendable {
    private let count: WorkCount
    /// Nil if the run's length is given in rounds or steps.
    private let perRound: Int?
    /// The rounds since the latest gradient, and those that have counted without one.
    private var (idleRounds, idleSteps) = (0, UInt64(0))

    init(_ count: WorkCount, perRound: Int?) { (self.count, self.perRound) = (count, perRound) }

    func begin(_ step: UInt64, of rank: Int, gradients: Int) -> UInt64 {
        if count.computed == count.evaluated { idleRounds += 1 } else { idleRounds = 0 }
        count.evaluated = count.computed
        guard let perRound else { return step }
        // A server may make a round for each gradient that is waiting for it.
        if idleRounds > perRound { idleSteps += 1 }
        return UInt64(count.computed / perRound) + idleSteps
    }
}

/// For workers that all make the same steps: a step of the schedule has N gradients.
///
/// All must end at the same step, so the first worker to reach one decides for all. It takes slower workers to continue as
/// they have begun.
final class SynchronousProgress: HostedProgress, @unchecked Sendable {
    private let count: WorkCount
    private let countsSteps, waitsForAll: Bool
    /// For each worker: its latest step, and its gradients before it. `work` also counts steps without a gradient.
    private var workers: [(step: UInt64, gradients: Int, work: Int)]
    /// The steps that only some workers have reached.
    private var pendingSteps: [UInt64: (progress: UInt64, arrived: Int, gradients: Int)] = [:]
    private var latest: UInt64 = 0

    /// With `countsSteps`, the run's length is given in the algorithm's own steps. With `waitsForAll`, an evaluation sees
    /// all workers at the same step.
    init(_ count: WorkCount, workers: Int, countsSteps: Bool, waitsForAll: Bool) {
        self.count = count
        self.countsSteps = countsSteps
        self.waitsForAll = waitsForAll
        self.workers = Array(repeating: (0, 0, 0), count: workers)
    }

    func begin(_ step: UInt64, of rank: Int, gradients: Int) -> UInt64 {
        let new = gradients - workers[rank].gradients
        workers[rank] = (step, gradients, workers[rank].work + (step == 0 ? new : max(1, new)))
        var entry = pendingSteps[step] ?? (countsSteps ? step : estimate(at: step), 0, 0)
        (entry.arrived, entry.gradients) = (entry.arrived + 1, entry.gradients + gradients)
        pendingSteps[step] = entry.arrived < workers.count ? entry : nil
        if !waitsForAll {
            count.evaluated = count.computed
        } else if pendingSteps[step] == nil {
            count.evaluated = entry.gradients
        }
        return entry.progress
    }

    private func estimate(at step: UInt64) -> UInt64 {
        let rates = workers.filter { $0.step > 0 }.map { Double($0.work) / Double($0.step) }
        if !rates.isEmpty {
            latest = max(latest, UInt64((Double(step) * rates.reduce(0, +) / Double(rates.count)).rounded()))
        }
        return latest
    }
}

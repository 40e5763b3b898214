// Pauses a rank for evaluations. Runs on the rank's thread while the run advances, and the coordinator in pauses.

internal import Messaging

/// When and how the ranks pause at the end of a segment.
struct PauseRule: Sendable {
    /// The rank that pauses the run. If one thread runs all ranks, all pause as soon as one does. With `server`, only
    /// the server follows the schedule, and the other ranks wait for its messages.
    enum Pauser { case everyRank, rankZero, lastWorker, firstWorker, server }

    let pauser: Pauser
    /// Whether the ranks pause after every segment, even if no evaluation follows. Threads normally do not, because all
    /// would wait for the slowest. They must if the order of updates is reconstructed, which is done segment by
    /// segment.
    let isAtEverySegment: Bool
    /// Whether a rank can miss a pause, because it was waiting for other ranks at the time. It then skips that pause.
    /// This can also happen in a replay, which has the segments of a real run, and some of these may be empty.
    let canBeMissed: Bool
}

/// Tracks one rank's progress through the run's segments. An evaluation may follow each segment.
final class EvaluationPauses: @unchecked Sendable {
    // Sendable: it belongs to one `RankWorker`. The rank's thread and the coordinator never use it at the same time.

    private let rank: Int
    private let isServer: Bool
    /// The model of this worker that is evaluated: x, unless its algorithm sets another vector before the run.
    var model: Vector
    /// The parameters are `scale` times `model`: see `SparseDescent`.
    var scale: Float = 1
    private var segment = 0
    /// The first step after the current segment.
    private(set) var next: UInt64 = 0
    /// Copies of x at the ends of segments that some workers have not finished yet. Used under the virtual clock if the
    /// mean of all models is evaluated.
    private var models: [Int: [Float]] = [:]
    /// The latest steps in which the worker was inactive. `absences` has a copy for each model in `models`.
    var absence = Absence()
    private var absences: [Int: Absence] = [:]

    init(rank: Int, isServer: Bool, x: Vector) {
        self.rank = rank
        self.isServer = isServer
        model = x
    }

    /// A copy of the model's parameters as they are now.
    var parameters: [Float] { parameters(in: model) }

    /// A copy of the parameters in `model` or in x. The vector is not scaled in place, because evaluations would then
    /// change the run's rounding.
    func parameters(in vector: Vector) -> [Float] {
        let scale = scale
        return unsafe scale == 1 ? vector.elements : vector.floats.map { scale * $0 }
    }

    func begin(_ schedule: RankSchedule) { next = schedule.end(ofSegment: 0) }

    /// Pauses at the end of each segment that step `t` has reached. Returns false if the last segment has ended.
    /// `seconds`, if given, overrides the time on this rank's clock.
    func pass(_ t: UInt64, in run: RunHandle, now seconds: Double? = nil) throws -> Bool {
        try run.withSchedule { try pass(t, of: $0, in: run, now: seconds) }
    }

    private func pass(_ t: UInt64, of schedule: RankSchedule, in run: RunHandle, now seconds: Double?) throws -> Bool {
        while t >= next {
            let isLastSegment = segment + 1 == schedule.segmentCount
            // A run that ends at its last update pauses there instead, and the coordinator ends it.
            if isLastSegment && !schedule.endsAtLastUpdate { return false }
            if !schedule.canSkipPause(atEndOf: segment) && mustPause(schedule) {
                run.noteTime(seconds)
                try run.communicator.pause()
            }
            segment += 1
            next = isLastSegment ? .max : schedule.end(ofSegment: segment)
        }
        return true
    }

    /// Whether this rank has to pause the run at the end of the segment.
    private func mustPause(_ schedule: RankSchedule) -> Bool {
        switch schedule.pauses.pauser {
        case .everyRank, .server: return true
        case .rankZero: return rank == 0
        case .lastWorker:
            if isServer { return false }
            if schedule.noteArrival(atEndOf: segment) == schedule.workers { return true }
            // This worker continues without a pause. Save its x, so that the evaluation gets all workers' models after
            // the same step.
            models[segment] = parameters
            absences[segment] = absence
            return false
        // Only the first worker to arrive pauses, because it has made the segment's last update. When the others
        // arrive, the evaluation is over.
        case .firstWorker: return schedule.noteArrival(atEndOf: segment) == 1
        }
    }

    /// Returns this worker's x at the end of `segment`: the saved copy or, if this worker was the last to arrive, x as
    /// it is.
    func takeModel(atEndOf segment: Int) -> [Float] { models.removeValue(forKey: segment) ?? parameters }

    /// Returns the absence that was saved with the model at the end of `segment`, or the latest if `segment` is nil.
    func takeAbsence(atEndOf segment: Int?) -> Absence {
        segment.flatMap { absences.removeValue(forKey: $0) } ?? absence
    }
}

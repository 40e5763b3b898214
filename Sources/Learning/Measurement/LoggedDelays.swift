/// Counts the updates that other workers made while one worker trained, and how many of these updates fell into its
/// absences.
///
/// An absence is a time in which the operating system has paused the worker: see `UpdateProbe`. All updates count, with
/// or without time stamps.
package struct LoggedDelays: Sendable {
    /// The number of this worker's own updates.
    package var updates: UInt64 = 0
    /// Updates by each rank between the first and the last entry of this worker's log.
    package var peerUpdates: [UInt64]
    /// The parts of `peerUpdates` that fell into this worker's absences. They are split by where the worker was paused:
    /// between a read and its write, between two updates, or at an unknown place.
    package var missedInUpdate: [UInt64]
    package var missedBetweenUpdates: [UInt64]
    package var missedAtUnknownPlace: [UInt64]
    /// The number of this worker's absences, and their total length in ticks.
    package var absences = 0
    package var absentTicks = 0.0
    /// Sums of the squared number of updates missed in each absence, for the standard error.
    package var squaresAtKnownPlace = 0.0
    package var squaresAtUnknownPlace = 0.0
    /// Histograms of the number of updates missed in one absence. For an absence between a read and its write, this
    /// number is the staleness of the interrupted update.
    package let stalenessInUpdate = StalenessRecorder()
    package let stalenessAtUnknownPlace = StalenessRecorder()

    init(workers: Int) {
        peerUpdates = Array(repeating: 0, count: workers)
        missedInUpdate = peerUpdates
        missedBetweenUpdates = peerUpdates
        missedAtUnknownPlace = peerUpdates
    }

    /// A pause of this worker, in clock ticks, and where in its loop the worker was.
    private typealias Absence = (from: UInt64, to: UInt64, place: UpdateStamps.Absence)

    /// Adds a stretch of training by worker `rank`. `probes` are the logs of all workers. With `time`, only that part
    /// of the stretch counts.
    mutating func add(rank: Int, of probes: [UpdateProbe], during time: ClosedRange<UInt64>? = nil) {
        let ownLog = probes[rank]
        guard ownLog.count > 1 else { return }
        if let time {
            var cursor = UpdateCountCursor(ownLog)
            let before = cursor.count(at: time.lowerBound)
            updates &+= cursor.count(at: time.upperBound) &- before
        } else {
            updates &+= ownLog[ownLog.count - 1].completed &- ownLog[0].completed
        }
        let time = time ?? ownLog.work
        let absences = Self.findAbsences(in: ownLog, during: time)
        // For each absence, the updates that all other workers made in it.
        var missed = [UInt64](repeating: 0, count: absences.count)
        for peer in probes.indices where peer != rank {
            var cursor = UpdateCountCursor(probes[peer])
            let atBegin = cursor.count(at: time.lowerBound)
            for (index, absence) in absences.enumerated() {
                let before = cursor.count(at: absence.from)
                let count = cursor.count(at: absence.to) &- before
                missed[index] &+= count
                switch absence.place {
                case .inUpdate: missedInUpdate[peer] &+= count
                case .betweenUpdates: missedBetweenUpdates[peer] &+= count
                case .unknown: missedAtUnknownPlace[peer] &+= count
                }
            }
            peerUpdates[peer] &+= cursor.count(at: time.upperBound) &- atBegin
        }
        self.absences += absences.count
        for (absence, count) in zip(absences, missed) {
            absentTicks += Double(absence.to &- absence.from)
            let square = Double(count) * Double(count)
            if absence.place == .unknown { squaresAtUnknownPlace += square } else { squaresAtKnownPlace += square }
            if absence.place == .inUpdate { stalenessInUpdate.record(count) }
            if absence.place == .unknown { stalenessAtUnknownPlace.record(count) }
        }
    }

    /// The absences in a log of at least two entries, clipped to `time`. An entry marks an absence that came before it.
    private static func findAbsences(in log: UpdateProbe, during time: ClosedRange<UInt64>) -> [Absence] {
        var absences: [Absence] = []
        for index in 1..<log.count {
            guard let place = log[index].absence else { continue }
            let before = log[index - 1]
            let after = log[index]
            // The worker also made updates between the two log entries. Assume that half of this work came before the
            // absence, and half after it.
            let workTicks = Double(after.completed &- before.completed) * log.usualUpdateTicks
            let margin = UInt64(min(workTicks, Double(after.begin &- before.begin)) / 2)
            let from = max(time.lowerBound, before.begin &+ margin)
            let to = min(time.upperBound, after.begin &- margin)
            if from <= to { absences.append((from, to, place)) }
        }
        return absences
    }

    /// Updates by each rank while this worker was not paused.
    var peerUpdatesWhileRunning: [Double] {
        peerUpdates.indices.map {
            Double(peerUpdates[$0] &- missedInUpdate[$0] &- missedBetweenUpdates[$0] &- missedAtUnknownPlace[$0])
        }
    }
}

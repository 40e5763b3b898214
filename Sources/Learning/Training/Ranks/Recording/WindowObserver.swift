// Records one worker's updates of one window (a server's part of the model). The thread that applies an update records
// it, and the coordinator reads the record while the run pauses.

internal import Measurement
internal import Platform

/// Records the staleness of one worker's updates of a window, and their positions among all updates of that window.
final class WindowObserver: @unchecked Sendable {
    // Sendable: it is written under the window's lock, or by the only rank that is running, and it is read in pauses.

    let staleness: StalenessRecorder
    /// The positions and the staleness of this worker's updates; nil if the order of all updates is not reconstructed.
    let trace: UpdateTrace?

    /// One entry for each update, if the run keeps a log.
    var log: [UpdateLogEntry] = []
    /// The updates that are not in the run's log file yet.
    var unwritten: [UpdateLogFile.Versions] = []

    /// On a modelled clock: the sum of the times from each read to its update.
    private(set) var secondsInFlight = 0.0

    func note(secondsInFlight seconds: Double) { secondsInFlight += seconds }

    /// `capacity` is the number of updates that fit into the trace of a segment; 0 for no trace.
    init(capacity: Int, staleness: StalenessRecorder = StalenessRecorder()) throws(InputError) {
        self.staleness = staleness
        trace = capacity > 0 ? try UpdateTrace(capacity: capacity) : nil
    }

    /// The trace capacity for each worker and window, if a segment has `steps` updates; 0 for no trace. With
    /// `needsAll`, the traces must hold all updates, so only the address space that they reserve is limited.
    static func capacity(steps: Int, workers: Int, windows: Int, needsAll: Bool = false) -> Int {
        let entryBytes = 8
        let entriesPerWindow = UpdateOrder.mostBytes / entryBytes / windows
        let mostReservedEntries = (16 << 30) / entryBytes
        let stepsWithMargin = steps + 2 * workers + 64
        if needsAll { return min(stepsWithMargin, mostReservedEntries / workers / windows) }
        guard workers <= UpdateOrder.mostWorkers else { return 0 }
        // If possible, give each worker room for all updates, because a few workers may make nearly all of them. Unused
        // room takes no memory.
        return stepsWithMargin <= entriesPerWindow ? stepsWithMargin : entriesPerWindow / workers
    }
}

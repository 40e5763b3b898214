// Short forms that only these tests need.

import Measurement
import Platform

extension ProbeWindows {
    /// Creates the windows for a stretch of training that begins about now. About one update in `every` gets time
    /// stamps. Each window is long enough for at least 64 updates.
    init(every: Int, now: UInt64, updateTicks: Double, segment: Int) {
        self.init(every: every, now: now, updateTicks: updateTicks, segment: segment, shortest: 0)
    }
}

extension UpdateProbe {
    /// Checks whether a window has opened or closed.
    func look(at now: UInt64, completed: UInt64) { look(at: now, completed: completed, interrupted: nil) }

    /// Creates a log that does not detect absences. It has room for `capacity` stamped updates per stretch. An entry
    /// takes 32 bytes, and only used entries take memory.
    convenience init(capacity: Int) throws(InputError) {
        try self.init(capacity: capacity, thresholds: .none, contextSwitches: { 0 })
    }
}

// Records a rank's activities in its log. Only the rank's own thread may use these functions. The log is
// `threadLog` on a real thread, and `recorder` on the virtual clock.
//
// Sending or receiving starts a transfer, which lasts until the rank computes again. So a collective reads the clock
// only when it has to wait. The transports record those waits.

package import SwitchModel

extension Communicator {
    /// Begins this rank's log, if it has one.
    package func beginLog() {
        threadLog?.begin()
        recorder?.begin(rank, at: now)
    }

    /// Records that this rank begins `activity` now, unless that is its current one.
    @inline(__always) package func enter(_ activity: Activity) { if isLogged { log(activity) } }

    @inline(never) private func log(_ activity: Activity) {
        threadLog?.enter(activity)
        recorder?.enter(activity, rank, at: now)
    }

    /// Whether a message from `peer` has arrived, or none will: the peer has ended, or the run is over.
    package func hasMessage(from peer: Int) -> Bool { (try? transport.hasArrived(from: peer)) ?? true }
}

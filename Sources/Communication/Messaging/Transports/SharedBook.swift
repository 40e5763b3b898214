internal import DequeModule
internal import Platform
internal import SwitchModel

/// Computes arrival times on the wall clock for networks whose links have limited capacity (`access` or `site` lines).
/// All ranks use it at once.
///
/// A message reserves up to four ports and links, so one lock guards them all. The time for which a rank holds the lock
/// does not grow with N. Messages reserve in the order in which their ranks get the lock, and their times never change.
/// A late message may fill an idle gap, but never displaces another message.
final class SharedBook: Sendable {
    private struct State {
        var ports: Switch
        /// By receiver and sender: the arrival times of the messages that have not been accepted, the oldest first.
        var inFlight: [[Deque<DueTime>]]
    }

    private let state: Locked<State>

    init(ranks: Int, cost: NetworkCost) {
        let inFlight = Array(repeating: [Deque<DueTime>](repeating: [], count: ranks), count: ranks)
        state = Locked(State(ports: Switch(ranks: ranks, cost: cost), inFlight: inFlight))
    }

    func reserve(at: DueTime, from: Int, to: Int, bytes: Int) -> DueTime {
        state.withLock { state in
            let reservation = state.ports.reserve(at: at.seconds, from: from, to: to, bytes: bytes)
            let end = at.delayed(untilSeconds: reservation.end)
            state.inFlight[to][from].append(end)
            return end
        }
    }

    /// The arrival time of the oldest message in flight; nil if there is none. Removes it if it arrives by `seconds`.
    func accept(from: Int, to: Int, at seconds: Double) -> DueTime? {
        state.withLock { state in
            guard let end = state.inFlight[to][from].first else { return nil }
            if end.seconds <= seconds { state.inFlight[to][from].removeFirst() }
            return end
        }
    }

    func sendPortFree(of rank: Int) -> Double { state.withLock { $0.ports.sendPortFree(of: rank) } }
}

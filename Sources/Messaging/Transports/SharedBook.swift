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
        var inFlight: [[Int: Deque<Double>]]
    }

    private let state: Locked<State>

    init(ranks: Int, cost: NetworkCost) {
        state = Locked(State(ports: Switch(ranks: ranks, cost: cost), inFlight: Array(repeating: [:], count: ranks)))
    }

    func reserve(at: Double, from: Int, to: Int, bytes: Int) -> Double {
        state.withLock { state in
            let end = state.ports.reserve(at: at, from: from, to: to, bytes: bytes).end
            state.inFlight[to][from, default: []].append(end)
            return end
        }
    }

    func accept(from: Int, to: Int, at time: Double) -> Double {
        state.withLock { state in
            guard let end = state.inFlight[to][from]?.first else {
                preconditionFailure("no message from rank \(from) to rank \(to) is in flight")
            }
            if end <= time { state.inFlight[to][from]?.removeFirst() }
            return end
        }
    }

    func sendPortFree(of rank: Int) -> Double { state.withLock { $0.ports.sendPortFree(of: rank) } }
}

internal import DequeModule
internal import Platform
package import SwitchModel

/// Computes the arrival times of messages on the wall clock, as if each had been posted on time. All ranks use it at
/// once.
///
/// The operating system may wake a rank late. That rank then posts its message after others that should have come
/// later. If those other messages kept their reservations, the late message would have to wait for all of them. So the
/// book inserts the late message at its proper place, and delays the following messages that are still in flight. A
/// receiver therefore confirms the arrival time with `accept` before it takes a message.
///
/// Each port has a lock and a list of its recent messages, so ranks that use different ports never wait for each other.
/// An insertion can only delay messages. So threads can propagate delays from port to port in any order, holding one
/// lock at a time, and still reach the same times as `Switch`.
package final class ReservationBook: Sendable {
    /// The delays that a thread has yet to pass on from one port of a message to the other. Each thread keeps its own,
    /// so that a reservation allocates nothing.
    package struct Backlog {
        /// Each delayed message, and the one of its two ports that does not know of the delay yet.
        fileprivate var delayed: Deque<(message: PortSchedule.Message, isSendPort: Bool)> = []

        package init() {}
    }

    private final class Port: Sendable {
        let schedule: Locked<PortSchedule>

        init(isSendPort: Bool, ranks: Int) { schedule = Locked(PortSchedule(isSendPort: isSendPort, ranks: ranks)) }
    }

    private let cost: NetworkCost
    private let sendPorts: [Port]
    private let receivePorts: [Port]
    /// Used instead of the ports above if the network file limits the capacity of links, with `access` or `site` lines.
    private let sharedBook: SharedBook?

    package init(ranks: Int, cost: NetworkCost) {
        self.cost = cost
        sharedBook = cost.hasCapacities ? SharedBook(ranks: ranks, cost: cost) : nil
        sendPorts = (0..<ranks).map { _ in Port(isSendPort: true, ranks: ranks) }
        receivePorts = (0..<ranks).map { _ in Port(isSendPort: false, ranks: ranks) }
    }

    /// Reserves the ports for a message that should have been posted at `at`. Returns its expected arrival time, which
    /// a late message can still postpone.
    package func reserve(at: DueTime, from: Int, to: Int, bytes: Int, _ backlog: inout Backlog) -> DueTime {
        if let sharedBook { return sharedBook.reserve(at: at, from: from, to: to, bytes: bytes) }
        let link = cost.between(from, to)
        let megabytes = Double(bytes) / 1e6
        // Holds both locks, so that no thread finds the message at only one port. This is the only place that does so,
        // and the send port always comes first. So threads cannot deadlock.
        let end = sendPorts[from].schedule.withLock { sendPort in
            var message = PortSchedule.Message(
                order: (at.seconds, from, sendPort.count), to: to,
                sendPortSeconds: link.holdSeconds(megabytes: megabytes),
                duration: link.messageSeconds(megabytes: megabytes),
                // With pipelined ports, a message needs the receive port only after its latency.
                receiveOffset: link.ports == .pipelined ? link.latencySeconds : 0, start: at)
            sendPort.insert(&message)
            receivePorts[to].schedule.withLock { receivePort in
                receivePort.insert(&message)
                receivePort.makeRoom(for: message) { backlog.delayed.append(($0, isSendPort: true)) }
            }
            sendPort.makeRoom(for: message) { backlog.delayed.append(($0, isSendPort: false)) }
            return message.end
        }
        while let (message, isSendPort) = backlog.delayed.popFirst() {
            let port = isSendPort ? sendPorts[message.order.from] : receivePorts[message.to]
            port.schedule.withLock { schedule in
                schedule.makeRoom(for: message) { backlog.delayed.append(($0, !isSendPort)) }
            }
        }
        return end
    }

    /// Returns the arrival time of the oldest message from `from` to `to`. If that is at most `seconds`, also removes
    /// the message from those in flight.
    package func accept(from: Int, to: Int, at seconds: Double) -> DueTime {
        let end =
            if let sharedBook { sharedBook.accept(from: from, to: to, at: seconds) } else {
                receivePorts[to].schedule.withLock { $0.accept(from: from, at: seconds) }
            }
        guard let end else { preconditionFailure("no message from rank \(from) to rank \(to) is in flight") }
        return end
    }

    /// The expected arrival time of the oldest message from `from` to `to`. The time -infinity removes none.
    package func arrival(from: Int, to: Int) -> DueTime { accept(from: from, to: to, at: -.infinity) }

    /// When the send port of `rank` is free for a message that is due at `due`.
    package func sendPortFree(of rank: Int, after due: DueTime) -> DueTime {
        if let sharedBook { return due.delayed(untilSeconds: sharedBook.sendPortFree(of: rank)) }
        return due.delayed(until: sendPorts[rank].schedule.withLock { $0.freeTime })
    }
}

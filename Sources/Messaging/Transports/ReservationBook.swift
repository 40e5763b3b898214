internal import DequeModule
internal import Platform
package import SwitchModel
internal import Synchronization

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
    private final class Message: Sendable {
        /// The sort key at both of the message's ports: the time of posting, the sender, and the sender's message
        /// count.
        let order: (at: Double, from: Int, number: Int)
        let to: Int
        /// The seconds from the message's start until the send port is free again, and until the whole message has
        /// arrived.
        let sendPortSeconds: Double
        let duration: Double
        /// The seconds from the message's start until it needs the receive port.
        let receiveOffset: Double
        /// Both atomics are relaxed. A thread that changes `start` then locks the message's other port, which publishes
        /// the change.
        let start: Atomic<Double>
        let isAccepted = Atomic(false)

        init(_ order: (at: Double, from: Int, number: Int), to: Int, bytes: Int, over link: NetworkCost) {
            self.order = order
            self.to = to
            sendPortSeconds = link.holdSeconds(megabytes: Double(bytes) / 1e6)
            duration = link.messageSeconds(megabytes: Double(bytes) / 1e6)
            receiveOffset = link.ports == .pipelined ? link.latencySeconds : 0
            start = Atomic(order.at)
        }

        var end: Double { start.load(ordering: .relaxed) + duration }

        /// Makes the message start at `time` or later. Returns whether that has delayed it.
        func delay(until time: Double) -> Bool {
            var found = start.load(ordering: .relaxed)
            while found < time {
                let result = start.compareExchange(expected: found, desired: time, ordering: .relaxed)
                if result.exchanged { return true }
                found = result.original
            }
            return false
        }
    }

    private struct Port {
        let isSendPort: Bool
        /// The port's recent messages, sorted by `order`.
        var messages: Deque<Message> = []
        /// The time at which the port became free after the last message that was dropped from `messages`.
        var freeTimeAfterForgotten = -Double.infinity
        /// The number of messages so far.
        var count = 0
        /// At a receive port: the messages that have not been accepted, by sender, the oldest first.
        var inFlight: [Int: Deque<Message>] = [:]

        /// When the port is free after the messages before `index`.
        func freeTime(before index: Int) -> Double {
            guard index > 0 else { return freeTimeAfterForgotten }
            let message = messages[index - 1]
            return isSendPort ? message.start.load(ordering: .relaxed) + message.sendPortSeconds : message.end
        }

        /// The number of messages that come before `message`.
        func index(of message: Message) -> Int {
            var index = messages.count
            while index > 0 && messages[index - 1].order >= message.order { index -= 1 }
            return index
        }

        /// Inserts a message, and drops old ones from the list. A late message can no longer be placed before a dropped
        /// one.
        mutating func insert(_ message: Message, ranks: Int) {
            // Normally only accepted messages are dropped. If the list gets very long, unaccepted ones are dropped too.
            // Otherwise one message that is never accepted would make the list grow indefinitely.
            while messages.count > 64,
                messages[0].isAccepted.load(ordering: .relaxed) || messages.count > 64 + 8 * ranks
            {
                freeTimeAfterForgotten = freeTime(before: 1)
                messages.removeFirst()
            }
            messages.insert(message, at: index(of: message))
            count += 1
        }

        /// Delays `first` and the later messages until the port is free for each. Returns the messages that were
        /// delayed.
        func makeRoom(from first: Message) -> [Message] {
            var delayed: [Message] = []
            for index in index(of: first)..<messages.count {
                let message = messages[index]
                if message.delay(until: freeTime(before: index) - (isSendPort ? 0 : message.receiveOffset)) {
                    delayed.append(message)
                } else if message !== first {
                    break
                }
            }
            return delayed
        }
    }

    private final class LockedPort: Sendable {
        let port: Locked<Port>
        init(isSendPort: Bool) { port = Locked(Port(isSendPort: isSendPort)) }
    }

    private let cost: NetworkCost
    private let sendPorts: [LockedPort]
    private let receivePorts: [LockedPort]
    /// Used instead of the ports above if the network file limits the capacity of links, with `access` or `site` lines.
    private let shared: SharedBook?

    package init(ranks: Int, cost: NetworkCost) {
        self.cost = cost
        shared = cost.hasCapacities ? SharedBook(ranks: ranks, cost: cost) : nil
        sendPorts = (0..<ranks).map { _ in LockedPort(isSendPort: true) }
        receivePorts = (0..<ranks).map { _ in LockedPort(isSendPort: false) }
    }

    /// Reserves the ports for a message that should have been posted at `at` seconds. Returns its expected arrival
    /// time, which a late message can still postpone.
    package func reserve(at: Double, from: Int, to: Int, bytes: Int) -> Double {
        if let shared { return shared.reserve(at: at, from: from, to: to, bytes: bytes) }
        let link = cost.between(from, to)
        let ranks = sendPorts.count
        let message = sendPorts[from].port.withLock { port in
            let message = Message((at, from, port.count), to: to, bytes: bytes, over: link)
            port.insert(message, ranks: ranks)
            return message
        }
        receivePorts[to].port.withLock { port in
            port.insert(message, ranks: ranks)
            port.inFlight[from, default: []].append(message)
        }
        var visits: Deque<(message: Message, isSendPort: Bool)> = [(message, true), (message, false)]
        while let (first, isSendPort) = visits.popFirst() {
            let delayed = (isSendPort ? sendPorts[first.order.from] : receivePorts[first.to]).port.withLock {
                $0.makeRoom(from: first)
            }
            visits += delayed.map { ($0, !isSendPort) }
        }
        return message.end
    }

    /// Returns the arrival time of the oldest message from `from` to `to`. If that is at most `time`, also removes the
    /// message from those in flight.
    package func accept(from: Int, to: Int, at time: Double) -> Double {
        if let shared { return shared.accept(from: from, to: to, at: time) }
        return receivePorts[to].port.withLock { port in
            guard let message = port.inFlight[from]?.first else {
                preconditionFailure("no message from rank \(from) to rank \(to) is in flight")
            }
            let end = message.end
            if end <= time {
                message.isAccepted.store(true, ordering: .relaxed)
                port.inFlight[from]?.removeFirst()
            }
            return end
        }
    }

    /// The expected arrival time of the oldest message from `from` to `to`.
    package func arrival(from: Int, to: Int) -> Double { accept(from: from, to: to, at: -.infinity) }

    /// When the send port of `rank` becomes free for its next message; minus infinity if it has sent nothing.
    package func sendPortFree(of rank: Int) -> Double {
        shared?.sendPortFree(of: rank) ?? sendPorts[rank].port.withLock { $0.freeTime(before: $0.messages.count) }
    }
}

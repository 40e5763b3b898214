internal import DequeModule

/// The recent messages at one port of the wall clock's switch, and their times. `ReservationBook` guards it by a lock.
///
/// Each rank has a send port and a receive port, and a port carries one message at a time. A message is late if the
/// operating system has delayed its sender. It is then inserted before others, and may delay them.
///
/// Messages are values, and a message has a copy at each of its two ports. So a port allocates only while its lists
/// grow to their usual lengths.
struct PortSchedule {
    struct Message {
        /// The sort key at both ports: the time of posting, the sender, and the sender's message count.
        let order: (at: Double, from: Int, number: Int)
        let to: Int
        /// The seconds from the message's start until the send port is free again, and until the whole message has
        /// arrived.
        let sendPortSeconds: Double
        let duration: Double
        /// The seconds from the message's start until it needs the receive port.
        let receiveOffset: Double
        var start: DueTime

        var end: DueTime { start + duration }
    }

    private let isSendPort: Bool
    /// The number of messages that are kept in any case, so that a late message can still be placed before them. With
    /// few ranks and a fast network, a rank that loses its core for 10 ms falls a thousand messages behind.
    private let minKeptMessages: Int
    /// The length above which even messages in flight are dropped. This bounds the work for a late message.
    private let maxKeptMessages: Int
    /// Sorted by `order`.
    private var messages: Deque<Message> = []
    /// The time at which the port became free after the last message that was dropped from `messages`.
    private var freeTimeAfterDropped = DueTime.distantPast
    /// The number of messages so far.
    private(set) var count = 0
    /// At a receive port: the messages that have not been accepted, by sender, the oldest first. This is an array,
    /// because changing a dictionary's value in place allocates.
    private var inFlight: [Deque<(number: Int, end: DueTime)>]

    init(isSendPort: Bool, ranks: Int) {
        self.isSendPort = isSendPort
        minKeptMessages = max(64, 4_096 / ranks)
        maxKeptMessages = minKeptMessages + 8 * ranks
        inFlight = Array(repeating: [], count: isSendPort ? 0 : ranks)
    }

    /// When the port is free after all its messages.
    var freeTime: DueTime { freeTime(before: messages.count) }

    /// Inserts a message at its place. Call `makeRoom` afterwards. The message starts when the port is free for it.
    mutating func insert(_ message: inout Message) {
        dropOldMessages(arrivedBy: message.order.at)
        let index = index(of: message)
        message.start = earliestStart(of: message, at: index)
        messages.insert(message, at: index)
        count += 1
        if !isSendPort { inFlight[message.order.from].append((message.order.number, message.end)) }
    }

    /// Delays this port's copy of `message` to the start that it has at its other port. Then delays the later messages
    /// until the port is free for each, and calls `delayed` with each of those that has moved.
    mutating func makeRoom(for message: Message, delayed: (Message) -> Void) {
        let position = index(of: message)
        // The port may have dropped its copy already.
        guard position < messages.count, messages[position].order == message.order else { return }
        _ = delay(position, until: message.start)
        for index in position + 1..<messages.count {
            guard delay(index, until: earliestStart(of: messages[index], at: index)) else { return }
            delayed(messages[index])
        }
    }

    /// The arrival time of the oldest message in flight from `sender`; nil if there is none. If that time is at most
    /// `seconds`, the message is accepted: it no longer counts as in flight.
    mutating func accept(from sender: Int, at seconds: Double) -> DueTime? {
        guard let end = inFlight[sender].first?.end else { return nil }
        if end.seconds <= seconds { inFlight[sender].removeFirst() }
        return end
    }

    /// When the port is free after the messages before `index`.
    private func freeTime(before index: Int) -> DueTime {
        guard index > 0 else { return freeTimeAfterDropped }
        let message = messages[index - 1]
        return isSendPort ? message.start + message.sendPortSeconds : message.end
    }

    private func earliestStart(of message: Message, at index: Int) -> DueTime {
        let secondsUntilPortIsNeeded = isSendPort ? 0 : message.receiveOffset
        return message.start.delayed(until: freeTime(before: index) - secondsUntilPortIsNeeded)
    }

    /// The number of messages that come before `message`.
    private func index(of message: Message) -> Int {
        // The place is usually near the end. So the search goes back in growing steps, and then bisects.
        var high = messages.count
        var step = 1
        while step <= high && messages[high - step].order >= message.order {
            high -= step
            step *= 2
        }
        var low = max(0, high - step + 1)
        while low < high {
            let middle = (low + high) / 2
            if messages[middle].order >= message.order { high = middle } else { low = middle + 1 }
        }
        return low
    }

    /// Makes the message at `index` start at `start` or later. Returns whether that has delayed it.
    private mutating func delay(_ index: Int, until start: DueTime) -> Bool {
        let later = messages[index].start.delayed(until: start)
        if later == messages[index].start { return false }
        messages[index].start = later
        let message = messages[index]
        let sender = message.order.from
        if !isSendPort, let position = inFlight[sender].lastIndex(where: { $0.number == message.order.number }) {
            inFlight[sender][position].end = message.end
        }
        return true
    }

    /// Drops old messages from a long list. A late message can no longer be placed before a dropped one.
    private mutating func dropOldMessages(arrivedBy seconds: Double) {
        while messages.count > minKeptMessages, messages[0].end.seconds <= seconds || messages.count > maxKeptMessages {
            freeTimeAfterDropped = freeTime(before: 1)
            messages.removeFirst()
        }
    }
}

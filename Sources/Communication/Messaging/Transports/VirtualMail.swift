internal import Glibc

/// A message in a block of memory: this header, then the bytes.
@unsafe struct VirtualMessage {
    fileprivate var next: UnsafeMutablePointer<VirtualMessage>?
    let byteCount: Int
    var arrivalSeconds: Double
    /// The step before which the sender stops: see `Communicator.endsBefore`.
    var endsBefore: UInt64

    fileprivate static let headBytes = 32
}

extension UnsafeMutablePointer<VirtualMessage> {
    var bytes: UnsafeMutableRawBufferPointer {
        unsafe UnsafeMutableRawBufferPointer(
            start: UnsafeMutableRawPointer(self) + VirtualMessage.headBytes, count: pointee.byteCount)
    }
}

/// The messages in flight by receiver and sender, in the order in which they were posted.
///
/// Each receiver has a small hash table of all ranks that have ever sent to it. So N ranks with few peers each take
/// little memory, and a parameter server finds each of its N peers at once.
@safe final class VirtualMail {
    /// An entry of a hash table: the linked list of one sender's messages.
    @unsafe private struct Entry {
        /// 0 marks a free entry.
        var senderPlusOne = 0
        var first: UnsafeMutablePointer<VirtualMessage>?
        var last: UnsafeMutablePointer<VirtualMessage>?
    }

    /// One receiver's hash table, with linear probing.
    @unsafe private struct Table {
        var entries: UnsafeMutablePointer<Entry>?
        /// The number of entries: a power of two, and at least twice `used`.
        var capacity = 0
        var used = 0
    }

    private let count: Int
    private let tables: UnsafeMutablePointer<Table>
    /// A pool of freed long messages, all of the same length. Without it, the C library would return their pages to the
    /// kernel. The resulting page faults would cost more than copying the messages.
    private var pool: [UnsafeMutablePointer<VirtualMessage>] = unsafe []
    private static let minPooledBytes = 128 << 10

    init(count: Int) {
        self.count = count
        unsafe tables = .allocate(capacity: count)
        unsafe tables.initialize(repeating: Table(), count: count)
    }

    deinit {
        for receiver in 0..<count {
            let table = unsafe tables[receiver]
            for index in unsafe 0..<table.capacity {
                while let message = unsafe Self.take(table.entries! + index) { unsafe free(message) }
            }
            unsafe table.entries?.deallocate()
        }
        for index in unsafe pool.indices { unsafe Glibc.free(pool[index]) }
        unsafe tables.deallocate()
    }

    /// A new message of `byteCount` bytes with arbitrary content. Pass it to `append` or `free`.
    func make(byteCount: Int) -> UnsafeMutablePointer<VirtualMessage> {
        if byteCount >= Self.minPooledBytes, let message = unsafe pool.popLast() {
            unsafe message.pointee.next = nil
            if unsafe message.pointee.byteCount == byteCount { return unsafe message }
            unsafe Glibc.free(message)
        }
        guard let block = unsafe malloc(VirtualMessage.headBytes + byteCount) else {
            preconditionFailure("no memory for a message of \(byteCount) bytes")
        }
        let message = unsafe block.bindMemory(to: VirtualMessage.self, capacity: 1)
        unsafe message.initialize(
            to: VirtualMessage(next: nil, byteCount: byteCount, arrivalSeconds: 0, endsBefore: .max))
        return unsafe message
    }

    /// Frees a message. A long one goes into the pool, unless the pool holds messages of another length.
    func free(_ message: UnsafeMutablePointer<VirtualMessage>) {
        let length = unsafe message.pointee.byteCount
        guard length >= Self.minPooledBytes else { return unsafe Glibc.free(message) }
        let pooledLength = unsafe pool.last?.pointee.byteCount ?? length
        guard pooledLength == length else { return unsafe Glibc.free(message) }
        unsafe pool.append(message)
    }

    /// Appends a message to the queue from `sender` to `receiver`.
    func append(_ message: UnsafeMutablePointer<VirtualMessage>, from sender: Int, to receiver: Int) {
        let table = unsafe tables + receiver
        if unsafe 2 * table.pointee.used >= table.pointee.capacity { unsafe Self.grow(table) }
        let entry = unsafe Self.lookUp(sender, in: table)
        if unsafe entry.pointee.senderPlusOne == 0 {
            unsafe entry.pointee.senderPlusOne = sender + 1
            unsafe table.pointee.used += 1
        }
        if let last = unsafe entry.pointee.last {
            unsafe last.pointee.next = message
        } else {
            unsafe entry.pointee.first = message
        }
        unsafe entry.pointee.last = message
    }

    /// The oldest message from `sender`, which stays in the table.
    func first(from sender: Int, to receiver: Int) -> UnsafeMutablePointer<VirtualMessage>? {
        let table = unsafe tables + receiver
        if unsafe table.pointee.capacity == 0 { return nil }
        return unsafe Self.lookUp(sender, in: table).pointee.first
    }

    /// Removes and returns the oldest message from `sender`. The caller frees it.
    func takeFirst(from sender: Int, to receiver: Int) -> UnsafeMutablePointer<VirtualMessage>? {
        let table = unsafe tables + receiver
        if unsafe table.pointee.capacity == 0 { return nil }
        return unsafe Self.take(Self.lookUp(sender, in: table))
    }

    private static func take(_ entry: UnsafeMutablePointer<Entry>) -> UnsafeMutablePointer<VirtualMessage>? {
        guard let message = unsafe entry.pointee.first else { return nil }
        unsafe entry.pointee.first = message.pointee.next
        if unsafe entry.pointee.first == nil { unsafe entry.pointee.last = nil }
        return unsafe message
    }

    /// The sender's entry, or the free entry that it would take.
    private static func lookUp(_ sender: Int, in table: UnsafeMutablePointer<Table>) -> UnsafeMutablePointer<Entry> {
        let entries = unsafe table.pointee.entries!
        let mask = unsafe table.pointee.capacity - 1
        var index = sender & mask
        while true {
            let storedSender = unsafe entries[index].senderPlusOne
            if storedSender == sender + 1 || storedSender == 0 { return unsafe entries + index }
            index = (index + 1) & mask
        }
    }

    private static func grow(_ table: UnsafeMutablePointer<Table>) {
        let old = unsafe table.pointee
        let capacity = unsafe max(4, 2 * old.capacity)
        let entries = UnsafeMutablePointer<Entry>.allocate(capacity: capacity)
        unsafe entries.initialize(repeating: Entry(), count: capacity)
        unsafe table.pointee = Table(entries: entries, capacity: capacity, used: old.used)
        for index in unsafe 0..<old.capacity where unsafe old.entries![index].senderPlusOne != 0 {
            let moved = unsafe old.entries![index]
            unsafe lookUp(moved.senderPlusOne - 1, in: table).pointee = moved
        }
        unsafe old.entries?.deallocate()
    }
}

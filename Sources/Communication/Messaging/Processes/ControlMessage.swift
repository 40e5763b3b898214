// Encodes the messages between coordinators. A coordinator is the thread that sets up and evaluates runs in a process.

internal import Platform

/// A sequence of values. The receiver must take them in the order and with the types in which the sender added them.
///
/// Values are copied as raw bytes. So all processes must run the same build on the same kind of processor.
package struct ControlMessage: Sendable {
    package private(set) var bytes: [UInt8]
    private var readOffset = 0

    package init() { bytes = [] }

    package init(bytes: [UInt8]) { self.bytes = bytes }

    /// A message with one value.
    package init(_ value: some BitwiseCopyable) {
        self.init()
        add(value)
    }

    /// The first value, for a message that has only one.
    package func first<Value: BitwiseCopyable>(_ type: Value.Type) -> Value {
        var message = self
        return message.take()
    }

    package mutating func add(_ value: some BitwiseCopyable) {
        unsafe withUnsafeBytes(of: value) { unsafe bytes.append(contentsOf: $0) }
    }

    package mutating func add(all values: [some BitwiseCopyable]) {
        add(values.count)
        unsafe values.withUnsafeBytes { unsafe bytes.append(contentsOf: $0) }
    }

    package mutating func add(text: String) { add(all: Array(text.utf8)) }

    package mutating func take<Value: BitwiseCopyable>(_ type: Value.Type = Value.self) -> Value {
        let start = skip(MemoryLayout<Value>.size)
        return unsafe bytes.withUnsafeBytes { unsafe $0.loadUnaligned(fromByteOffset: start, as: Value.self) }
    }

    package mutating func takeAll<Value: BitwiseCopyable>(_ type: Value.Type = Value.self) -> [Value] {
        let count = take(Int.self)
        let start = skip(count * MemoryLayout<Value>.stride)
        let range = start..<readOffset
        return unsafe Array(uninitialised: count) { values, filled in
            unsafe UnsafeMutableRawBufferPointer(values).copyBytes(from: bytes[range])
            filled = count
        }
    }

    package mutating func takeText() -> String { String(decoding: takeAll(UInt8.self), as: UTF8.self) }

    /// Advances past `count` bytes, and returns the offset of the first of them.
    private mutating func skip(_ count: Int) -> Int {
        precondition(
            count >= 0 && count <= bytes.count - readOffset, "\(count) bytes at \(readOffset) of \(bytes.count)")
        readOffset += count
        return readOffset - count
    }
}

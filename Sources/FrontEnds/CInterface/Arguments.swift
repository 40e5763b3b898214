// Checks the arguments of the C functions, and converts them.

import Platform

/// The most arguments that a command line may have.
let mostCommandWords = 1 << 20

/// Throws if `pointer` is null, or not aligned for its type.
func checked<Value>(_ pointer: UnsafePointer<Value>?, _ name: String) throws(InputError) -> UnsafePointer<Value> {
    guard let pointer = unsafe pointer else { throw InputError(at: name, "is a null pointer") }
    guard Int(bitPattern: pointer).isMultiple(of: MemoryLayout<Value>.alignment) else {
        throw InputError(at: name, "is not aligned to \(MemoryLayout<Value>.alignment) bytes")
    }
    return unsafe pointer
}

func checked<Value>(
    _ pointer: UnsafeMutablePointer<Value>?, _ name: String
) throws(InputError) -> UnsafeMutablePointer<Value> {
    unsafe UnsafeMutablePointer(mutating: try checked(UnsafePointer(pointer), name))
}

/// Throws unless `value` is in `range`.
func checked(_ value: some BinaryInteger, in range: ClosedRange<Int>, _ name: String) throws(InputError) -> Int {
    if let value = Int(exactly: value), range.contains(value) { return value }
    throw InputError(at: name, found: "\(value)", expected: "\(range.lowerBound) to \(range.upperBound)")
}

/// Returns the `count` elements at `pointer`. The pointer may be null if `count` is 0.
func buffer<Value>(
    _ pointer: UnsafePointer<Value>?, count: some BinaryInteger, _ name: String
) throws(InputError) -> UnsafeBufferPointer<Value> {
    let mostElements = 1 << 48
    let count = try checked(count, in: 0...mostElements, "the length of \(name)")
    // Some methods of the standard library trap on a null address, even if there are no elements.
    let danglingPointer = unsafe UnsafePointer<Value>(bitPattern: MemoryLayout<Value>.alignment)
    return unsafe UnsafeBufferPointer(start: count == 0 ? danglingPointer : try checked(pointer, name), count: count)
}

func mutableBuffer<Value>(
    _ pointer: UnsafeMutablePointer<Value>?, count: some BinaryInteger, _ name: String
) throws(InputError) -> UnsafeMutableBufferPointer<Value> {
    unsafe UnsafeMutableBufferPointer(mutating: try buffer(UnsafePointer(pointer), count: count, name))
}

/// Converts a C string. Throws if `pointer` is null or the text is not valid UTF-8.
func text(_ pointer: UnsafePointer<CChar>?, _ name: String) throws(InputError) -> String {
    if let text = unsafe String(validatingCString: try checked(pointer, name)) { return text }
    throw InputError(at: name, "is not UTF-8")
}

func texts(_ pointers: UnsafePointer<UnsafePointer<CChar>?>?, count: Int, _ name: String) throws(InputError) -> [String]
{
    let pointers = unsafe try buffer(pointers, count: count, name)
    return try (0..<count).map { index throws(InputError) in unsafe try text(pointers[index], "\(name)[\(index)]") }
}

/// Copies `text` into the caller's buffer, truncating as `snprintf` does, and stores its full length.
func copy(
    _ text: String, to target: UnsafeMutablePointer<CChar>?, capacity: Int, length: UnsafeMutablePointer<Int>?
) throws(InputError) {
    let room = unsafe try mutableBuffer(target, count: UInt(bitPattern: capacity), "text")
    unsafe try checked(length, "length").pointee = text.utf8.count
    guard capacity > 0 else { return }
    let count = min(capacity - 1, text.utf8.count)
    unsafe text.withCString { unsafe room.baseAddress?.update(from: $0, count: count) }
    unsafe room[count] = 0
}

/// The time of the monotonic clock after `seconds`, which may be infinite.
func deadline(after seconds: Double) throws(InputError) -> UInt64 {
    guard seconds >= 0 else { throw InputError(at: "seconds", found: "\(seconds)", expected: "at least 0") }
    // A longer wait counts as endless, so that the nanoseconds cannot overflow.
    let longestSeconds = 1e9
    let nanosecondsPerSecond = 1e9
    return seconds > longestSeconds ? .max : monotonicNanoseconds() + UInt64(seconds * nanosecondsPerSecond)
}

// A list for hot loops. Only one thread at a time uses an instance.

/// A list that grows as needed, and keeps its memory when it is emptied. Unlike an array, it hands out pointers and
/// checks nothing. The thread that first extends it allocates the memory.
@safe struct ScratchList<Element: BitwiseCopyable>: ~Copyable {
    /// Valid until the list grows. An empty list has an aligned dummy address, which is never read.
    private(set) var pointer = unsafe UnsafeMutablePointer<Element>(bitPattern: Self.alignment)!
    var count = 0
    private var capacity = 0

    /// A pair of cache lines, so that the lists of two threads never share one.
    private static var alignment: Int { 128 }

    init() {}

    deinit { if capacity > 0 { unsafe pointer.deallocate() } }

    var elements: UnsafeBufferPointer<Element> { unsafe UnsafeBufferPointer(start: pointer, count: count) }

    /// Appends `more` elements with arbitrary content, and returns the first.
    @inline(__always) mutating func extend(by more: Int) -> UnsafeMutablePointer<Element> {
        let first = count
        if _slowPath(first &+ more > capacity) { grow(toHold: first &+ more) }
        count = first &+ more
        return unsafe pointer + first
    }

    /// Replaces all elements by `count` with arbitrary content, and returns the first.
    @inline(__always) mutating func reset(to count: Int) -> UnsafeMutablePointer<Element> {
        self.count = 0
        return unsafe extend(by: count)
    }

    @inline(never) private mutating func grow(toHold needed: Int) {
        let newCapacity = needed + needed / 2 + Self.alignment / MemoryLayout<Element>.stride
        let memory = UnsafeMutableRawPointer.allocate(
            byteCount: newCapacity * MemoryLayout<Element>.stride, alignment: Self.alignment)
        let moved = unsafe memory.bindMemory(to: Element.self, capacity: newCapacity)
        if capacity > 0 {
            unsafe moved.initialize(from: pointer, count: count)
            unsafe pointer.deallocate()
        }
        unsafe pointer = moved
        capacity = newCapacity
    }
}

// Stores the model that worker threads share. Any thread may access its coordinates. Only the coordinator copies whole
// models, between runs.

package import Platform
public import Synchronization

/// A model of d parameters, stored as relaxed atomic floats in pages of its own. Initially zero.
///
/// Relaxed ordering suffices for every access: see SparseKernels.swift. Operations on the whole model must run while no
/// worker writes.
@usableFromInline @safe package final class SharedParameters: @unchecked Sendable {
    // Sendable: the buffer never moves or changes size, and its elements are only accessed as relaxed atomics.

    /// d, the number of coordinates.
    @usableFromInline package let count: Int
    /// The model's own memory; nil if `reading` has borrowed the caller's.
    private let buffer: PageBuffer<Float>?
    /// The first coordinate; valid while this object is alive.
    @usableFromInline package let pointer: ParameterPointer

    /// Throws if there is not enough memory for `count` floats.
    package init(count: Int) throws(InputError) {
        let buffer = try PageBuffer<Float>(count: count, hugePages: true)
        self.count = count
        unsafe pointer = atomics(buffer.pointer)
        self.buffer = consume buffer
    }

    private init(_ floats: UnsafeBufferPointer<Float>) {
        buffer = nil
        count = floats.count
        unsafe pointer = atomics(UnsafeMutablePointer(mutating: floats.baseAddress!))
    }

    /// Passes `floats` to `body` as a model, without copying them. `floats` must not be empty. `body` must not change
    /// or keep the model.
    package static func reading<Result, Failure: Error>(
        _ floats: Span<Float>, _ body: (SharedParameters) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        try unsafe floats.withUnsafeBufferPointer { floats throws(Failure) in try unsafe body(SharedParameters(floats))
        }
    }

    /// One coordinate.
    @inlinable package subscript(index: Int) -> Float {
        get {
            precondition(index >= 0 && index < count, "coordinate \(index) of \(count)")
            return unsafe pointer[index].load(ordering: .relaxed)
        }
        set {
            precondition(index >= 0 && index < count, "coordinate \(index) of \(count)")
            unsafe pointer[index].store(newValue, ordering: .relaxed)
        }
    }

    /// A copy of all coordinates.
    package var values: [Float] {
        unsafe Blocks.array(of: count, length: Self.copyBlockLength) { unsafe copy($0, sparingZerosOf: $1) }
    }

    /// Copies the coordinates in `range` to the same indices of `target`. Skips the copy if the source and the target
    /// are both all 0 in that range.
    ///
    /// Skipping saves memory, because a page takes no memory until it is written to. This matters for a large model in
    /// which the rows use only a few features.
    package func copy(_ range: Range<Int>, sparingZerosOf target: UnsafeMutablePointer<Float>) {
        let from = unsafe floats + range.lowerBound
        let to = unsafe target + range.lowerBound
        if unsafe Self.areAllBitsZero(from, range.count) && Self.areAllBitsZero(to, range.count) { return }
        unsafe to.update(from: from, count: range.count)
    }

    private static func areAllBitsZero(_ floats: UnsafePointer<Float>, _ count: Int) -> Bool {
        // Scan in pieces, because the compiler vectorises only a loop without an early exit.
        let piece = 1_024
        for first in stride(from: 0, to: count, by: piece) {
            var bits: UInt32 = 0
            for j in first..<min(count, first + piece) { unsafe bits |= floats[j].bitPattern }
            if bits != 0 { return false }
        }
        return true
    }

    /// The coordinates as ordinary floats. The caller must have exclusive access to the part that it uses.
    /// Atomic<Float> has the layout of a Float.
    @inlinable package var floats: UnsafeMutablePointer<Float> {
        unsafe UnsafeMutableRawPointer(pointer).assumingMemoryBound(to: Float.self)
    }

    /// The number of coordinates per task in a parallel pass over the model. With smaller tasks, one thread would
    /// finish the work before the other threads wake up.
    package static let blockLength = 1 << 18
    /// The same for a pass that copies: 2 MiB, the size of a huge page.
    private static var copyBlockLength: Int { 2 * blockLength }

    /// Whether all coordinates are 0.
    package var isZero: Bool {
        Blocks.allSatisfy(of: count, length: Self.blockLength) { largestMagnitudeBits(in: $0) == 0 }
    }

    /// Whether these coordinates are finite.
    package func areFinite(_ range: Range<Int>) -> Bool { largestMagnitudeBits(in: range) < Float.infinity.bitPattern }

    /// The largest bit pattern without its sign bit. Such patterns are ordered like magnitudes, with NaN last, and the
    /// compiler vectorises a maximum of integers.
    private func largestMagnitudeBits(in range: Range<Int>) -> UInt32 {
        let first = unsafe floats + range.lowerBound
        var largest: UInt32 = 0
        for j in 0..<range.count { largest = unsafe max(largest, first[j].bitPattern & 0x7FFF_FFFF) }
        return largest
    }

    /// Overwrites the first coordinates with `values`.
    package func load(_ values: [Float]) {
        precondition(values.count <= count, "\(values.count) coordinates into \(count)")
        unsafe values.withUnsafeBufferPointer { values in
            Blocks.forEach(of: values.count, length: Self.copyBlockLength) { block in
                unsafe (floats + block.lowerBound).update(
                    from: values.baseAddress! + block.lowerBound, count: block.count)
            }
        }
    }

    /// Returns the model's memory to the kernel. Its coordinates are arbitrary afterwards.
    package func releasePages() { buffer?.release(0..<count) }

    /// Passes the coordinates to `body` as plain floats.
    package func withSpan<Result, Failure: Error>(
        _ body: (Span<Float>) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        let floats = unsafe UnsafeRawPointer(pointer).assumingMemoryBound(to: Float.self)
        return try unsafe body(Span(_unsafeStart: floats, count: count))
    }

    /// Overwrites all coordinates with those of another model of the same length.
    package func copy(from other: SharedParameters) {
        precondition(count == other.count, "\(other.count) coordinates into \(count)")
        for j in 0..<count { unsafe pointer[j].store(other.pointer[j].load(ordering: .relaxed), ordering: .relaxed) }
    }

    /// Interleaves the pages over memory nodes, so that no single node serves all workers. With one node, puts all
    /// pages there.
    package func interleave(overNodes nodes: [Int]) { buffer?.bind(NodeRanges(0..<count, over: nodes)) }

    /// Puts each range of coordinates on its node.
    package func place(_ ranges: NodeRanges) { buffer?.bind(ranges) }

    /// The number of touched pages on each memory node, as the kernel reports; empty without NUMA.
    package var pagesByNode: [Int: Int] { buffer?.pageCounts(in: 0..<count) ?? [:] }
}

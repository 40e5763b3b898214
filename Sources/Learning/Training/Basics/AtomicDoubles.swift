// Holds numbers in double precision that several threads may change at the same time.

internal import Platform
internal import Synchronization

/// Relaxed atomic doubles in pages of their own, zero at first. Unlike in hogwild, no addition is lost.
///
/// Relaxed ordering suffices: a number publishes no other data.
@safe struct AtomicDoubles: ~Copyable, @unchecked Sendable {
    // Sendable: the buffer never moves, and its elements are only accessed as atomics.

    private let buffer: PageBuffer<Double>
    private let pointer: UnsafeMutablePointer<Atomic<Double>>
    /// Whether several threads add at the same time. Otherwise additions need no compare-and-swap.
    private let isShared: Bool

    init(count: Int, isShared: Bool = false) throws(InputError) {
        let buffer = try PageBuffer<Double>(count: count)
        // Atomic<Double> has the layout of a Double.
        unsafe pointer = UnsafeMutableRawPointer(buffer.pointer).assumingMemoryBound(to: Atomic<Double>.self)
        self.isShared = isShared
        self.buffer = buffer
    }

    subscript(index: Int) -> Double {
        @inline(__always) get { unsafe pointer[index].load(ordering: .relaxed) }
        @inline(__always) nonmutating set { unsafe pointer[index].store(newValue, ordering: .relaxed) }
    }

    @inline(__always) func add(_ amount: Double, at index: Int) {
        var old = self[index]
        guard isShared else {
            self[index] = old + amount
            return
        }
        while true {
            let (isDone, found) = unsafe pointer[index].weakCompareExchange(
                expected: old, desired: old + amount, ordering: .relaxed)
            if isDone { return }
            old = found
        }
    }

    /// Stores `value`, and returns by how much the number has grown.
    @inline(__always) func replace(at index: Int, by value: Double) -> Double {
        let old = unsafe pointer[index].exchange(value, ordering: .relaxed)
        return value - old
    }
}

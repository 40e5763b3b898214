// Defines the other ways in which a worker of Hogwild can write a step. Each worker's thread has its own step.

internal import Kernels
internal import Synchronization

/// A step on a model of floats, which can also be written atomically, or be replaced by a count of its writes.
/// Counting measures how many writes racing workers lose: each adds a constant, and a lost one is missing from the sum.
protocol SharedRowStep: RowStep {
    /// Like `apply`, but changes each coordinate with one atomic operation, so that no worker's change is lost.
    func applyAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float)

    /// Adds `countedWrite` to each coordinate that `apply` changes, with the same kind of loads and stores. Returns the
    /// number of these coordinates. `ones` has a 1 for each of them.
    func addCountedWrites(_ row: Int, ones: UnsafePointer<Float>) -> Int
}

/// The amount that each write adds when lost writes are counted. It is a power of two, so a float holds the sum of
/// 2^24 writes exactly. It is small, so the predictions stay in their usual range.
@inline(__always) var countedWrite: Float { 0x1p-20 }

/// Replaces a coordinate x with `changed(x)` as one atomic operation.
@inline(__always) func changeAtomically(_ coordinate: ParameterPointer, _ changed: (Float) -> Float) {
    // Relaxed, like every access to the model: a parameter publishes no other data.
    var seen = unsafe coordinate.pointee.load(ordering: .relaxed)
    while true {
        let (isDone, found) = unsafe coordinate.pointee.weakCompareExchange(
            expected: seen, desired: changed(seen), ordering: .relaxed)
        if isDone { return }
        seen = found
    }
}

/// coordinate += a * b, as one atomic operation.
@inline(__always) func addProductAtomically(_ a: Float, _ b: Float, to coordinate: ParameterPointer) {
    unsafe changeAtomically(coordinate) { $0.addingProduct(a, b) }
}

/// Adds `step` to a coordinate and applies its share of the penalty, as one atomic operation. The arithmetic is that of
/// `sparseAddDecaying`.
@inline(__always) func addDecayingAtomically(
    _ step: Float, decay: Float, to coordinate: ParameterPointer, dither: UnsafeMutablePointer<UInt64>
) {
    unsafe changeAtomically(coordinate) {
        unsafe ditheredSum($0, decayingIncrement($0, moving: step, decay: decay), step: step, dither)
    }
}

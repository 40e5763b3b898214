// Allocates and fills the buffers of ranks. The coordinator's thread uses this code.

public import Messaging
public import Platform

extension RankWorker {
    /// Allocates a vector of zeros for `StatefulAlgorithm.makeState`. It has `count` floats, by default as many as x.
    ///
    /// The run includes the vector in its memory check. The vector takes no memory until it is written.
    public func makeVector(count: Int? = nil) throws(InputError) -> Vector { try Vector(count: count ?? x.count) }

    /// Allocates `number` vectors, as `makeVector` does.
    public func makeVectors(_ number: Int, count: Int? = nil) throws(InputError) -> [Vector] {
        try (0..<number).map { _ throws(InputError) in try makeVector(count: count) }
    }

    /// Allocates `number` vectors and adds them to `buffers`. Call it in `MessageAlgorithm.prepare`.
    public func allocate(_ number: Int, count: Int? = nil) throws(InputError) {
        buffers += try makeVectors(number, count: count)
    }
}

extension Vector {
    /// Fills the vector with the elements of `parameters` from index `first` on.
    func begin(at parameters: [Float], from first: Int = 0) {
        unsafe parameters[first..<first + count].withUnsafeBufferPointer { source in
            Blocks.forEach(of: count, length: Blocks.copyLength(of: Float.self)) { block in
                unsafe (floats.baseAddress! + block.lowerBound).update(
                    from: source.baseAddress! + block.lowerBound, count: block.count)
            }
        }
    }
}

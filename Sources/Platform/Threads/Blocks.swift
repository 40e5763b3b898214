// Runs a loop over rows or features on all cores. Any thread may use it.

/// Loops that are cut into blocks of a fixed length, which the calling thread and the spare cores claim one by one.
///
/// The blocks depend only on `count` and `length`, so a sum over them in order does not depend on the number of
/// threads. A block should take 50 microseconds or more. A loop of one block starts no thread.
///
/// The body runs on several threads at once, so it may write only to memory of its own block. All its writes are
/// visible when the call returns. It may itself call `Blocks`: the inner loop then runs on its own thread.
package enum Blocks {
    /// A length for loops that take about a nanosecond for each element.
    package static let usualLength = 1 << 16

    /// Calls `body` with each block of `0..<count`. All blocks but the last have `length` elements.
    package static func forEach(of count: Int, length: Int = usualLength, _ body: (Range<Int>) -> Void) {
        precondition(count >= 0 && length > 0, "blocks of \(length) in \(count) elements")
        SpareThreads.run(tasks: (count + length - 1) / length) { number in
            body(number * length..<min(count, (number + 1) * length))
        }
    }

    /// The results of `body` for the blocks of `0..<count`, in the order of the blocks.
    package static func map<Result>(
        of count: Int, length: Int = usualLength, _ body: (Range<Int>) -> Result
    ) -> [Result] {
        let blocks = (count + length - 1) / length
        return unsafe [Result](unsafeUninitializedCapacity: blocks) { buffer, initialised in
            let results = unsafe buffer
            forEach(of: count, length: length) { block in
                unsafe results.initializeElement(at: block.lowerBound / length, to: body(block))
            }
            initialised = blocks
        }
    }

    /// The sum of the results of `body`, added in the order of the blocks.
    package static func sum<Sum: AdditiveArithmetic>(
        of count: Int, length: Int = usualLength, _ body: (Range<Int>) -> Sum
    ) -> Sum {
        map(of: count, length: length, body).reduce(.zero, +)
    }

    /// An array of `count` elements. `fill` must initialise those of its block, and gets the start of the whole array.
    package static func array<Element>(
        of count: Int, length: Int = usualLength, _ fill: (Range<Int>, UnsafeMutablePointer<Element>) -> Void
    ) -> [Element] {
        unsafe [Element](unsafeUninitializedCapacity: count) { buffer, initialised in
            guard let start = buffer.baseAddress else { return }
            forEach(of: count, length: length) { unsafe fill($0, start) }
            initialised = count
        }
    }
}

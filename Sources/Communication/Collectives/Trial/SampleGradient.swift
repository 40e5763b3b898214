// Makes the vectors on which compressed exchanges are timed.

internal import Kernels
package import Messaging

/// Numbers that stand for one worker's gradient.
package struct SampleGradient: Sendable {
    /// Random numbers repeat after this many elements, because drawing more would take longer than the benchmark. The
    /// period is prime, so that no two buckets or rows of a codec are equal.
    private static let period = 65_521
    /// A vector that is shorter than a real gradient gets blocks of this many floats from all over it.
    private static let blockLength = 4_096
    /// Extra random numbers, so that a vector can start at any of the offsets of `randomRange`.
    private static let roomForOffsets = 1_024

    package let numbers: [Float]
    private let isReal: Bool

    /// A real gradient, which is at least as long as the vectors to fill.
    package init(real numbers: [Float]) {
        self.numbers = numbers
        isReal = true
    }

    /// Random numbers for vectors of `count` floats. `draw` returns as many as it is asked for.
    package init(count: Int, draw: (Int) -> [Float]) {
        numbers = draw(min(Self.period, count + Self.roomForOffsets))
        isReal = false
    }

    /// `count` evenly spaced elements of a real gradient. Random numbers stay as they are.
    package func thinned(to count: Int) -> SampleGradient {
        isReal ? SampleGradient(real: (0..<count).map { numbers[$0 * numbers.count / count] }) : self
    }

    /// Fills `vector` with the numbers. Random numbers start at a different offset in each iteration. Otherwise the
    /// processor would learn to predict the codec's branches.
    package func fill(_ vector: Vector, iteration: Int) {
        var filled = 0
        while filled < vector.count {
            let source = isReal ? block(at: filled, of: vector.count) : randomRange(at: filled, iteration: iteration)
            let count = min(source.count, vector.count - filled)
            unsafe numbers.withUnsafeBufferPointer {
                unsafe copy(
                    into: vector.floats.baseAddress! + filled, from: $0.baseAddress! + source.lowerBound, count: count)
            }
            filled += count
        }
    }

    /// The block of a real gradient that lies at the same relative position as `index` in a vector of `length` floats.
    private func block(at index: Int, of length: Int) -> Range<Int> {
        let start = index * numbers.count / length
        return start..<min(start + Self.blockLength, numbers.count)
    }

    /// The random numbers to copy to `index`. The first copy of an iteration starts at one of 16 offsets, 61 apart.
    private func randomRange(at index: Int, iteration: Int) -> Range<Int> {
        let offset = index == 0 ? 61 * (iteration & 15) : 0
        return offset..<numbers.count
    }
}

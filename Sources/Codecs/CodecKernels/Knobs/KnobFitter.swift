// Fits quantization values (the book's "knobs") to the floats of a bucket. Only one thread at a time uses an instance.

package import Platform

/// Starts with evenly spaced knobs, and moves one at a time so that the mean squared error falls.
@safe package final class KnobFitter {
    /// The largest number of passes over the knobs.
    private static var maximumPasses: Int { 8 }

    /// The numbers of sorted floats that are below a knob, and that are at most equal to it.
    private struct Ranks {
        let below: Int
        let atMost: Int
    }

    private let knobCount: Int
    private let sorted: PageBuffer<Float>
    /// Element j is the sum of the first j sorted floats. Before that, the sort uses this memory.
    private let sums: PageBuffer<Double>
    /// Where each knob lies among the sorted floats.
    private let ranks: PageBuffer<Ranks>

    /// A fitter of `knobCount` knobs to buckets of at most `length` floats.
    package init(knobCount: Int, length: Int) throws(InputError) {
        self.knobCount = knobCount
        sorted = try PageBuffer(count: length)
        sums = try PageBuffer(count: length + 1)
        ranks = try PageBuffer(count: knobCount)
    }

    /// Writes the knobs for `count` finite floats, in ascending order. `count` must be at least 1.
    package func fit(
        _ knobs: UnsafeMutablePointer<Float>, to floats: UnsafePointer<Float>, count: Int, roundsToNearest: Bool
    ) {
        let x = unsafe UnsafeBufferPointer(start: sorted.pointer, count: count)
        unsafe sums.pointer.withMemoryRebound(to: Float.self, capacity: 2 * count) { spare in
            unsafe FloatSorter.sort(floats, count: count, into: sorted.pointer, spare: spare)
        }
        let low = unsafe Double(x[0])
        let high = unsafe Double(x[count - 1])
        let last = knobCount - 1
        for k in 0..<last { unsafe knobs[k] = Float(low + (high - low) * Double(k) / Double(last)) }
        unsafe knobs[last] = x[count - 1]
        if !roundsToNearest { unsafe prepareQuantiles(knobs, x) }
        for _ in 0..<Self.maximumPasses {
            let hasMoved = unsafe roundsToNearest ? moveToMeans(knobs, x) : moveToQuantiles(knobs, x)
            if !hasMoved { return }
        }
    }

    // MARK: Stochastic rounding

    /// Fills `sums` and `ranks`, which `moveToQuantiles` needs.
    private func prepareQuantiles(_ knobs: UnsafePointer<Float>, _ x: UnsafeBufferPointer<Float>) {
        let sums = unsafe sums.pointer
        var sum = 0.0
        for j in 0..<x.count {
            unsafe sums[j] = sum
            unsafe sum += Double(x[j])
        }
        unsafe sums[x.count] = sum
        for k in 0..<knobCount { unsafe ranks.pointer[k] = Self.findRanks(of: knobs[k], in: x) }
    }

    /// Moves each inner knob so that the variance of stochastic rounding is smallest. Returns whether any has moved.
    ///
    /// Let a and b be the neighbours of a knob c. A float x between them has the variance (x - a)(c - x) if it is below
    /// c, and (x - c)(b - x) otherwise. The derivative of their sum by c is zero at a quantile: where the number of
    /// these floats below c is the sum of (b - x) / (b - a).
    private func moveToQuantiles(_ knobs: UnsafeMutablePointer<Float>, _ x: UnsafeBufferPointer<Float>) -> Bool {
        let ranks = unsafe ranks.pointer
        var hasMoved = false
        for k in 1..<knobCount - 1 {
            let first = unsafe ranks[k - 1].atMost
            let end = unsafe ranks[k + 1].below
            guard first < end else { continue }
            let rank = unsafe quantile(of: x, in: first..<end, from: Double(knobs[k - 1]), to: Double(knobs[k + 1]))
            // The rank counts from 1.
            let j = min(end - 1, first + max(0, rank - 1))
            if unsafe x[j].bitPattern == knobs[k].bitPattern { continue }
            unsafe knobs[k] = x[j]
            // The smallest float is at most a and the largest at least b, so x[j] has two neighbours.
            let isUnique = unsafe x[j - 1] < x[j] && x[j] < x[j + 1]
            unsafe ranks[k] = isUnique ? Ranks(below: j, atMost: j + 1) : Self.findRanks(of: x[j], in: x)
            hasMoved = true
        }
        return hasMoved
    }

    /// The sum of (b - x) / (b - a) over a range of the sorted floats, rounded up.
    ///
    /// The prefix sums give it in constant time. But a large float outside the range can spoil their precision. So the
    /// terms are added one by one if the rounding errors could change the result.
    @inline(__always) private func quantile(
        of x: UnsafeBufferPointer<Float>, in range: Range<Int>, from a: Double, to b: Double
    ) -> Int {
        let total = unsafe sums.pointer[range.upperBound] - sums.pointer[range.lowerBound]
        let estimate = (b * Double(range.count) - total) / (b - a)
        let largest = unsafe Double(max(-x[0], x[x.count - 1]))
        // A prefix sum of n floats is at most n * largest, and includes at most n rounding errors.
        let error = 8 * Double(x.count) * Double(x.count) * Double.ulpOfOne * largest / (b - a)
        let rank = (estimate - error).rounded(.up)
        if estimate + error <= rank { return Int(rank) }
        var sum = 0.0
        for j in range { unsafe sum += b - Double(x[j]) }
        return Int((sum / (b - a)).rounded(.up))
    }

    private static func findRanks(of knob: Float, in x: UnsafeBufferPointer<Float>) -> Ranks {
        // Two binary searches. They have no branches, because the processor could not predict the comparisons.
        var below = 0
        var atMost = 0
        var length = x.count
        while length > 1 {
            let half = length / 2
            unsafe below &+= x[below &+ half &- 1] < knob ? half : 0
            unsafe atMost &+= x[atMost &+ half &- 1] <= knob ? half : 0
            length &-= half
        }
        return unsafe Ranks(below: below + (x[below] < knob ? 1 : 0), atMost: atMost + (x[atMost] <= knob ? 1 : 0))
    }

    // MARK: Rounding to the nearest knob

    /// Moves each knob to the mean of the floats that are nearest to it. Returns whether any has moved.
    private func moveToMeans(_ knobs: UnsafeMutablePointer<Float>, _ x: UnsafeBufferPointer<Float>) -> Bool {
        var hasMoved = false
        var next = 0
        for k in 0..<knobCount {
            let upperMidpoint = unsafe k + 1 < knobCount ? (Double(knobs[k]) + Double(knobs[k + 1])) / 2 : .infinity
            let first = next
            var sum = 0.0
            while next < x.count, unsafe Double(x[next]) < upperMidpoint {
                unsafe sum += Double(x[next])
                next += 1
            }
            guard next > first else { continue }
            let mean = Float(sum / Double(next - first))
            if unsafe mean != knobs[k] { hasMoved = true }
            unsafe knobs[k] = mean
        }
        return hasMoved
    }
}

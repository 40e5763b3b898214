// Chooses the elements that random-k keeps.

package import Kernels

/// Chooses exactly k of d indices, each with probability k/d. The vector is treated as a circle, rotated at random and
/// cut into k strata of floor(d/k) or floor(d/k) + 1 elements. One element of each stratum is drawn.
///
/// The rotation puts every element into a longer stratum with the same probability, so that all are kept equally often.
/// Two elements of one stratum are never kept together, which only lowers the variance of sums. The indices are in
/// order around the circle, so that memory is read forwards.
package struct StratifiedPlaces: Sendable {
    package let count, kept: Int
    private let bits: DrawBits

    package init(count: Int, kept: Int, bits: DrawBits) {
        precondition(kept >= 0 && kept <= count, "\(kept) of \(count)")
        self.count = count
        self.kept = kept
        self.bits = bits
    }

    /// Calls `body` for each chosen position, with its running number in 0 ..< kept.
    @inline(__always) func forEach(_ body: (_ index: Int, _ place: Int) -> Void) {
        guard kept > 0 else { return }
        let shortLength = UInt64(count / kept)
        let longStrata = count % kept
        var words = bits.cursor(at: 0)
        // The high word of a random word times n is a random integer in 0 ..< n.
        // So the first stratum starts at a random index, which rotates the circle.
        var start = words.next4().x.multipliedFullWidth(by: UInt64(count)).high
        let end = UInt64(count)
        var stratum = 0
        @inline(__always) func draw(_ word: UInt64) {
            let size = shortLength &+ (stratum < longStrata ? 1 : 0)
            var place = start &+ word.multipliedFullWidth(by: size).high
            place = place >= end ? place &- end : place
            body(stratum, Int(truncatingIfNeeded: place))
            start &+= size
            stratum &+= 1
        }
        while stratum &+ 4 <= kept {
            let four = words.next4()
            draw(four.x)
            draw(four.y)
            draw(four.z)
            draw(four.w)
        }
        let four = words.next4()
        for lane in 0..<kept &- stratum { draw(four[lane]) }
    }

    /// Copies the chosen elements of x to `values`.
    package func gather(_ x: UnsafePointer<Float>, into values: UnsafeMutablePointer<Float>) {
        forEach { j, place in unsafe values[j] = x[place] }
    }

    /// Sets the j-th chosen element of y to factor * values[j]. Returns whether all products are finite.
    package func scatter(_ values: UnsafeRawPointer, factor: Float, into y: UnsafeMutablePointer<Float>) -> Bool {
        // Stays 0 while all values are finite: infinity * 0 and NaN * 0 are NaN.
        var zeroIfFinite: Float = 0
        forEach { j, place in
            let value = unsafe factor * values.loadUnaligned(fromByteOffset: 4 &* j, as: Float.self)
            zeroIfFinite += value * 0
            unsafe y[place] = value
        }
        return zeroIfFinite == 0
    }

    /// Adds scale * (factor * values[j]) to the j-th chosen element of y. Returns whether all products with `factor`
    /// are finite.
    package func scatter(
        _ values: UnsafeRawPointer, factor: Float, adding scale: Float, to y: UnsafeMutablePointer<Float>
    ) -> Bool {
        var zeroIfFinite: Float = 0
        forEach { j, place in
            let value = unsafe factor * values.loadUnaligned(fromByteOffset: 4 &* j, as: Float.self)
            zeroIfFinite += value * 0
            unsafe y[place] += scale * value
        }
        return zeroIfFinite == 0
    }
}

extension DrawBits.Cursor {
    /// The next two blocks as words of 64 bits.
    @inline(__always) mutating func next4() -> SIMD4<UInt64> { unsafe unsafeBitCast(next(), to: SIMD4<UInt64>.self) }
}

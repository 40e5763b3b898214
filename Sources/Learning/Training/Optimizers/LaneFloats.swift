// Chooses between the lanes of two vectors without a branch.

/// A vector of floats. Swift compares all lanes at once only in code that names the vector's type, so each type repeats
/// the same line. The generic comparison makes Adam several times as slow.
protocol LaneFloats: SIMD<Float> {
    /// These values, but those of `other` in the lanes where `a` < `b`.
    func or(_ other: Self, where a: Self, isBelow b: Self) -> Self
}

extension SIMD2<Float>: LaneFloats {
    @inline(__always) func or(_ other: Self, where a: Self, isBelow b: Self) -> Self {
        replacing(with: other, where: a .< b)
    }
}

extension SIMD4<Float>: LaneFloats {
    @inline(__always) func or(_ other: Self, where a: Self, isBelow b: Self) -> Self {
        replacing(with: other, where: a .< b)
    }
}

extension SIMD8<Float>: LaneFloats {
    @inline(__always) func or(_ other: Self, where a: Self, isBelow b: Self) -> Self {
        replacing(with: other, where: a .< b)
    }
}

extension LaneFloats {
    @inline(__always) func atLeast(_ least: Self) -> Self { or(least, where: self, isBelow: least) }

    @inline(__always) var magnitudes: Self { atLeast(-self) }

    /// Each lane after `Kernels.flushed`. The caller passes the magnitudes, because it often knows them.
    @inline(__always) func flushed(magnitudes: Self) -> Self {
        or(.zero, where: magnitudes, isBelow: Self(repeating: 0x1p-100))
    }
}

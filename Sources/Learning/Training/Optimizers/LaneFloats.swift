// Chooses between the lanes of two vectors without a branch.

/// A SIMD vector of floats. Swift compares all lanes at once only in code that names the vector's type, so each type
/// repeats the same line. The generic comparison makes Adam several times as slow.
protocol LaneFloats: SIMD<Float> {
    /// These values, but those of `other` in the lanes where `a` < `b`.
    func replaced(by other: Self, where a: Self, isBelow b: Self) -> Self
}

extension SIMD2<Float>: LaneFloats {
    @inline(__always) func replaced(by other: Self, where a: Self, isBelow b: Self) -> Self {
        replacing(with: other, where: a .< b)
    }
}

extension SIMD4<Float>: LaneFloats {
    @inline(__always) func replaced(by other: Self, where a: Self, isBelow b: Self) -> Self {
        replacing(with: other, where: a .< b)
    }
}

extension SIMD8<Float>: LaneFloats {
    @inline(__always) func replaced(by other: Self, where a: Self, isBelow b: Self) -> Self {
        replacing(with: other, where: a .< b)
    }
}

extension LaneFloats {
    @inline(__always) func atLeast(_ least: Self) -> Self { replaced(by: least, where: self, isBelow: least) }

    @inline(__always) var magnitudes: Self { atLeast(-self) }

    /// Sets tiny lanes to 0, before they decay into slow subnormal floats. The caller often knows the `magnitudes`.
    @inline(__always) func flushed(magnitudes: Self) -> Self {
        replaced(by: .zero, where: magnitudes, isBelow: Self(repeating: 0x1p-100))
    }
}

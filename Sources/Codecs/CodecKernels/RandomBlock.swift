// Gives `DrawBits` to the wide kernels for AVX2. Their files cannot import Kernels, because KernelsAVX512 compiles
// them, too.

internal import Kernels

/// The block of a `DrawBits` for this counter and key.
@inline(__always) func randomBlock(_ counter: SIMD2<UInt64>, _ key: SIMD2<UInt64>) -> SIMD2<UInt64> {
    DrawBits.scramble(counter, key)
}

// Defines the vector types of the "wide" (SIMD) kernels in this folder. They have sixteen lanes, in two registers of
// AVX2 or one of AVX-512.
//
// This folder is compiled twice, into Kernels and into KernelsAVX512, and must not depend on other Swift code: it uses
// only pointers and lanes, and everything is inlined. A generic function of the standard library that is not inlined
// would be compiled for AVX-512 under a name that both modules share, and might then run on processors without AVX-512.
//
// So do not use `replacing(with:where:)`, `min()`, `addingProduct`, compound assignments such as `|=`, or shifts by a
// variable here. They work lane by lane, and the optimiser does not always combine the lanes again.
//
// The layer kernels use `@inline(always)`, which is a guarantee. The optimiser ignores `@inline(__always)` on large
// functions, and a tile whose size is no constant runs at less than half its speed.
//
// CodecKernels compiles this file as well, through a symbolic link, so that its wide kernels import no Swift code.

internal import CPlatformShims

typealias Floats = SIMD16<Float>
typealias Words = SIMD16<UInt32>

// Vectors that fill exactly one register: 8 lanes with AVX2, 16 with AVX-512. Loops that hold many vectors at once use
// these types. AVX2 has few registers, and a vector of 16 lanes would take two of them. The functions work on each
// lane, and `left` and `right` are shifts.
#if KERNELS_AVX512
    typealias Lanes = SIMD16<Float>
    typealias LaneWords = SIMD16<UInt32>

    @inline(__always) func rounded(_ v: Lanes) -> LaneWords { relaxed_round16(v) }
    @inline(__always) func toFloats(_ v: LaneWords) -> Lanes { relaxed_float_of16(v) }
    @inline(__always) func isZero(_ v: LaneWords) -> Bool { relaxed_is_zero16(v) != 0 }
    @inline(__always) func multiplyAdd(_ a: Lanes, _ b: Lanes, _ c: Lanes) -> Lanes { relaxed_fma16(a, b, c) }
    @inline(__always) func left(_ v: LaneWords, _ bits: UInt32) -> LaneWords { relaxed_shift_left16(v, bits) }
    @inline(__always) func right(_ v: LaneWords, _ bits: UInt32) -> LaneWords { relaxed_shift_right16(v, bits) }
    @inline(__always) func minimum(_ a: LaneWords, _ b: LaneWords) -> LaneWords { relaxed_min_words16(a, b) }
    @inline(__always) func maximum(_ a: LaneWords, _ b: LaneWords) -> LaneWords { relaxed_max_words16(a, b) }
#else
    typealias Lanes = SIMD8<Float>
    typealias LaneWords = SIMD8<UInt32>

    @inline(__always) func rounded(_ v: Lanes) -> LaneWords { relaxed_round8(v) }
    @inline(__always) func toFloats(_ v: LaneWords) -> Lanes { relaxed_float_of8(v) }
    @inline(__always) func isZero(_ v: LaneWords) -> Bool { relaxed_is_zero8(v) != 0 }
    @inline(__always) func multiplyAdd(_ a: Lanes, _ b: Lanes, _ c: Lanes) -> Lanes { relaxed_fma8(a, b, c) }
    @inline(__always) func left(_ v: LaneWords, _ bits: UInt32) -> LaneWords { relaxed_shift_left8(v, bits) }
    @inline(__always) func right(_ v: LaneWords, _ bits: UInt32) -> LaneWords { relaxed_shift_right8(v, bits) }
    @inline(__always) func minimum(_ a: LaneWords, _ b: LaneWords) -> LaneWords { relaxed_min_words8(a, b) }
    @inline(__always) func maximum(_ a: LaneWords, _ b: LaneWords) -> LaneWords { relaxed_max_words8(a, b) }
#endif

/// The number of registers that 16 lanes take: 2 with AVX2, and 1 with AVX-512.
var partCount: Int { @inline(__always) get { 16 / LaneWords.scalarCount } }

/// How many floats ahead loops over two vectors prefetch: two of the quantizer's buckets of 512. One bucket is too
/// little, because the search for the next bucket's range does not prefetch, and disturbs the hardware prefetcher.
var prefetchDistance: Int { @inline(__always) get { 1024 } }

// Vector instructions on eight or sixteen lanes that Swift cannot express. Each target that calls them compiles them
// for its own instruction set: AVX2, AVX-512, or portable C on other processors.
#ifndef VECTORSHIMS_H
#define VECTORSHIMS_H

#include <stdint.h>

// SIMD8<Float>, SIMD8<UInt32>, SIMD16<Float>, SIMD16<UInt32>, SIMD8<UInt64> and SIMD4<Float> in Swift.
typedef float relaxed_float8 __attribute__((vector_size(32)));
typedef uint32_t relaxed_word8 __attribute__((vector_size(32)));
typedef float relaxed_float16 __attribute__((vector_size(64)));
typedef uint32_t relaxed_word16 __attribute__((vector_size(64)));
typedef unsigned long long relaxed_block4 __attribute__((vector_size(64)));
typedef float relaxed_float4 __attribute__((vector_size(16)));
typedef uint16_t relaxed_half16 __attribute__((vector_size(32)));  // SIMD16<UInt16>

#define RELAXED_VECTOR static inline __attribute__((always_inline))

/// Rounds values in 0 ..< 2^31 to the nearest integers, ties to even. A NaN gives 2^31.
RELAXED_VECTOR relaxed_word8 relaxed_round8(relaxed_float8 v) {
#if defined(__AVX__)
    return (relaxed_word8)__builtin_ia32_cvtps2dq256(v);
#else
    relaxed_word8 result;
    for (int i = 0; i < 8; i++) result[i] = v[i] == v[i] ? (uint32_t)(int64_t)__builtin_rintf(v[i]) : 0x80000000u;
    return result;
#endif
}
RELAXED_VECTOR relaxed_word16 relaxed_round16(relaxed_float16 v) {
#if defined(__AVX512F__)
    return (relaxed_word16)__builtin_ia32_cvtps2dq512_mask(v, (int32_t __attribute__((vector_size(64)))){0}, 0xFFFF, 4);
#else
    const relaxed_word8 low = relaxed_round8(__builtin_shufflevector(v, v, 0, 1, 2, 3, 4, 5, 6, 7));
    const relaxed_word8 high = relaxed_round8(__builtin_shufflevector(v, v, 8, 9, 10, 11, 12, 13, 14, 15));
    return __builtin_shufflevector(low, high, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
#endif
}

/// Rounds values of either sign to the nearest integers, ties to even. Values are first clamped to -2^30 ... 2^30.
typedef int32_t relaxed_integer8 __attribute__((vector_size(32)));  // SIMD8<Int32>
RELAXED_VECTOR relaxed_integer8 relaxed_limited_whole8(relaxed_float8 v) {
    typedef float lanes __attribute__((ext_vector_type(8)));
    const lanes most = 0x1p30f, x = (lanes)v, y = x < most ? x : most, z = y > -most ? y : -most;
    return (relaxed_integer8)relaxed_round8((relaxed_float8)z);
}

/// Truncates values in 0 ..< 2^31 to integers.
RELAXED_VECTOR relaxed_word16 relaxed_truncate16(relaxed_float16 v) {
    return (relaxed_word16)__builtin_convertvector(v, int32_t __attribute__((vector_size(64))));
}

/// Converts integers in 0 ..< 2^31 to floats.
RELAXED_VECTOR relaxed_float8 relaxed_float_of8(relaxed_word8 v) {
    return __builtin_convertvector((int32_t __attribute__((vector_size(32))))v, relaxed_float8);
}
RELAXED_VECTOR relaxed_float16 relaxed_float_of16(relaxed_word16 v) {
    return __builtin_convertvector((int32_t __attribute__((vector_size(64))))v, relaxed_float16);
}

/// One round of AES encryption (see relaxed_aes_round) on each of four blocks, whose keys may differ.
#if defined(__VAES__) && defined(__AVX512F__)
RELAXED_VECTOR relaxed_block4 relaxed_aes_round4(relaxed_block4 state, relaxed_block4 key) {
    typedef long long signed_block4 __attribute__((vector_size(64)));
    return (relaxed_block4)__builtin_ia32_aesenc512((signed_block4)state, (signed_block4)key);
}
#endif

/// One round of AES encryption on each of two blocks. Requires relaxed_has_aes_round2: Zen 3 has this instruction but
/// no AVX-512. It is written in assembly, because the calling target is also compiled for processors without the
/// instruction.
typedef unsigned long long relaxed_block2 __attribute__((vector_size(32)));  // SIMD4<UInt64>
RELAXED_VECTOR int relaxed_has_aes_round2(void) {
#if defined(__AVX__)
    return __builtin_cpu_supports("vaes") != 0;
#else
    return 0;
#endif
}
RELAXED_VECTOR relaxed_block2 relaxed_aes_round2(relaxed_block2 state, relaxed_block2 key) {
#if defined(__AVX__)
    relaxed_block2 result;
    __asm__("vaesenc %2, %1, %0" : "=x"(result) : "x"(state), "x"(key));
    return result;
#else
    return state ^ key;
#endif
}

/// Whether all lanes are zero. Uses an intrinsic because a reduction in plain C makes the compiler split whole loops into single lanes.
RELAXED_VECTOR int relaxed_is_zero8(relaxed_word8 v) {
#if defined(__AVX__)
    typedef long long signed_block2 __attribute__((vector_size(32)));
    return __builtin_ia32_ptestz256((signed_block2)v, (signed_block2)v);
#else
    return __builtin_reduce_or(v) == 0;
#endif
}
RELAXED_VECTOR int relaxed_is_zero16(relaxed_word16 v) {
    return relaxed_is_zero8(
        __builtin_shufflevector(v, v, 0, 1, 2, 3, 4, 5, 6, 7) | __builtin_shufflevector(v, v, 8, 9, 10, 11, 12, 13, 14, 15));
}

/// a * b + c with one rounding. Swift's own version works lane by lane.
RELAXED_VECTOR relaxed_float8 relaxed_fma8(relaxed_float8 a, relaxed_float8 b, relaxed_float8 c) {
    return __builtin_elementwise_fma(a, b, c);
}
RELAXED_VECTOR relaxed_float16 relaxed_fma16(relaxed_float16 a, relaxed_float16 b, relaxed_float16 c) {
    return __builtin_elementwise_fma(a, b, c);
}

/// The sums of the lanes of four vectors. All four are added in the same order.
RELAXED_VECTOR relaxed_float4 relaxed_totals8(relaxed_float8 a, relaxed_float8 b, relaxed_float8 c, relaxed_float8 d) {
    const relaxed_float8 ab = __builtin_shufflevector(a, b, 0, 8, 1, 9, 4, 12, 5, 13)
        + __builtin_shufflevector(a, b, 2, 10, 3, 11, 6, 14, 7, 15);
    const relaxed_float8 cd = __builtin_shufflevector(c, d, 0, 8, 1, 9, 4, 12, 5, 13)
        + __builtin_shufflevector(c, d, 2, 10, 3, 11, 6, 14, 7, 15);
    const relaxed_float8 all = __builtin_shufflevector(ab, cd, 0, 1, 8, 9, 4, 5, 12, 13)
        + __builtin_shufflevector(ab, cd, 2, 3, 10, 11, 6, 7, 14, 15);
    return __builtin_shufflevector(all, all, 0, 1, 2, 3) + __builtin_shufflevector(all, all, 4, 5, 6, 7);
}

RELAXED_VECTOR relaxed_float16 relaxed_join8(relaxed_float8 low, relaxed_float8 high) {
    return __builtin_shufflevector(low, high, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
}

/// Splits two vectors into four halves, and returns the sum of each half as `relaxed_totals8` does.
RELAXED_VECTOR relaxed_float4 relaxed_totals16(relaxed_float16 a, relaxed_float16 b) {
    return relaxed_totals8(
        __builtin_shufflevector(a, a, 0, 1, 2, 3, 4, 5, 6, 7), __builtin_shufflevector(a, a, 8, 9, 10, 11, 12, 13, 14, 15),
        __builtin_shufflevector(b, b, 0, 1, 2, 3, 4, 5, 6, 7), __builtin_shufflevector(b, b, 8, 9, 10, 11, 12, 13, 14, 15));
}

/// The next three functions select `then` in the lanes where a condition holds, and `otherwise` in the other lanes.
/// Their conditions are that `mask` is all ones, that x > y, and that x == y. Swift would compare lane by lane.
RELAXED_VECTOR relaxed_float8 relaxed_choose8(relaxed_word8 mask, relaxed_float8 then, relaxed_float8 otherwise) {
    return (relaxed_float8)((mask & (relaxed_word8)then) | (~mask & (relaxed_word8)otherwise));
}
RELAXED_VECTOR relaxed_float8 relaxed_where_above8(
    relaxed_float8 x, relaxed_float8 y, relaxed_float8 then, relaxed_float8 otherwise) {
    return relaxed_choose8((relaxed_word8)(x > y), then, otherwise);
}
RELAXED_VECTOR relaxed_float8 relaxed_where_equal8(
    relaxed_float8 x, relaxed_float8 y, relaxed_float8 then, relaxed_float8 otherwise) {
    return relaxed_choose8((relaxed_word8)(x == y), then, otherwise);
}

/// Shifts all lanes by the same number of bits, below 32. Swift's own shifts work lane by lane.
RELAXED_VECTOR relaxed_word8 relaxed_shift_left8(relaxed_word8 v, uint32_t bits) { return v << bits; }
RELAXED_VECTOR relaxed_word8 relaxed_shift_right8(relaxed_word8 v, uint32_t bits) { return v >> bits; }
RELAXED_VECTOR relaxed_word16 relaxed_shift_left16(relaxed_word16 v, uint32_t bits) { return v << bits; }
RELAXED_VECTOR relaxed_word16 relaxed_shift_right16(relaxed_word16 v, uint32_t bits) { return v >> bits; }

/// The minimum, or maximum, of each lane.
RELAXED_VECTOR relaxed_word8 relaxed_min_words8(relaxed_word8 a, relaxed_word8 b) { return __builtin_elementwise_min(a, b); }
RELAXED_VECTOR relaxed_word8 relaxed_max_words8(relaxed_word8 a, relaxed_word8 b) { return __builtin_elementwise_max(a, b); }
RELAXED_VECTOR relaxed_word16 relaxed_min_words16(relaxed_word16 a, relaxed_word16 b) { return __builtin_elementwise_min(a, b); }
RELAXED_VECTOR relaxed_word16 relaxed_max_words16(relaxed_word16 a, relaxed_word16 b) { return __builtin_elementwise_max(a, b); }
RELAXED_VECTOR relaxed_half16 relaxed_max_halves16(relaxed_half16 a, relaxed_half16 b) { return __builtin_elementwise_max(a, b); }

/// Loads or stores eight floats that other threads may access at the same time. Each lane is atomic, as with relaxed atomics. A processor with
/// AVX does not tear aligned lanes; the assembly keeps the compiler from splitting or repeating the access.
RELAXED_VECTOR relaxed_float8 relaxed_load8(const void *from) {
    relaxed_float8 v;
#if defined(__AVX__)
    __asm__("vmovups %1, %0" : "=x"(v) : "m"(*(const char(*)[32])from));
#elif defined(__aarch64__)
    relaxed_float4 low, high;
    __asm__("ld1 {%0.4s}, %1" : "=w"(low) : "Q"(((const char(*)[16])from)[0]));
    __asm__("ld1 {%0.4s}, %1" : "=w"(high) : "Q"(((const char(*)[16])from)[1]));
    v = __builtin_shufflevector(low, high, 0, 1, 2, 3, 4, 5, 6, 7);
#else
    for (int i = 0; i < 8; i++) {
        const uint32_t bits = __atomic_load_n((const uint32_t *)from + i, __ATOMIC_RELAXED);
        __builtin_memcpy((float *)&v + i, &bits, 4);
    }
#endif
    return v;
}
RELAXED_VECTOR void relaxed_store8(void *to, relaxed_float8 v) {
#if defined(__AVX__)
    __asm__("vmovups %1, %0" : "=m"(*(char(*)[32])to) : "x"(v));
#elif defined(__aarch64__)
    __asm__("st1 {%1.4s}, %0" : "=Q"(((char(*)[16])to)[0]) : "w"(__builtin_shufflevector(v, v, 0, 1, 2, 3)));
    __asm__("st1 {%1.4s}, %0" : "=Q"(((char(*)[16])to)[1]) : "w"(__builtin_shufflevector(v, v, 4, 5, 6, 7)));
#else
    for (int i = 0; i < 8; i++) {
        uint32_t bits;
        __builtin_memcpy(&bits, (const float *)&v + i, 4);
        __atomic_store_n((uint32_t *)to + i, bits, __ATOMIC_RELAXED);
    }
#endif
}

/// A mask in which bit i is set if lane i is not zero.
RELAXED_VECTOR uint32_t relaxed_nonzero_lanes16(relaxed_float16 v) {
    typedef _Bool flags __attribute__((ext_vector_type(16)));
    const flags nonzero = __builtin_convertvector(v != 0, flags);
    uint16_t bits;
    __builtin_memcpy(&bits, &nonzero, 2);
    return bits;
}

/// The maximum of each byte, or of each 16-bit half, of the words.
RELAXED_VECTOR relaxed_word16 relaxed_max_word_bytes16(relaxed_word16 a, relaxed_word16 b) {
    typedef uint8_t bytes __attribute__((vector_size(64)));
    return (relaxed_word16)__builtin_elementwise_max((bytes)a, (bytes)b);
}
RELAXED_VECTOR relaxed_word16 relaxed_max_word_halves16(relaxed_word16 a, relaxed_word16 b) {
    typedef uint16_t halves __attribute__((vector_size(64)));
    return (relaxed_word16)__builtin_elementwise_max((halves)a, (halves)b);
}

/// The minimum, or maximum, of each lane; b if either is a NaN.
RELAXED_VECTOR relaxed_float16 relaxed_min16(relaxed_float16 a, relaxed_float16 b) {
    typedef float lanes __attribute__((ext_vector_type(16)));
    const lanes x = (lanes)a, y = (lanes)b;
    return (relaxed_float16)(x < y ? x : y);
}
RELAXED_VECTOR relaxed_float16 relaxed_max16(relaxed_float16 a, relaxed_float16 b) {
    typedef float lanes __attribute__((ext_vector_type(16)));
    const lanes x = (lanes)a, y = (lanes)b;
    return (relaxed_float16)(x > y ? x : y);
}

/// The smallest lane, or the largest. No lane may be a NaN.
RELAXED_VECTOR float relaxed_smallest16(relaxed_float16 v) {
    typedef float lanes __attribute__((ext_vector_type(16)));
    const lanes a = (lanes)v;
    const __typeof__(a.lo) b = a.lo < a.hi ? a.lo : a.hi;
    const __typeof__(b.lo) c = b.lo < b.hi ? b.lo : b.hi;
    const __typeof__(c.lo) d = c.lo < c.hi ? c.lo : c.hi;
    return d.x < d.y ? d.x : d.y;
}
RELAXED_VECTOR float relaxed_largest16(relaxed_float16 v) {
    typedef float lanes __attribute__((ext_vector_type(16)));
    const lanes a = (lanes)v;
    const __typeof__(a.lo) b = a.lo > a.hi ? a.lo : a.hi;
    const __typeof__(b.lo) c = b.lo > b.hi ? b.lo : b.hi;
    const __typeof__(c.lo) d = c.lo > c.hi ? c.lo : c.hi;
    return d.x > d.y ? d.x : d.y;
}
RELAXED_VECTOR uint32_t relaxed_largest_word16(relaxed_word16 v) { return __builtin_reduce_max(v); }

/// All ones in the lanes where a < b, and zero in the others.
RELAXED_VECTOR relaxed_word16 relaxed_less16(relaxed_word16 a, relaxed_word16 b) { return (relaxed_word16)(a < b); }

/// Extracts bit 16 of each lane as 0 or 1. The empty assembly hides the computation from the compiler, which would
/// otherwise continue with 16-bit lanes and need far more instructions.
RELAXED_VECTOR relaxed_word16 relaxed_bit_16_of16(relaxed_word16 v) {
    const relaxed_word16 bit = v >> 16 & 1;
#if defined(__AVX2__) && !defined(__AVX512F__)
    relaxed_word8 low = __builtin_shufflevector(bit, bit, 0, 1, 2, 3, 4, 5, 6, 7);
    relaxed_word8 high = __builtin_shufflevector(bit, bit, 8, 9, 10, 11, 12, 13, 14, 15);
    __asm__("" : "+x"(low), "+x"(high));
    return __builtin_shufflevector(low, high, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
#else
    return bit;
#endif
}

/// Narrows words below 2^16 to 16 bits, or widens 16-bit values to words.
RELAXED_VECTOR relaxed_half16 relaxed_narrow16(relaxed_word16 v) {
#if defined(__AVX2__) && !defined(__AVX512F__)
    // The instruction packs within each 128-bit half of a register.
    typedef int32_t word8 __attribute__((vector_size(32)));
    typedef long long block2 __attribute__((vector_size(32)));
    const block2 packed = (block2)__builtin_ia32_packusdw256(
        (word8)__builtin_shufflevector(v, v, 0, 1, 2, 3, 4, 5, 6, 7),
        (word8)__builtin_shufflevector(v, v, 8, 9, 10, 11, 12, 13, 14, 15));
    return (relaxed_half16)__builtin_shufflevector(packed, packed, 0, 2, 1, 3);
#else
    return __builtin_convertvector(v, relaxed_half16);
#endif
}
RELAXED_VECTOR relaxed_word16 relaxed_widen16(relaxed_half16 v) { return __builtin_convertvector(v, relaxed_word16); }

/// Loads eight bfloat16 values from `halves` and widens them to floats. Swift would load them one by one.
RELAXED_VECTOR relaxed_float8 relaxed_float_of_halves8(const uint16_t *halves) {
    typedef uint16_t half8 __attribute__((vector_size(16), aligned(2), may_alias));
    return (relaxed_float8)(__builtin_convertvector(*(const half8 *)halves, relaxed_word8) << 16);
}

/// Converts floats to float16, rounding to nearest, ties to even, or float16 to floats.
RELAXED_VECTOR relaxed_half16 relaxed_fp16_of16(relaxed_float16 v) {
#if defined(__AVX512F__)
    typedef short half16 __attribute__((vector_size(32)));
    return (relaxed_half16)__builtin_ia32_vcvtps2ph512_mask(v, 0, (half16){0}, 0xFFFF);
#elif defined(__F16C__)
    typedef short half8 __attribute__((vector_size(16)));
    const half8 low = __builtin_ia32_vcvtps2ph256(__builtin_shufflevector(v, v, 0, 1, 2, 3, 4, 5, 6, 7), 0);
    const half8 high = __builtin_ia32_vcvtps2ph256(__builtin_shufflevector(v, v, 8, 9, 10, 11, 12, 13, 14, 15), 0);
    return (relaxed_half16)__builtin_shufflevector(low, high, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
#else
    typedef _Float16 float16x16 __attribute__((vector_size(32)));
    return (relaxed_half16)__builtin_convertvector(v, float16x16);
#endif
}
RELAXED_VECTOR relaxed_float16 relaxed_float_of_fp16(relaxed_half16 v) {
#if defined(__AVX512F__)
    typedef short half16 __attribute__((vector_size(32)));
    return __builtin_ia32_vcvtph2ps512_mask((half16)v, (relaxed_float16){0}, 0xFFFF, 4);
#elif defined(__F16C__)
    typedef short half8 __attribute__((vector_size(16)));
    const relaxed_float8 low = __builtin_ia32_vcvtph2ps256((half8)__builtin_shufflevector(v, v, 0, 1, 2, 3, 4, 5, 6, 7));
    const relaxed_float8 high =
        __builtin_ia32_vcvtph2ps256((half8)__builtin_shufflevector(v, v, 8, 9, 10, 11, 12, 13, 14, 15));
    return __builtin_shufflevector(low, high, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
#else
    typedef _Float16 float16x16 __attribute__((vector_size(32)));
    return __builtin_convertvector((float16x16)v, relaxed_float16);
#endif
}

/// Conversions between bytes and wider lanes: 32 words below 2^8 to bytes, 16 bytes to words, and bytes to
/// sign-extended 16-bit values.
typedef uint8_t relaxed_byte16 __attribute__((vector_size(16)));  // SIMD16<UInt8>
typedef uint8_t relaxed_byte32 __attribute__((vector_size(32)));  // SIMD32<UInt8>
RELAXED_VECTOR relaxed_byte32 relaxed_bytes_of32(relaxed_word16 a, relaxed_word16 b) {
#if defined(__AVX2__) && !defined(__AVX512F__)
    // The instructions pack within each 128-bit half of a register.
    typedef short half16 __attribute__((vector_size(32)));
    const half16 first = (half16)__builtin_ia32_packusdw256(
        (relaxed_integer8)__builtin_shufflevector(a, a, 0, 1, 2, 3, 4, 5, 6, 7),
        (relaxed_integer8)__builtin_shufflevector(a, a, 8, 9, 10, 11, 12, 13, 14, 15));
    const half16 second = (half16)__builtin_ia32_packusdw256(
        (relaxed_integer8)__builtin_shufflevector(b, b, 0, 1, 2, 3, 4, 5, 6, 7),
        (relaxed_integer8)__builtin_shufflevector(b, b, 8, 9, 10, 11, 12, 13, 14, 15));
    const relaxed_word8 packed = (relaxed_word8)__builtin_ia32_packuswb256(first, second);
    return (relaxed_byte32)__builtin_shufflevector(packed, packed, 0, 4, 1, 5, 2, 6, 3, 7);
#else
    return __builtin_shufflevector(
        __builtin_convertvector(a, relaxed_byte16), __builtin_convertvector(b, relaxed_byte16), 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11,
        12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31);
#endif
}
RELAXED_VECTOR relaxed_word16 relaxed_words_of_bytes16(relaxed_byte16 v) { return __builtin_convertvector(v, relaxed_word16); }
RELAXED_VECTOR relaxed_half16 relaxed_signed_halves16(relaxed_byte16 v) {
    return __builtin_convertvector((int8_t __attribute__((vector_size(16))))v, relaxed_half16);
}

/// Shifts four 64-bit lanes by the same number of bits, below 64.
RELAXED_VECTOR relaxed_block2 relaxed_shift_left4(relaxed_block2 v, uint64_t bits) { return v << bits; }
RELAXED_VECTOR relaxed_block2 relaxed_shift_right4(relaxed_block2 v, uint64_t bits) { return v >> bits; }

/// Negates lane i if bit i of `signs` is set.
RELAXED_VECTOR relaxed_float16 relaxed_negate16(relaxed_float16 v, uint32_t signs) {
    const relaxed_word16 shifts = {31, 30, 29, 28, 27, 26, 25, 24, 23, 22, 21, 20, 19, 18, 17, 16};
    return (relaxed_float16)((relaxed_word16)v ^ (((relaxed_word16){0} + signs) << shifts & 0x80000000u));
}

/// The Walsh-Hadamard transform of the lanes, not normalised. A product with 1 or -1 is exact, so each stage rounds like a + b and a - b.
RELAXED_VECTOR relaxed_float16 relaxed_hadamard16(relaxed_float16 v) {
    v = __builtin_elementwise_fma(v, (relaxed_float16){1, -1, 1, -1, 1, -1, 1, -1, 1, -1, 1, -1, 1, -1, 1, -1},
        __builtin_shufflevector(v, v, 1, 0, 3, 2, 5, 4, 7, 6, 9, 8, 11, 10, 13, 12, 15, 14));
    v = __builtin_elementwise_fma(v, (relaxed_float16){1, 1, -1, -1, 1, 1, -1, -1, 1, 1, -1, -1, 1, 1, -1, -1},
        __builtin_shufflevector(v, v, 2, 3, 0, 1, 6, 7, 4, 5, 10, 11, 8, 9, 14, 15, 12, 13));
    v = __builtin_elementwise_fma(v, (relaxed_float16){1, 1, 1, 1, -1, -1, -1, -1, 1, 1, 1, 1, -1, -1, -1, -1},
        __builtin_shufflevector(v, v, 4, 5, 6, 7, 0, 1, 2, 3, 12, 13, 14, 15, 8, 9, 10, 11));
    return __builtin_elementwise_fma(v, (relaxed_float16){1, 1, 1, 1, 1, 1, 1, 1, -1, -1, -1, -1, -1, -1, -1, -1},
        __builtin_shufflevector(v, v, 8, 9, 10, 11, 12, 13, 14, 15, 0, 1, 2, 3, 4, 5, 6, 7));
}

/// table[index] for each lane, from a table in memory, or from a table of eight words in a register.
RELAXED_VECTOR relaxed_word16 relaxed_gather16(const uint32_t *table, relaxed_word16 index) {
    relaxed_word16 result;
    for (int i = 0; i < 16; i++) result[i] = table[index[i]];
    return result;
}
RELAXED_VECTOR relaxed_word16 relaxed_look_up16(relaxed_word8 table, relaxed_word16 index) {
#if defined(__AVX512F__)
    typedef int32_t integer16 __attribute__((vector_size(64)));
    return (relaxed_word16)__builtin_ia32_permvarsi512(
        (integer16)__builtin_shufflevector(table, table, 0, 1, 2, 3, 4, 5, 6, 7, 0, 1, 2, 3, 4, 5, 6, 7), (integer16)index);
#elif defined(__AVX2__)
    const relaxed_integer8 low = __builtin_ia32_permvarsi256(
        (relaxed_integer8)table, (relaxed_integer8)__builtin_shufflevector(index, index, 0, 1, 2, 3, 4, 5, 6, 7));
    const relaxed_integer8 high = __builtin_ia32_permvarsi256(
        (relaxed_integer8)table, (relaxed_integer8)__builtin_shufflevector(index, index, 8, 9, 10, 11, 12, 13, 14, 15));
    return (relaxed_word16)__builtin_shufflevector(low, high, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
#else
    relaxed_word16 result;
    for (int i = 0; i < 16; i++) result[i] = table[index[i] & 7];
    return result;
#endif
}

/// The lower and the upper eight of sixteen lanes, and the sixteen lanes of two halves.
#define RELAXED_LOW(v) __builtin_shufflevector(v, v, 0, 1, 2, 3, 4, 5, 6, 7)
#define RELAXED_HIGH(v) __builtin_shufflevector(v, v, 8, 9, 10, 11, 12, 13, 14, 15)
#define RELAXED_JOIN(low, high) __builtin_shufflevector(low, high, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15)

/// The minimum, or maximum, of each of eight lanes; b if either is a NaN.
RELAXED_VECTOR relaxed_float8 relaxed_min8(relaxed_float8 a, relaxed_float8 b) {
    typedef float lanes __attribute__((ext_vector_type(8)));
    return (relaxed_float8)((lanes)a < (lanes)b ? (lanes)a : (lanes)b);
}
RELAXED_VECTOR relaxed_float8 relaxed_max8(relaxed_float8 a, relaxed_float8 b) {
    typedef float lanes __attribute__((ext_vector_type(8)));
    return (relaxed_float8)((lanes)a > (lanes)b ? (lanes)a : (lanes)b);
}

/// The smallest, or largest, lane of each of four vectors. The vectors share their shuffles, so this is faster than four
/// separate reductions. The result for a vector with a NaN is any of its lanes.
typedef uint32_t relaxed_word4 __attribute__((vector_size(16)));  // SIMD4<UInt32>
#define RELAXED_REDUCE_FOUR(name, lanes, pick)                                                                                \
    RELAXED_VECTOR lanes##4 name(lanes##16 a, lanes##16 b, lanes##16 c, lanes##16 d) {                                        \
        const lanes##8 e = pick(RELAXED_LOW(a), RELAXED_HIGH(a)), f = pick(RELAXED_LOW(b), RELAXED_HIGH(b));                  \
        const lanes##8 g = pick(RELAXED_LOW(c), RELAXED_HIGH(c)), h = pick(RELAXED_LOW(d), RELAXED_HIGH(d));                  \
        const lanes##8 ef = pick(                                                                                             \
            __builtin_shufflevector(e, f, 0, 8, 1, 9, 4, 12, 5, 13), __builtin_shufflevector(e, f, 2, 10, 3, 11, 6, 14, 7, 15)); \
        const lanes##8 gh = pick(                                                                                             \
            __builtin_shufflevector(g, h, 0, 8, 1, 9, 4, 12, 5, 13), __builtin_shufflevector(g, h, 2, 10, 3, 11, 6, 14, 7, 15)); \
        const lanes##8 all = pick(                                                                                            \
            __builtin_shufflevector(ef, gh, 0, 1, 8, 9, 4, 5, 12, 13),                                                        \
            __builtin_shufflevector(ef, gh, 2, 3, 10, 11, 6, 7, 14, 15));                                                     \
        const lanes##8 found = pick(all, __builtin_shufflevector(all, all, 4, 5, 6, 7, 0, 1, 2, 3));                          \
        return __builtin_shufflevector(found, found, 0, 1, 2, 3);                                                             \
    }
RELAXED_REDUCE_FOUR(relaxed_minima16, relaxed_float, relaxed_min8)
RELAXED_REDUCE_FOUR(relaxed_maxima16, relaxed_float, relaxed_max8)
RELAXED_REDUCE_FOUR(relaxed_word_maxima16, relaxed_word, relaxed_max_words8)

/// All ones in the lanes where a > b, and zero in the others.
RELAXED_VECTOR relaxed_word16 relaxed_exceeds16(relaxed_float16 a, relaxed_float16 b) {
#if defined(__AVX2__) && !defined(__AVX512F__)
    // Written in assembly, because the compiler would narrow the two masks into one register, only to widen them again.
    relaxed_word8 low, high;
    __asm__("vcmpgtps %2, %1, %0" : "=x"(low) : "x"(RELAXED_LOW(a)), "x"(RELAXED_LOW(b)));
    __asm__("vcmpgtps %2, %1, %0" : "=x"(high) : "x"(RELAXED_HIGH(a)), "x"(RELAXED_HIGH(b)));
    return RELAXED_JOIN(low, high);
#else
    return (relaxed_word16)(a > b);
#endif
}

/// table[index & 15] for each lane.
RELAXED_VECTOR relaxed_float16 relaxed_look_up_floats16(relaxed_float16 table, relaxed_word16 index) {
#if defined(__AVX512F__)
    return __builtin_ia32_permvarsf512(table, (int32_t __attribute__((vector_size(64))))index);
#elif defined(__AVX2__)
    const relaxed_float8 first = RELAXED_LOW(table), second = RELAXED_HIGH(table);
    const relaxed_word8 i = RELAXED_LOW(index), j = RELAXED_HIGH(index);
    const relaxed_float8 low = __builtin_ia32_blendvps256(__builtin_ia32_permvarsf256(first, (relaxed_integer8)i),
        __builtin_ia32_permvarsf256(second, (relaxed_integer8)i), (relaxed_float8)(i << 28));
    const relaxed_float8 high = __builtin_ia32_blendvps256(__builtin_ia32_permvarsf256(first, (relaxed_integer8)j),
        __builtin_ia32_permvarsf256(second, (relaxed_integer8)j), (relaxed_float8)(j << 28));
    return RELAXED_JOIN(low, high);
#else
    relaxed_float16 result;
    for (int i = 0; i < 16; i++) result[i] = table[index[i] & 15];
    return result;
#endif
}

/// Packs 32 bytes below 16 in pairs. The first of a pair goes to the low half of a byte.
RELAXED_VECTOR relaxed_byte16 relaxed_nibbles_of32(relaxed_byte32 v) {
    const relaxed_half16 pairs = (relaxed_half16)v;
    return __builtin_convertvector(pairs | pairs >> 4, relaxed_byte16);
}

/// Loads 16 codes of 4 bits, and keeps the bits of each lane that are in `mask`. Other codes follow above the low four.
RELAXED_VECTOR relaxed_word16 relaxed_load_nibbles16(const void *from, uint32_t mask) {
    uint32_t first, second;
    __builtin_memcpy(&first, from, 4);
    __builtin_memcpy(&second, (const char *)from + 4, 4);
    const relaxed_word8 shifts = {0, 4, 8, 12, 16, 20, 24, 28};
    relaxed_word8 low = (relaxed_word8){0} + first, high = (relaxed_word8){0} + second;
#if defined(__AVX2__)
    // The empty assembly makes the compiler broadcast each word as it loads it, which needs no shuffle.
    __asm__("" : "+x"(low), "+x"(high));
#endif
    return RELAXED_JOIN(low >> shifts & mask, high >> shifts & mask);
}

/// Converts 16 signed bytes to floats.
RELAXED_VECTOR relaxed_float16 relaxed_float_of_signed_bytes16(relaxed_byte16 v) {
    return __builtin_convertvector((int8_t __attribute__((vector_size(16))))v, relaxed_float16);
}

/// The maximum of a and (b ^ flip) & mask for each byte, and the largest of all bytes.
RELAXED_VECTOR relaxed_byte32 relaxed_max_bytes32(relaxed_byte32 a, relaxed_byte32 b, uint8_t flip, uint8_t mask) {
    return __builtin_elementwise_max(a, (b ^ flip) & mask);
}
RELAXED_VECTOR uint8_t relaxed_largest_byte32(relaxed_byte32 v) { return __builtin_reduce_max(v); }

/// A non-temporal store, which bypasses the caches. The address must be a multiple of 16. Call relaxed_store_fence
/// before other threads read the values.
RELAXED_VECTOR void relaxed_stream4(float *to, relaxed_float4 v) { __builtin_nontemporal_store(v, (relaxed_float4 *)to); }

#endif

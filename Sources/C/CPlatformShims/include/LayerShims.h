// Vector instructions for the layers of a network. All loads and stores are atomic in each lane, like `relaxed_load8`.
#ifndef LAYERSHIMS_H
#define LAYERSHIMS_H

#include "VectorShims.h"

// Macros, because without AVX-512 one C function cannot pass 16 lanes to another.
#define RELAXED_LOW8(v) __builtin_shufflevector(v, v, 0, 1, 2, 3, 4, 5, 6, 7)
#define RELAXED_HIGH8(v) __builtin_shufflevector(v, v, 8, 9, 10, 11, 12, 13, 14, 15)
#define RELAXED_JOIN8(low, high) __builtin_shufflevector(low, high, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15)

RELAXED_VECTOR relaxed_float16 relaxed_join4(relaxed_float4 a, relaxed_float4 b, relaxed_float4 c, relaxed_float4 d) {
    return RELAXED_JOIN8(
        __builtin_shufflevector(a, b, 0, 1, 2, 3, 4, 5, 6, 7), __builtin_shufflevector(c, d, 0, 1, 2, 3, 4, 5, 6, 7));
}

/// Loads one float, or adds a * b to it.
RELAXED_VECTOR float relaxed_load1(const float *from) {
    float value;
    __atomic_load(from, &value, __ATOMIC_RELAXED);
    return value;
}
RELAXED_VECTOR void relaxed_add_product(float *to, float a, float b) {
    float sum = __builtin_fmaf(a, b, relaxed_load1(to));
    __atomic_store(to, &sum, __ATOMIC_RELAXED);
}

/// All ones in the first `count` lanes.
RELAXED_VECTOR relaxed_integer8 relaxed_first_lanes8(long count) {
    return (relaxed_integer8){0, 1, 2, 3, 4, 5, 6, 7} < (int32_t)count;
}

/// Loads or stores the first `count` of eight floats, and touches no others. The other lanes are loaded as 0.
RELAXED_VECTOR relaxed_float8 relaxed_load_first8(const float *from, long count) {
    if (count >= 8) return relaxed_load8(from);
    relaxed_float8 v = {0};
#if defined(__AVX__)
    __asm__("vmaskmovps %1, %2, %0" : "=x"(v) : "m"(*(const char(*)[32])from), "x"(relaxed_first_lanes8(count)));
#else
    for (int i = 0; i < count; i++) v[i] = relaxed_load1(from + i);
#endif
    return v;
}
/// The masked store of AVX2 takes about 40 cycles on Zen 3, so this stores single floats.
RELAXED_VECTOR void relaxed_store_first8(float *to, relaxed_float8 v, long count) {
    if (count >= 8) return relaxed_store8(to, v);
    for (int i = 0; i < 7 && i < count; i++) {
        float lane = v[i];
        __atomic_store(to + i, &lane, __ATOMIC_RELAXED);
    }
}

/// The same for 1 to 16 floats.
RELAXED_VECTOR relaxed_float16 relaxed_load_first16(const float *from, long count) {
#if defined(__AVX512F__)
    relaxed_float16 v;
    if (__builtin_constant_p(count) && count == 16) {
        __asm__("vmovups %1, %0" : "=v"(v) : "m"(*(const char(*)[64])from));
    } else {
        __asm__("vmovups %1, %0 %{%2%} %{z%}" : "=v"(v) : "m"(*(const char(*)[64])from), "Yk"((uint16_t)((1u << count) - 1)));
    }
    return v;
#else
    const relaxed_float8 high = count > 8 ? relaxed_load_first8(from + 8, count - 8) : (relaxed_float8){0};
    return RELAXED_JOIN8(relaxed_load_first8(from, count), high);
#endif
}
RELAXED_VECTOR void relaxed_store_first16(float *to, relaxed_float16 v, long count) {
#if defined(__AVX512F__)
    if (__builtin_constant_p(count) && count == 16) {
        __asm__("vmovups %1, %0" : "=m"(*(char(*)[64])to) : "v"(v));
    } else {
        __asm__("vmovups %1, %0 %{%2%}" : "+m"(*(char(*)[64])to) : "v"(v), "Yk"((uint16_t)((1u << count) - 1)));
    }
#else
    relaxed_store_first8(to, RELAXED_LOW8(v), count);
    if (count > 8) relaxed_store_first8(to + 8, RELAXED_HIGH8(v), count - 8);
#endif
}

/// Lane by lane: the sum, the product, and `v` unless `gate` is at most 0. Swift's operators often stay scalar.
RELAXED_VECTOR relaxed_float16 relaxed_add16(relaxed_float16 a, relaxed_float16 b) { return a + b; }
RELAXED_VECTOR relaxed_float16 relaxed_multiply16(relaxed_float16 a, relaxed_float16 b) { return a * b; }
RELAXED_VECTOR relaxed_float16 relaxed_gate16(relaxed_float16 v, relaxed_float16 gate) {
    return (relaxed_float16)((relaxed_word16)v & ~(relaxed_word16)(gate <= 0));
}

/// The larger of a + b and `floor` in each lane. A NaN stays a NaN.
RELAXED_VECTOR relaxed_float4 relaxed_sum_at_least4(relaxed_float4 a, relaxed_float4 b, float floor) {
    typedef float lanes __attribute__((ext_vector_type(4)));
    const lanes least = floor, sum = (lanes)(a + b);
    return (relaxed_float4)(least > sum ? least : sum);
}

/// The sums of the lanes of four vectors. Every processor adds them in the same order.
RELAXED_VECTOR relaxed_float4 relaxed_totals_of16(relaxed_float16 a, relaxed_float16 b, relaxed_float16 c, relaxed_float16 d) {
    return relaxed_totals8(
        RELAXED_LOW8(a) + RELAXED_HIGH8(a), RELAXED_LOW8(b) + RELAXED_HIGH8(b), RELAXED_LOW8(c) + RELAXED_HIGH8(c),
        RELAXED_LOW8(d) + RELAXED_HIGH8(d));
}

/// Converts 16 bytes to floats.
RELAXED_VECTOR relaxed_float16 relaxed_float_of_bytes16(const uint8_t *bytes) {
    typedef uint8_t byte16 __attribute__((vector_size(16), aligned(1), may_alias));
    return __builtin_convertvector(*(const byte16 *)bytes, relaxed_float16);
}

/// Writes the transpose of `rows` x `columns` floats, each 1 to 8, as 8 x 8 floats. The strides are the distances between rows.
RELAXED_VECTOR void relaxed_transpose8(const float *from, long from_stride, long rows, long columns, float *to, long to_stride) {
    relaxed_float8 r[8], s[8];
#pragma unroll
    for (int i = 0; i < 8; i++) r[i] = relaxed_load_first8(from + (i < rows ? i : 0) * from_stride, columns);
#pragma unroll
    for (int i = 0; i < 8; i += 2) {
        s[i] = __builtin_shufflevector(r[i], r[i + 1], 0, 8, 1, 9, 4, 12, 5, 13);
        s[i + 1] = __builtin_shufflevector(r[i], r[i + 1], 2, 10, 3, 11, 6, 14, 7, 15);
    }
#pragma unroll
    for (int i = 0; i < 8; i += 2) {
        const int first = (i & 4) + (i >> 1 & 1);
        r[i] = __builtin_shufflevector(s[first], s[first + 2], 0, 1, 8, 9, 4, 5, 12, 13);
        r[i + 1] = __builtin_shufflevector(s[first], s[first + 2], 2, 3, 10, 11, 6, 7, 14, 15);
    }
#pragma unroll
    for (int i = 0; i < 4; i++) {
        relaxed_store8(to + i * to_stride, __builtin_shufflevector(r[i], r[i + 4], 0, 1, 2, 3, 8, 9, 10, 11));
        relaxed_store8(to + (i + 4) * to_stride, __builtin_shufflevector(r[i], r[i + 4], 4, 5, 6, 7, 12, 13, 14, 15));
    }
}

#endif

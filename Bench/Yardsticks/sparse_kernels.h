// The dot product and the update of one sparse row, in four layouts. Which is fastest depends on the processor.
#pragma once

#include "sparse_rows.h"
#include <immintrin.h>

// Forces inlining. Callers pass a constant layout, so each gets a specialised loop without branches on it.
#define SPECIALIZED static inline __attribute__((always_inline))

typedef enum {
    SPLIT,           // features and values in two arrays
    INTERLEAVED,     // one array of pairs
    GATHER,          // split, and the dot product uses AVX-512 if the processor has it
    GATHER_HOISTED,  // the same, and the update loads 8 weights before it stores them
} Layout;

SPECIALIZED int32_t feature_at(const Rows *rows, int64_t k, Layout layout) {
    return layout == INTERLEAVED ? rows->entries[k].feature : rows->features[k];
}

SPECIALIZED float value_at(const Rows *rows, int64_t k, Layout layout) {
    return layout == INTERLEAVED ? rows->entries[k].value : rows->values[k];
}

#ifdef __AVX512F__
SPECIALIZED float gathered_dot(const float *weights, const Rows *rows, int64_t k, int64_t end) {
    __m512 sums[2] = {0};
    for (; k + 32 <= end; k += 32) {
        for (int j = 0; j < 2; j++) {
            __m512 gathered = _mm512_i32gather_ps(_mm512_loadu_si512(rows->features + k + 16 * j), weights, 4);
            sums[j] = _mm512_fmadd_ps(gathered, _mm512_loadu_ps(rows->values + k + 16 * j), sums[j]);
        }
    }
    for (; k < end; k += 16) {
        __mmask16 lanes = end - k >= 16 ? 0xFFFF : (1u << (end - k)) - 1;
        __m512i features = _mm512_maskz_loadu_epi32(lanes, rows->features + k);
        __m512 gathered = _mm512_mask_i32gather_ps(_mm512_setzero_ps(), lanes, features, weights, 4);
        sums[0] = _mm512_fmadd_ps(gathered, _mm512_maskz_loadu_ps(lanes, rows->values + k), sums[0]);
    }
    return _mm512_reduce_add_ps(sums[0] + sums[1]);
}
#endif

// The dot product of the weights with the entries from k up to `end`.
SPECIALIZED float dot(const float *weights, const Rows *rows, int64_t k, int64_t end, Layout layout) {
#ifdef __AVX512F__
    if (layout == GATHER || layout == GATHER_HOISTED) return gathered_dot(weights, rows, k, end);
#endif
    float sum0 = 0, sum1 = 0, sum2 = 0, sum3 = 0;
    for (; k + 4 <= end; k += 4) {
        sum0 += weights[feature_at(rows, k, layout)] * value_at(rows, k, layout);
        sum1 += weights[feature_at(rows, k + 1, layout)] * value_at(rows, k + 1, layout);
        sum2 += weights[feature_at(rows, k + 2, layout)] * value_at(rows, k + 2, layout);
        sum3 += weights[feature_at(rows, k + 3, layout)] * value_at(rows, k + 3, layout);
    }
    for (; k < end; k++) sum0 += weights[feature_at(rows, k, layout)] * value_at(rows, k, layout);
    return sum0 + sum1 + sum2 + sum3;
}

// Adds `factor` times the entries from k up to `end` to the weights.
SPECIALIZED void update(float *weights, float factor, const Rows *rows, int64_t k, int64_t end, Layout layout) {
    if (layout == GATHER_HOISTED) {
        // The features of a row are distinct, so no store changes a weight that is already loaded.
        for (; k + 8 <= end; k += 8) {
            float loaded[8];
            for (int j = 0; j < 8; j++) loaded[j] = weights[rows->features[k + j]];
            for (int j = 0; j < 8; j++) weights[rows->features[k + j]] = loaded[j] + factor * rows->values[k + j];
        }
    } else {
        for (; k + 4 <= end; k += 4)
            for (int j = 0; j < 4; j++)
                weights[feature_at(rows, k + j, layout)] += factor * value_at(rows, k + j, layout);
    }
    for (; k < end; k++) weights[feature_at(rows, k, layout)] += factor * value_at(rows, k, layout);
}

SPECIALIZED void prefetch_row(const Rows *rows, int64_t row, Layout layout) {
    int64_t start = rows->starts[row], end = rows->starts[row + 1];
    if (layout == INTERLEAVED) {
        for (int64_t k = start; k < end; k += 8) __builtin_prefetch(rows->entries + k);
    } else {
        for (int64_t k = start; k < end; k += 16) {
            __builtin_prefetch(rows->features + k);
            __builtin_prefetch(rows->values + k);
        }
    }
    __builtin_prefetch(rows->labels + row);
}

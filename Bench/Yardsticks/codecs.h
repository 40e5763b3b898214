// What the C codecs share. `bench-codecs` calls functions of three types:
//
//   size_t encode_NAME(const float *input, size_t count, uint8_t *message, uint64_t seed)
//   size_t encode_NAME_with_feedback(const float *input, float *residual, size_t count, uint8_t *message, uint64_t
//   seed) void decode_NAME(const uint8_t *message, size_t bytes, float *output, size_t count)
//
// Encoders return the bytes of the message. `count` must be a multiple of BUCKET, and `output` must be aligned to 64
// bytes. Nothing is checked.
#pragma once

#include <immintrin.h>
#include <math.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

// Forces inlining. Callers pass constants, so each gets a specialised loop without branches on them.
#define SPECIALIZED static inline __attribute__((always_inline))
#define GOLDEN_RATIO 0x9E3779B97F4A7C15ull
// Keeps the largest value below the top of the fixed-point range, in spite of rounding.
#define JUST_BELOW_ONE (1.f - 0x1p-22f)

// The number of values that share a scale.
enum { BUCKET = 512 };

// The header of a quantized bucket. Code c stands for lowest + c * step.
typedef struct {
    float lowest, step;
} Grid;

// Decoders write 8 MiB or more with non-temporal stores.
static inline bool exceeds_cache(size_t count) { return count * sizeof(float) >= 8u << 20; }

// The generator SplitMix64.
static inline uint64_t split_mix(uint64_t *state) {
    uint64_t z = *state += GOLDEN_RATIO;
    z = (z ^ z >> 30) * 0xBF58476D1CE4E5B9ull;
    z = (z ^ z >> 27) * 0x94D049BB133111EBull;
    return z ^ z >> 31;
}

static inline void fill_from_seed(void *state, size_t bytes, uint64_t seed) {
    for (size_t offset = 0; offset < bytes; offset += sizeof(uint64_t)) {
        uint64_t word = split_mix(&seed);
        memcpy((char *)state + offset, &word, sizeof word);
    }
}

// Defines decode_NAME. It calls KERNEL(message, output, count, ..., streams) with a constant `streams`.
#define DECODER(name, kernel, ...)                                                                                     \
    void decode_##name(const uint8_t *message, size_t bytes, float *output, size_t count) {                            \
        if (exceeds_cache(count)) {                                                                                    \
            kernel(message, output, count, ##__VA_ARGS__, true);                                                       \
            _mm_sfence();                                                                                              \
        } else {                                                                                                       \
            kernel(message, output, count, ##__VA_ARGS__, false);                                                      \
        }                                                                                                              \
    }

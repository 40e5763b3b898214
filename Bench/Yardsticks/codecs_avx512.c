// Stochastic quantization, signs and 16-bit floats with AVX-512, VBMI2, BF16 and VAES. codecs.h describes the
// functions.
#include "codecs.h"

enum { LANES = 16 };

// The state of a random generator, either xoshiro or AES.
typedef struct {
    __m512i a, b, c, d;
} Generator;

static Generator seeded(uint64_t seed) {
    Generator generator;
    fill_from_seed(&generator, sizeof generator, seed);
    return generator;
}

// The generator xoshiro128+, once in each lane.
SPECIALIZED __m512i next_xoshiro(Generator *state) {
    __m512i result = _mm512_add_epi32(state->a, state->d);
    __m512i shifted = _mm512_slli_epi32(state->b, 9);
    __m512i c = state->c ^ state->a, d = state->d ^ state->b;
    state->b ^= c;
    state->a ^= d;
    state->c = c ^ shifted;
    state->d = _mm512_rol_epi32(d, 11);
    return result;
}

// Two rounds of AES on the counter `a`, with the key `b`.
SPECIALIZED __m512i next_aes(Generator *state) {
    state->a = _mm512_add_epi64(state->a, _mm512_set1_epi64(GOLDEN_RATIO));
    return _mm512_aesenc_epi128(_mm512_aesenc_epi128(state->a, state->b), state->b);
}

SPECIALIZED void store(float *output, __m512 values, bool streams) {
    if (streams) {
        _mm512_stream_ps(output, values);
    } else {
        _mm512_storeu_ps(output, values);
    }
}

// The grid of a bucket, and the inverse of its step. The inverse is 0 if the step is 0.
typedef struct {
    Grid grid;
    float inverse_step;
} Scale;

// A grid from the smallest to the largest value.
SPECIALIZED Scale scale_by_range(const float *bucket, int bits) {
    __m512 low0 = _mm512_loadu_ps(bucket), low1 = low0, high0 = low0, high1 = low0;
    for (int i = 0; i < BUCKET; i += 2 * LANES) {
        __m512 first = _mm512_loadu_ps(bucket + i), second = _mm512_loadu_ps(bucket + i + LANES);
        low0 = _mm512_min_ps(low0, first);
        high0 = _mm512_max_ps(high0, first);
        low1 = _mm512_min_ps(low1, second);
        high1 = _mm512_max_ps(high1, second);
    }
    float lowest = _mm512_reduce_min_ps(_mm512_min_ps(low0, low1));
    float range = _mm512_reduce_max_ps(_mm512_max_ps(high0, high1)) - lowest;
    float top_code = (1 << bits) - 1;
    return (Scale){{lowest, range / top_code}, range > 0 ? top_code / range : 0};
}

// QSGD's grid, which reaches the Euclidean norm on both sides of 0.
SPECIALIZED Scale scale_by_norm(const float *bucket, int bits) {
    __m512 sums[4] = {0};
    for (int i = 0; i < BUCKET; i += 4 * LANES) {
        for (int j = 0; j < 4; j++) {
            __m512 values = _mm512_loadu_ps(bucket + i + LANES * j);
            sums[j] = _mm512_fmadd_ps(values, values, sums[j]);
        }
    }
    float norm = sqrtf(_mm512_reduce_add_ps((sums[0] + sums[1]) + (sums[2] + sums[3])));
    int code_of_zero = 1 << (bits - 1);
    float levels = code_of_zero - 1, step = norm / levels;
    return (Scale){{-step * code_of_zero, step}, norm > 0 ? levels / norm : 0};
}

// The grid -m, 0, m, where m is the largest magnitude.
SPECIALIZED Scale scale_by_magnitude(const float *bucket) {
    __m512 high0 = _mm512_setzero_ps(), high1 = high0;
    for (int i = 0; i < BUCKET; i += 2 * LANES) {
        high0 = _mm512_max_ps(high0, _mm512_abs_ps(_mm512_loadu_ps(bucket + i)));
        high1 = _mm512_max_ps(high1, _mm512_abs_ps(_mm512_loadu_ps(bucket + i + LANES)));
    }
    float largest = _mm512_reduce_max_ps(_mm512_max_ps(high0, high1));
    return (Scale){{-largest, largest}, largest > 0 ? 1 / largest : 0};
}

typedef enum { BY_RANGE, BY_NORM, BY_MAGNITUDE } Scaling;
typedef enum { XOSHIRO, AES } Randomness;
typedef enum { NO_FEEDBACK, FEEDBACK } Feedback;

// Quantizes the input. Each 32-bit lane of the message packs the codes from the same lane of 32 / bits consecutive
// vectors, with the first in the highest bits.
SPECIALIZED size_t quantize(const float *input, float *residual, size_t count, uint8_t *message, uint64_t seed,
                            int bits, Scaling scaling, Randomness randomness, Feedback feedback) {
    const int codes_per_lane = 32 / bits;
    Generator generator = seeded(seed);
    _Alignas(64) float corrected[BUCKET];
    uint8_t *end = message;
    for (size_t start = 0; start + BUCKET <= count; start += BUCKET) {
        const float *bucket = input + start;
        if (feedback) {
            for (int i = 0; i < BUCKET; i += LANES)
                _mm512_store_ps(corrected + i, _mm512_loadu_ps(bucket + i) + _mm512_loadu_ps(residual + start + i));
            bucket = corrected;
        }
        Scale scale = scaling == BY_RANGE  ? scale_by_range(bucket, bits)
                      : scaling == BY_NORM ? scale_by_norm(bucket, bits)
                                           : scale_by_magnitude(bucket);
        memcpy(end, &scale.grid, sizeof(Grid));
        end += sizeof(Grid);

        // A position on the grid has its code in the top bits. Adding random bits below them rounds without bias.
        __m512 lowest = _mm512_set1_ps(scale.grid.lowest), step = _mm512_set1_ps(scale.grid.step);
        float factor = scale.inverse_step * (1u << (32 - bits)) * JUST_BELOW_ONE;
        for (int group = 0; group < BUCKET; group += LANES * codes_per_lane) {
            __m512i packed = _mm512_setzero_si512(), random = packed;
#pragma GCC unroll 16
            for (int j = 0; j < codes_per_lane; j++) {
                __m512 values = _mm512_loadu_ps(bucket + group + LANES * j);
                if (j % 2 == 0) random = randomness == AES ? next_aes(&generator) : next_xoshiro(&generator);
                __m512i noise = _mm512_srli_epi32(j % 2 ? _mm512_slli_epi32(random, 16) : random, bits);
                __m512i position = _mm512_add_epi32(_mm512_cvtps_epu32((values - lowest) * factor), noise);
                packed = _mm512_shldi_epi32(packed, position, bits);
                if (feedback) {
                    __m512 codes = _mm512_cvtepi32_ps(_mm512_srli_epi32(position, 32 - bits));
                    __m512 error = values - _mm512_fmadd_ps(codes, step, lowest);
                    _mm512_storeu_ps(residual + start + group + LANES * j, error);
                }
            }
            _mm512_storeu_si512(end, packed);
            end += sizeof packed;
        }
    }
    return end - message;
}

SPECIALIZED void dequantize(const uint8_t *message, float *output, size_t count, int bits, bool streams) {
    const int codes_per_lane = 32 / bits;
    for (size_t start = 0; start + BUCKET <= count; start += BUCKET) {
        Grid grid;
        memcpy(&grid, message, sizeof grid);
        message += sizeof grid;
        __m512 lowest = _mm512_set1_ps(grid.lowest), step = _mm512_set1_ps(grid.step);
        for (int group = 0; group < BUCKET; group += LANES * codes_per_lane) {
            __m512i packed = _mm512_loadu_si512(message);
            message += sizeof packed;
#pragma GCC unroll 16
            for (int j = 0; j < codes_per_lane; j++) {
                __m512 codes = _mm512_cvtepi32_ps(_mm512_srli_epi32(_mm512_slli_epi32(packed, bits * j), 32 - bits));
                store(output + start + group + LANES * j, _mm512_fmadd_ps(codes, step, lowest), streams);
            }
        }
    }
}

size_t encode_8_bits(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    return quantize(input, NULL, count, message, seed, 8, BY_RANGE, AES, NO_FEEDBACK);
}

size_t encode_4_bits(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    return quantize(input, NULL, count, message, seed, 4, BY_RANGE, AES, NO_FEEDBACK);
}

size_t encode_2_bits(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    return quantize(input, NULL, count, message, seed, 2, BY_RANGE, AES, NO_FEEDBACK);
}

size_t encode_8_bits_with_feedback(const float *input, float *residual, size_t count, uint8_t *message, uint64_t seed) {
    return quantize(input, residual, count, message, seed, 8, BY_RANGE, XOSHIRO, FEEDBACK);
}

size_t encode_4_bits_with_feedback(const float *input, float *residual, size_t count, uint8_t *message, uint64_t seed) {
    return quantize(input, residual, count, message, seed, 4, BY_RANGE, XOSHIRO, FEEDBACK);
}

// decode_8_bits reads this message.
size_t encode_qsgd(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    return quantize(input, NULL, count, message, seed, 8, BY_NORM, XOSHIRO, NO_FEEDBACK);
}

// decode_2_bits reads this message.
size_t encode_ternary(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    return quantize(input, NULL, count, message, seed, 2, BY_MAGNITUDE, XOSHIRO, NO_FEEDBACK);
}

DECODER(8_bits, dequantize, 8)
DECODER(4_bits, dequantize, 4)
DECODER(2_bits, dequantize, 2)

// Encodes each bucket as its mean magnitude, followed by one sign bit for each value.
size_t encode_signs(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    uint8_t *end = message;
    for (size_t start = 0; start + BUCKET <= count; start += BUCKET) {
        __m512 sums[4] = {0};
        uint8_t *header = end;
        end += sizeof(float);
#pragma GCC unroll 8
        for (int i = 0; i < BUCKET; i += 4 * LANES) {
            uint64_t signs = 0;
            for (int j = 0; j < 4; j++) {
                __m512 values = _mm512_loadu_ps(input + start + i + LANES * j);
                signs |= (uint64_t)_mm512_movepi32_mask(_mm512_castps_si512(values)) << LANES * j;
                sums[j] += _mm512_abs_ps(values);
            }
            memcpy(end, &signs, sizeof signs);
            end += sizeof signs;
        }
        float mean = _mm512_reduce_add_ps((sums[0] + sums[1]) + (sums[2] + sums[3])) / BUCKET;
        memcpy(header, &mean, sizeof mean);
    }
    return end - message;
}

SPECIALIZED void expand_signs(const uint8_t *message, float *output, size_t count, bool streams) {
    for (size_t start = 0; start + BUCKET <= count; start += BUCKET) {
        float mean;
        memcpy(&mean, message, sizeof mean);
        message += sizeof mean;
        __m512 positive = _mm512_set1_ps(mean), negative = _mm512_set1_ps(-mean);
        for (int i = 0; i < BUCKET; i += 4 * LANES) {
            uint64_t signs;
            memcpy(&signs, message, sizeof signs);
            message += sizeof signs;
            for (int j = 0; j < 4; j++) {
                __m512 values = _mm512_mask_blend_ps((__mmask16)(signs >> LANES * j), positive, negative);
                store(output + start + i + LANES * j, values, streams);
            }
        }
    }
}

DECODER(signs, expand_signs)

size_t encode_bf16(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    for (size_t i = 0; i + 2 * LANES <= count; i += 2 * LANES) {
        __m512bh halves = _mm512_cvtne2ps_pbh(_mm512_loadu_ps(input + i + LANES), _mm512_loadu_ps(input + i));
        _mm512_storeu_si512(message + 2 * i, (__m512i)halves);
    }
    return 2 * count;
}

SPECIALIZED void store_dithered_bf16(const float *input, __m512i noise, uint8_t *message) {
    __m512i halves = _mm512_srli_epi32(_mm512_add_epi32(_mm512_loadu_si512(input), noise), 16);
    _mm256_storeu_si256((void *)message, _mm512_cvtepi32_epi16(halves));
}

// decode_bf16 reads this message.
size_t encode_stochastic_bf16(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    Generator generator = seeded(seed);
    for (size_t i = 0; i + 2 * LANES <= count; i += 2 * LANES) {
        __m512i random = next_xoshiro(&generator);
        store_dithered_bf16(input + i, _mm512_srli_epi32(random, 16), message + 2 * i);
        store_dithered_bf16(input + i + LANES, random & _mm512_set1_epi32(0xFFFF), message + 2 * (i + LANES));
    }
    return 2 * count;
}

SPECIALIZED void widen_bf16(const uint8_t *message, float *output, size_t count, bool streams) {
    for (size_t i = 0; i + LANES <= count; i += LANES) {
        __m512i halves = _mm512_cvtepu16_epi32(_mm256_loadu_si256((const void *)(message + 2 * i)));
        store(output + i, _mm512_castsi512_ps(_mm512_slli_epi32(halves, 16)), streams);
    }
}

DECODER(bf16, widen_bf16)

size_t encode_fp16(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    for (size_t i = 0; i + LANES <= count; i += LANES) {
        __m256i halves = _mm512_cvtps_ph(_mm512_loadu_ps(input + i), _MM_FROUND_TO_NEAREST_INT);
        _mm256_storeu_si256((void *)(message + 2 * i), halves);
    }
    return 2 * count;
}

SPECIALIZED void widen_fp16(const uint8_t *message, float *output, size_t count, bool streams) {
    for (size_t i = 0; i + LANES <= count; i += LANES)
        store(output + i, _mm512_cvtph_ps(_mm256_loadu_si256((const void *)(message + 2 * i))), streams);
}

DECODER(fp16, widen_fp16)

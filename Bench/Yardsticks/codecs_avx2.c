// Stochastic quantization, signs and bf16 with AVX2. codecs.h describes the functions.
#include "codecs.h"

enum { LANES = 8 };

// The generator xoshiro128+, once in each lane.
typedef struct {
    __m256i a, b, c, d;
} Xoshiro;

SPECIALIZED __m256i next_random(Xoshiro *state) {
    __m256i result = _mm256_add_epi32(state->a, state->d);
    __m256i shifted = _mm256_slli_epi32(state->b, 9);
    __m256i c = state->c ^ state->a, d = state->d ^ state->b;
    state->b ^= c;
    state->a ^= d;
    state->c = c ^ shifted;
    state->d = _mm256_slli_epi32(d, 11) | _mm256_srli_epi32(d, 21);
    return result;
}

static float smallest_lane(__m256 values) {
    __m128 half = _mm_min_ps(_mm256_castps256_ps128(values), _mm256_extractf128_ps(values, 1));
    half = _mm_min_ps(half, _mm_movehl_ps(half, half));
    return _mm_cvtss_f32(_mm_min_ss(half, _mm_shuffle_ps(half, half, 1)));
}

static float largest_lane(__m256 values) {
    __m128 half = _mm_max_ps(_mm256_castps256_ps128(values), _mm256_extractf128_ps(values, 1));
    half = _mm_max_ps(half, _mm_movehl_ps(half, half));
    return _mm_cvtss_f32(_mm_max_ss(half, _mm_shuffle_ps(half, half, 1)));
}

SPECIALIZED void store(float *output, __m256 values, bool streams) {
    if (streams) {
        _mm256_stream_ps(output, values);
    } else {
        _mm256_storeu_ps(output, values);
    }
}

// Quantizes the input. Each 32-bit lane of the message packs the codes from the same lane of 32 / bits consecutive
// vectors, with the first in the highest bits.
SPECIALIZED size_t quantize(const float *input, size_t count, uint8_t *message, uint64_t seed, int bits) {
    const int codes_per_lane = 32 / bits;
    const float top_code = (1 << bits) - 1;
    Xoshiro seeded;
    fill_from_seed(&seeded, sizeof seeded, seed);
    Xoshiro generator = seeded;
    uint8_t *end = message;
    for (size_t start = 0; start + BUCKET <= count; start += BUCKET) {
        const float *bucket = input + start;
        __m256 low0 = _mm256_loadu_ps(bucket), low1 = low0, high0 = low0, high1 = low0;
        for (int i = 0; i < BUCKET; i += 2 * LANES) {
            __m256 first = _mm256_loadu_ps(bucket + i), second = _mm256_loadu_ps(bucket + i + LANES);
            low0 = _mm256_min_ps(low0, first);
            high0 = _mm256_max_ps(high0, first);
            low1 = _mm256_min_ps(low1, second);
            high1 = _mm256_max_ps(high1, second);
        }
        float lowest = smallest_lane(_mm256_min_ps(low0, low1));
        float range = largest_lane(_mm256_max_ps(high0, high1)) - lowest;
        memcpy(end, &(Grid){lowest, range / top_code}, sizeof(Grid));
        end += sizeof(Grid);

        // Positions on the grid have 16 fraction bits. Adding 16 random bits and truncating rounds without bias.
        float scale = (range > 0 ? top_code / range : 0) * 65536.f * JUST_BELOW_ONE;
        for (int group = 0; group < BUCKET; group += LANES * codes_per_lane) {
            __m256i packed = _mm256_setzero_si256(), random = packed;
#pragma GCC unroll 16
            for (int j = 0; j < codes_per_lane; j++) {
                __m256i position = _mm256_cvtps_epi32((_mm256_loadu_ps(bucket + group + LANES * j) - lowest) * scale);
                if (j % 2 == 0) random = next_random(&generator);
                __m256i noise =
                    j % 2 ? _mm256_and_si256(random, _mm256_set1_epi32(0xFFFF)) : _mm256_srli_epi32(random, 16);
                packed = _mm256_slli_epi32(packed, bits) | _mm256_srli_epi32(_mm256_add_epi32(position, noise), 16);
            }
            _mm256_storeu_si256((void *)end, packed);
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
        __m256 lowest = _mm256_set1_ps(grid.lowest), step = _mm256_set1_ps(grid.step);
        for (int group = 0; group < BUCKET; group += LANES * codes_per_lane) {
            __m256i packed = _mm256_loadu_si256((const void *)message);
            message += sizeof packed;
#pragma GCC unroll 16
            for (int j = 0; j < codes_per_lane; j++) {
                __m256 codes = _mm256_cvtepi32_ps(_mm256_srli_epi32(_mm256_slli_epi32(packed, bits * j), 32 - bits));
                store(output + start + group + LANES * j, _mm256_fmadd_ps(codes, step, lowest), streams);
            }
        }
    }
}

size_t encode_8_bits(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    return quantize(input, count, message, seed, 8);
}

size_t encode_4_bits(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    return quantize(input, count, message, seed, 4);
}

size_t encode_2_bits(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    return quantize(input, count, message, seed, 2);
}

DECODER(8_bits, dequantize, 8)
DECODER(4_bits, dequantize, 4)
DECODER(2_bits, dequantize, 2)

// Encodes each bucket as its mean magnitude, followed by one sign bit for each value.
size_t encode_signs(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    const __m256 without_sign = _mm256_castsi256_ps(_mm256_set1_epi32(INT32_MAX));
    uint8_t *end = message;
    for (size_t start = 0; start + BUCKET <= count; start += BUCKET) {
        __m256 sum0 = _mm256_setzero_ps(), sum1 = sum0;
        uint8_t *header = end;
        end += sizeof(float);
        for (int i = 0; i < BUCKET; i += 2 * LANES) {
            __m256 first = _mm256_loadu_ps(input + start + i), second = _mm256_loadu_ps(input + start + i + LANES);
            uint16_t signs = _mm256_movemask_ps(first) | _mm256_movemask_ps(second) << LANES;
            memcpy(end, &signs, sizeof signs);
            end += sizeof signs;
            sum0 += _mm256_and_ps(first, without_sign);
            sum1 += _mm256_and_ps(second, without_sign);
        }
        __m256 sums = sum0 + sum1;
        float mean = 0;
        for (int lane = 0; lane < LANES; lane++) mean += sums[lane];
        mean /= BUCKET;
        memcpy(header, &mean, sizeof mean);
    }
    return end - message;
}

SPECIALIZED void expand_signs(const uint8_t *message, float *output, size_t count, bool streams) {
    const __m256i shifts = _mm256_setr_epi32(31, 30, 29, 28, 27, 26, 25, 24), sign_bit = _mm256_set1_epi32(INT32_MIN);
    for (size_t start = 0; start + BUCKET <= count; start += BUCKET) {
        float mean;
        memcpy(&mean, message, sizeof mean);
        message += sizeof mean;
        __m256i magnitude = _mm256_castps_si256(_mm256_set1_ps(mean));
        for (int i = 0; i < BUCKET; i += LANES) {
            __m256i signs = _mm256_sllv_epi32(_mm256_set1_epi32(*message++), shifts) & sign_bit;
            store(output + start + i, _mm256_castsi256_ps(magnitude | signs), streams);
        }
    }
}

DECODER(signs, expand_signs)

// Rounds to the nearest bf16, and ties to even. The result is in the lower half of each lane.
SPECIALIZED __m256i rounded_to_bf16(const float *input) {
    __m256i bits = _mm256_loadu_si256((const void *)input);
    __m256i is_odd = _mm256_srli_epi32(bits, 16) & _mm256_set1_epi32(1);
    return _mm256_srli_epi32(_mm256_add_epi32(bits, _mm256_add_epi32(_mm256_set1_epi32(0x7FFF), is_odd)), 16);
}

size_t encode_bf16(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    for (size_t i = 0; i + 2 * LANES <= count; i += 2 * LANES) {
        __m256i packed = _mm256_packus_epi32(rounded_to_bf16(input + i), rounded_to_bf16(input + i + LANES));
        _mm256_storeu_si256((void *)(message + 2 * i), _mm256_permute4x64_epi64(packed, _MM_SHUFFLE(3, 1, 2, 0)));
    }
    return 2 * count;
}

SPECIALIZED void widen_bf16(const uint8_t *message, float *output, size_t count, bool streams) {
    for (size_t i = 0; i + LANES <= count; i += LANES) {
        __m256i halves = _mm256_cvtepu16_epi32(_mm_loadu_si128((const void *)(message + 2 * i)));
        store(output + i, _mm256_castsi256_ps(_mm256_slli_epi32(halves, 16)), streams);
    }
}

DECODER(bf16, widen_bf16)

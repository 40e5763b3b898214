// Top-k and random-k, which keep 1 percent of the values. codecs.h describes the functions. One thread may call them.
#include "codecs.h"
#include <stdlib.h>

enum { LANES = 16, KEEPS_ONE_IN = 100 };

// The bit pattern of a float. Without the sign bit, these integers sort like the floats' magnitudes.
typedef uint32_t __attribute__((may_alias)) Bits;

static inline uint32_t magnitude(Bits value) { return value & INT32_MAX; }

// The values that may be among the largest. The buffers are reused from call to call.
static struct {
    uint32_t *indices, *values;
    size_t capacity;
} candidates;

static void reserve_candidates(size_t count) {
    if (candidates.capacity >= count) return;
    free(candidates.indices);
    free(candidates.values);
    candidates.indices = malloc(count * sizeof(uint32_t));
    candidates.values = malloc(count * sizeof(uint32_t));
    candidates.capacity = count;
}

// Collects the values whose magnitude is at least `threshold`, and returns their number.
static size_t collect_candidates(const Bits *input, size_t count, uint32_t threshold) {
    const __m512i without_sign = _mm512_set1_epi32(INT32_MAX), thresholds = _mm512_set1_epi32(threshold);
    uint32_t *indices = candidates.indices, *values = candidates.values;
    size_t found = 0;
    for (size_t start = 0; start + 4 * LANES <= count; start += 4 * LANES) {
        uint64_t large = 0;
        for (int j = 0; j < 4; j++) {
            __m512i magnitudes = _mm512_loadu_si512(input + start + LANES * j) & without_sign;
            large |= (uint64_t)_mm512_cmpge_epi32_mask(magnitudes, thresholds) << LANES * j;
        }
        for (; large; large &= large - 1) {
            size_t index = start + __builtin_ctzll(large);
            indices[found] = index;
            values[found++] = input[index];
        }
    }
    return found;
}

// Returns the bin that holds the value of this rank, counted from the top. `rank` becomes its rank within that bin.
static uint32_t bin_of_rank(const uint32_t *histogram, uint32_t bins, size_t *rank) {
    uint32_t bin = bins - 1;
    for (; bin > 0 && histogram[bin] < *rank; bin--) *rank -= histogram[bin];
    return bin;
}

// Estimates the threshold from a sample. It aims four standard deviations low, so that enough values nearly always
// pass.
static uint32_t sampled_threshold(const Bits *input, size_t count) {
    enum { BINS = 4096, COARSE_SHIFT = 19, FINE_SHIFT = 7 };
    size_t size = count < 1u << 20 ? count / 16 : 1u << 15, stride = count / size;
    uint32_t *sample = malloc(size * sizeof *sample);
    for (size_t i = 0; i < size; i++) sample[i] = magnitude(input[i * stride]);
    size_t rank = size / KEEPS_ONE_IN;
    rank += (size_t)(4 * sqrt(rank)) + 2;

    uint32_t coarse[BINS] = {0}, fine[BINS] = {0};
    for (size_t i = 0; i < size; i++) coarse[sample[i] >> COARSE_SHIFT]++;
    uint32_t coarse_bin = bin_of_rank(coarse, BINS, &rank);
    for (size_t i = 0; i < size; i++)
        if (sample[i] >> COARSE_SHIFT == coarse_bin) fine[(sample[i] >> FINE_SHIFT) % BINS]++;
    free(sample);
    return coarse_bin << COARSE_SHIFT | bin_of_rank(fine, BINS, &rank) << FINE_SHIFT;
}

// Returns a threshold that at least `kept` values reach, from a histogram of all values.
static uint32_t safe_threshold(const Bits *input, size_t count, size_t kept) {
    enum { BINS = 2048, SHIFT = 20 };
    // Four histograms, so that consecutive increments of one bin do not wait for each other.
    uint32_t histograms[4][BINS] = {0};
    for (size_t i = 0; i + 4 <= count; i += 4)
        for (int j = 0; j < 4; j++) histograms[j][magnitude(input[i + j]) >> SHIFT]++;
    for (int j = 1; j < 4; j++)
        for (int bin = 0; bin < BINS; bin++) histograms[0][bin] += histograms[j][bin];
    return bin_of_rank(histograms[0], BINS, &kept) << SHIFT;
}

// Returns the magnitude of this rank among the candidates, by radix selection on 11, 10 and 10 bits. `rank` becomes the
// number of candidates to keep that have exactly this magnitude.
static uint32_t select_magnitude(size_t found, size_t *rank) {
    uint32_t prefix = 0, known_bits = 0;
    for (int shift = 20; shift >= 0; shift -= 10) {
        uint32_t histogram[2048] = {0}, top_bin = shift == 20 ? 2047 : 1023;
        for (size_t i = 0; i < found; i++) {
            uint32_t value = magnitude(candidates.values[i]);
            if ((value & known_bits) == prefix) histogram[value >> shift & top_bin]++;
        }
        prefix |= bin_of_rank(histogram, top_bin + 1, rank) << shift;
        known_bits |= top_bin << shift;
    }
    return prefix;
}

// The message is the indices of the largest magnitudes, then their values. The selection is exact.
size_t encode_top_k(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    const Bits *bits = (const Bits *)input;
    const size_t kept = count / KEEPS_ONE_IN;
    reserve_candidates(count);
    size_t found = collect_candidates(bits, count, sampled_threshold(bits, count));
    if (found < kept) found = collect_candidates(bits, count, safe_threshold(bits, count, kept));
    size_t ties = kept;
    uint32_t smallest = select_magnitude(found, &ties);

    uint32_t *indices = (uint32_t *)message, *values = indices + kept;
    for (size_t i = 0, written = 0; i < found && written < kept; i++) {
        uint32_t size = magnitude(candidates.values[i]);
        bool is_kept_tie = size == smallest && ties > 0;
        ties -= is_kept_tie;
        // Writing every candidate avoids a branch. The next candidate overwrites one that is not kept.
        indices[written] = candidates.indices[i];
        values[written] = candidates.values[i];
        written += size > smallest || is_kept_tie;
    }
    return kept * (sizeof *indices + sizeof *values);
}

void decode_top_k(const uint8_t *message, size_t bytes, float *output, size_t count) {
    const size_t kept = bytes / (sizeof(uint32_t) + sizeof(float));
    const uint32_t *indices = (const uint32_t *)message;
    const float *values = (const float *)(indices + kept);
    memset(output, 0, count * sizeof *output);
    for (size_t i = 0; i < kept; i++) output[indices[i]] = values[i];
}

// The distance to the next kept value, which has a geometric distribution.
static inline size_t next_gap(uint64_t *state) {
    const float log_of_drop_probability = -0.01005033585f;
    float uniform = ((split_mix(state) >> 40) + 1) * 0x1p-24f;
    return (size_t)(logf(uniform) * (1 / log_of_drop_probability)) + 1;
}

// The message is the seed, then the kept values. The decoder draws the same indices.
size_t encode_random_k(const float *input, size_t count, uint8_t *message, uint64_t seed) {
    memcpy(message, &seed, sizeof seed);
    float *values = (float *)(message + sizeof seed);
    size_t kept = 0;
    for (size_t i = next_gap(&seed) - 1; i < count; i += next_gap(&seed)) values[kept++] = input[i];
    return sizeof seed + kept * sizeof *values;
}

void decode_random_k(const uint8_t *message, size_t bytes, float *output, size_t count) {
    uint64_t seed;
    memcpy(&seed, message, sizeof seed);
    const float *values = (const float *)(message + sizeof seed);
    memset(output, 0, count * sizeof *output);
    for (size_t i = next_gap(&seed) - 1; i < count; i += next_gap(&seed)) output[i] = *values++ * KEEPS_ONE_IN;
}

// Two in-place AllReduces for two threads that read each other's memory. `bench-collectives` calls them on its threads.
#include <immintrin.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

enum { RANKS = 2, LANES = 16 };

// A block of floats. It fills one AVX-512 register or two AVX2 registers.
typedef float Block __attribute__((vector_size(LANES * sizeof(float)), aligned(sizeof(float)), may_alias));

// A counter alone on its pair of cache lines.
typedef struct {
    _Alignas(128) _Atomic uint32_t value;
} Counter;

typedef struct {
    size_t start, end;
} Slice;

// The vector of each rank. The caller sets these before the first AllReduce.
float *vectors[RANKS];

static Counter barriers_reached[RANKS], ring_steps_done[RANKS];

static inline void publish(Counter *counter, uint32_t value) {
    atomic_store_explicit(&counter->value, value, memory_order_release);
}

static inline void wait_for(Counter *counter, uint32_t value) {
    while ((int32_t)(atomic_load_explicit(&counter->value, memory_order_acquire) - value) < 0) _mm_pause();
}

static inline void barrier(int rank, uint32_t *barriers) {
    uint32_t reached = ++*barriers;
    publish(&barriers_reached[rank], reached);
    wait_for(&barriers_reached[1 - rank], reached);
}

// The part of the vector that belongs to `owner`. Parts start at cache lines.
static inline Slice slice_of(int owner, size_t count) {
    size_t length = ((count + RANKS - 1) / RANKS + LANES - 1) / LANES * LANES;
    size_t start = length * owner, end = start + length;
    return (Slice){start < count ? start : count, end < count ? end : count};
}

// Each rank sums its slice of both vectors, and writes the sum to both. `barriers` is the rank's own count, from 0.
void direct_all_reduce(int rank, size_t count, uint32_t *barriers) {
    barrier(rank, barriers);
    Slice slice = slice_of(rank, count);
    float *first = vectors[0], *second = vectors[1];
    size_t i = slice.start;
    for (; i + 4 * LANES <= slice.end; i += 4 * LANES) {
        Block *a = (Block *)(first + i), *b = (Block *)(second + i), sums[4];
        for (int j = 0; j < 4; j++) sums[j] = a[j] + b[j];
        for (int j = 0; j < 4; j++) a[j] = sums[j];
        for (int j = 0; j < 4; j++) b[j] = sums[j];
    }
    for (; i < slice.end; i++) first[i] = second[i] = first[i] + second[i];
    barrier(rank, barriers);
}

static inline void add(float *to, const float *from, Slice slice) {
    size_t i = slice.start;
    for (; i + LANES <= slice.end; i += LANES) *(Block *)(to + i) += *(const Block *)(from + i);
    for (; i < slice.end; i++) to[i] += from[i];
}

static inline void copy(float *to, const float *from, Slice slice) {
    size_t i = slice.start;
    for (; i + 2 * LANES <= slice.end; i += 2 * LANES) {
        Block first = *(const Block *)(from + i), second = *(const Block *)(from + i + LANES);
        *(Block *)(to + i) = first;
        *(Block *)(to + i + LANES) = second;
    }
    for (; i < slice.end; i++) to[i] = from[i];
}

// The ring without messages: each rank adds one slice of its neighbour's vector, then copies the other slice.
// `barriers` and `steps` are the rank's own counts, from 0.
void ring_all_reduce(int rank, size_t count, uint32_t *barriers, uint32_t *steps) {
    int neighbour = 1 - rank;
    barrier(rank, barriers);
    add(vectors[rank], vectors[neighbour], slice_of(neighbour, count));
    publish(&ring_steps_done[rank], ++*steps);
    wait_for(&ring_steps_done[neighbour], *steps);
    copy(vectors[rank], vectors[neighbour], slice_of(rank, count));
    publish(&ring_steps_done[rank], ++*steps);
    barrier(rank, barriers);
}

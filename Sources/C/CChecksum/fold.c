// The folding step of Gopal et al., "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ Instruction" (2009).
#include "CChecksum.h"

#include <string.h>

#ifdef __x86_64__
#include <immintrin.h>

// Prefetching this many bytes ahead is 15% faster on inputs that are not in the cache.
enum { BLOCK = 256, AHEAD = 2048 };

// The folding constants: x^(2048 + 32) and x^(2048 - 32) modulo the polynomial, bit-reflected and shifted by one.
// Multiplying the two halves of a 16-byte word by them moves the word one block ahead without changing the CRC.
static const long long LOW = 0x11542778a, HIGH = 0x1322d1430;

#define DEFINE_FOLD(name, features, Vector, multiply, ...)                                                  \
    __attribute__((target(features))) static void name(void *folded, const char *bytes, size_t count) {     \
        const Vector factors = {__VA_ARGS__};                                                               \
        Vector sums[BLOCK / sizeof(Vector)];                                                                \
        memcpy(sums, folded, BLOCK);                                                                        \
        for (size_t place = BLOCK; place < count; place += BLOCK) {                                         \
            _Pragma("unroll") for (size_t i = 0; i < BLOCK / sizeof(Vector); i++) {                         \
                __builtin_prefetch(bytes + place + i * sizeof(Vector) + AHEAD);                             \
                Vector next;                                                                                \
                memcpy(&next, bytes + place + i * sizeof next, sizeof next);                                \
                sums[i] = multiply(sums[i], factors, 0x00) ^ multiply(sums[i], factors, 0x11) ^ next;       \
            }                                                                                               \
        }                                                                                                   \
        memcpy(folded, sums, BLOCK);                                                                        \
    }

DEFINE_FOLD(fold_by_16, "pclmul", __m128i, _mm_clmulepi64_si128, LOW, HIGH)
DEFINE_FOLD(fold_by_32, "avx2,vpclmulqdq", __m256i, _mm256_clmulepi64_epi128, LOW, HIGH, LOW, HIGH)

size_t relaxed_fold_crc32(uint32_t crc, const void *bytes, size_t count, void *folded) {
    if (count < 2 * BLOCK || !__builtin_cpu_supports("pclmul")) return 0;
    count -= count % BLOCK;
    memcpy(folded, bytes, BLOCK);
    for (int i = 0; i < 4; i++) ((unsigned char *)folded)[i] ^= (unsigned char)(~crc >> 8 * i);
    (__builtin_cpu_supports("vpclmulqdq") ? fold_by_32 : fold_by_16)(folded, bytes, count);
    return count;
}
#else
size_t relaxed_fold_crc32(uint32_t crc, const void *bytes, size_t count, void *folded) {
    (void)crc, (void)bytes, (void)count, (void)folded;
    return 0;
}
#endif

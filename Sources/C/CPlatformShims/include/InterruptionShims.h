// Detects through Linux's restartable sequences whether the kernel has taken a thread off its core. Swift uses it in InterruptionMark.
#ifndef INTERRUPTIONSHIMS_H
#define INTERRUPTIONSHIMS_H

#include <stddef.h>
#include <stdint.h>

/// The kernel's struct rseq_cs, here for a sequence that covers no code.
struct relaxed_empty_sequence {
    _Alignas(32) uint32_t version;
    uint32_t flags;
    const void *start;
    uint64_t length;
    /// The kernel never jumps to this address. It still checks that the registered signature precedes the address, and
    /// kills the process otherwise.
    const void *abort;
};
extern const struct relaxed_empty_sequence relaxed_no_code;

// glibc has these symbols since 2.35. They are declared weak here, so their addresses are NULL with older versions and
// other C libraries.
extern const ptrdiff_t __rseq_offset __attribute__((weak));
extern const unsigned int __rseq_size __attribute__((weak));

/// The address of the word that points to the calling thread's current restartable sequence; NULL if the thread is not
/// registered with the kernel.
static inline void *relaxed_sequence_word(void) {
#if defined(__x86_64__) || defined(__aarch64__)
    if (&__rseq_size == NULL || &__rseq_offset == NULL || __rseq_size == 0) return NULL;
    return (char *)__builtin_thread_pointer() + __rseq_offset + 8;  // struct rseq: two words of 32 bits come first
#else
    return NULL;
#endif
}

/// Stores the empty sequence in `word`. The kernel sets the word to 0 when it takes the thread off its core.
static inline void relaxed_set_sequence(void *word) { *(volatile uint64_t *)word = (uintptr_t)&relaxed_no_code; }

static inline uint64_t relaxed_sequence(const void *word) { return *(const volatile uint64_t *)word; }

#endif

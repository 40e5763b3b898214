// C macros, variadic system calls and instructions that Swift cannot import or express.
// Everything here is static inline and inlines into Swift, except the stack switching of processors without assembly for it, which is in
// shims.c.
#ifndef CPLATFORMSHIMS_H
#define CPLATFORMSHIMS_H

#include <errno.h>
#include <linux/futex.h>
#include <linux/membarrier.h>
#include <malloc.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "InterruptionShims.h"
#include "LayerShims.h"
#include "MaskShims.h"
#include "StackShims.h"
#include "VectorShims.h"
#if defined(__aarch64__) && defined(__ARM_FEATURE_AES)
#include <arm_neon.h>
#endif

// This header must not include time.h, or immintrin.h, which includes it. Otherwise this module would own C types such
// as timespec, and Swift would no longer find them in Glibc.

/// Tells the processor that this is a spin loop.
static inline void relaxed_pause(void) {
#if defined(__x86_64__)
    __builtin_ia32_pause();
#elif defined(__aarch64__)
    // `isb` takes about as long as x86's pause. `yield` would do nothing on cores without SMT, and almost no Arm core
    // has SMT.
    __asm__ volatile("isb");
#endif
}

/// Sleeps while *word == expected, for at most `nanoseconds`; a negative value means no time limit. Returns 0 or errno (ETIMEDOUT, EAGAIN,
/// EINTR).
static inline int relaxed_futex_wait(const void *word, uint32_t expected, int64_t nanoseconds) {
    const long limit[2] = {nanoseconds / 1000000000, nanoseconds % 1000000000};  // a struct timespec
    long result = syscall(SYS_futex, word, FUTEX_WAIT_PRIVATE, expected, nanoseconds < 0 ? NULL : limit, NULL, 0);
    return result == 0 ? 0 : errno;
}

/// Wakes up to count threads that sleep on word.
static inline void relaxed_futex_wake(const void *word, int count) {
    syscall(SYS_futex, word, FUTEX_WAKE_PRIVATE, count, NULL, NULL, 0);
}

/// Keeps the compiler from moving memory accesses across this point. It emits no instruction.
static inline void relaxed_compiler_barrier(void) { __asm__ volatile("" ::: "memory"); }

/// Registers this process for relaxed_fence_all_threads. Returns 0 or errno.
static inline int relaxed_register_fence_all_threads(void) {
    return syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) < 0 ? errno : 0;
}

/// Runs a full memory fence on every thread of this process, which takes some microseconds. Needs relaxed_register_fence_all_threads first.
static inline void relaxed_fence_all_threads(void) { syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0); }

/// A thread's memory accounting, in bytes: see MemoryCount.swift.
struct relaxed_memory_count {
    int64_t bytes;     // counted minus freed; negative if this thread has freed other threads' buffers
    int64_t most;      // more than this is refused
    int64_t start;     // `bytes` when the layout began; INT64_MIN once `most` is based on free memory
    int64_t refused;   // what the count would have been, if something was refused
    int64_t reserved;  // address space that will be mapped, but never touched
};

/// Returns the calling thread's memory accounting.
struct relaxed_memory_count *relaxed_thread_memory(void);

/// Resizes a mapping without copying; its address may change. Returns NULL if the kernel refuses.
static inline void *relaxed_mremap_maymove(void *old, size_t old_bytes, size_t new_bytes) {
    long result = syscall(SYS_mremap, old, old_bytes, new_bytes, 1 /* MREMAP_MAYMOVE */, NULL);
    return result == -1 ? NULL : (void *)result;
}

/// Resizes a mapping that uses 2 MiB pages without copying. If its address changes, it keeps its offset within a 2 MiB page, so that huge pages
/// stay whole. Returns NULL if the kernel refuses.
static inline void *relaxed_mremap_huge(void *old, size_t old_bytes, size_t new_bytes) {
    long result = syscall(SYS_mremap, old, old_bytes, new_bytes, 0, NULL);
    if (result != -1) return (void *)result;
    const size_t huge = (size_t)2 << 20;
    char *room = mmap(NULL, new_bytes + huge, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (room == MAP_FAILED) return NULL;
    const size_t before = ((size_t)old - (size_t)room) & (huge - 1);
    result = syscall(SYS_mremap, old, old_bytes, new_bytes, 3 /* MREMAP_MAYMOVE | MREMAP_FIXED */, room + before);
    if (result == -1) {
        munmap(room, new_bytes + huge);
        return NULL;
    }
    if (before > 0) munmap(room, before);
    munmap(room + before + new_bytes, huge - before);
    return (void *)result;
}

/// Fills mask with the calling thread's affinity. Returns 0 or errno.
static inline int relaxed_get_affinity(uint64_t *mask, size_t bytes) {
    return syscall(SYS_sched_getaffinity, 0, bytes, mask) < 0 ? errno : 0;
}

/// Sets the calling thread's affinity. Returns 0 or errno.
static inline int relaxed_set_affinity(const uint64_t *mask, size_t bytes) {
    return syscall(SYS_sched_setaffinity, 0, bytes, mask) < 0 ? errno : 0;
}

/// Stores the CPU and the memory node on which the calling thread runs now. Returns 0 or errno.
static inline int relaxed_getcpu(uint32_t *cpu, uint32_t *node) {
    return syscall(SYS_getcpu, cpu, node, NULL) < 0 ? errno : 0;
}

/// Names the calling thread. The kernel keeps the first 15 bytes.
static inline void relaxed_name_thread(const char *name) { syscall(SYS_prctl, 15 /* PR_SET_NAME */, name, 0, 0, 0); }

/// Sets how many nanoseconds late the calling thread's timers may fire. The kernel's default is 50,000.
static inline void relaxed_set_timer_slack(unsigned long nanoseconds) {
    syscall(SYS_prctl, 29 /* PR_SET_TIMERSLACK */, nanoseconds, 0, 0, 0);
}

/// Prefetches the cache line of an address that will be read soon. Never faults.
static inline void relaxed_prefetch(const void *address) { __builtin_prefetch(address, 0, 3); }

/// Prefetches the cache line of an address that will be written soon, in exclusive state, so that the write needs no second transfer.
static inline void relaxed_prefetch_for_writing(const void *address) {
#if defined(__x86_64__)
    __asm__ volatile("prefetchw %0" : : "m"(*(const char *)address));
#else
    __builtin_prefetch(address, 1, 3);
#endif
}

/// Returns `found` in a way that lets the processor speculate. `found` is an address that another core has written, so
/// loading it is slow, but it nearly always equals `known`. The processor predicts the comparison, and reads from
/// `known` before `found` has arrived. This saves a tenth of the time of a short AllReduce.
static inline uintptr_t relaxed_foreseen(uintptr_t found, uintptr_t known) {
    uintptr_t foreseen = known;
    // Hides from the compiler that both branches return `found`.
    __asm__ volatile("" : "+r"(foreseen));
    return __builtin_expect(found == known, 1) ? foreseen : found;
}

/// Orders earlier non-temporal stores before all later stores.
static inline void relaxed_store_fence(void) {
#if defined(__x86_64__)
    __builtin_ia32_sfence();
#endif
}

#if defined(__aarch64__)
/// Whether this processor has AES, and the extensions of Armv8.2-A that compilers use.
int relaxed_has_armv8_2_with_aes(void);
#endif

/// Whether this processor has the instructions that the hot targets are compiled for: on x86-64 AVX2, FMA, BMI2 (x86-64-v3) and AES,
/// and on arm64 Armv8.2-A and AES.
static inline int relaxed_has_compiled_instructions(void) {
#if defined(__x86_64__)
    __builtin_cpu_init();
    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma") && __builtin_cpu_supports("bmi2") &&
           __builtin_cpu_supports("aes");
#elif defined(__aarch64__)
    return relaxed_has_armv8_2_with_aes();
#else
    return 1;
#endif
}

/// Whether the processor and the operating system support x86-64-v4, the part of AVX-512 that began with Skylake.
static inline int relaxed_has_x86_64_v4(void) {
#if defined(__x86_64__)
    __builtin_cpu_init();
    return relaxed_has_compiled_instructions() && __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512bw") &&
           __builtin_cpu_supports("avx512cd") && __builtin_cpu_supports("avx512dq") && __builtin_cpu_supports("avx512vl");
#else
    return 0;
#endif
}

/// Whether they support all that the wide kernels are compiled for: x86-64-v4, VBMI2 and VAES.
static inline int relaxed_has_avx512(void) {
#if defined(__x86_64__)
    return relaxed_has_x86_64_v4() && __builtin_cpu_supports("avx512vbmi2") && __builtin_cpu_supports("vaes");
#else
    return 0;
#endif
}

/// Whether a processor with these feature words has a usable time-stamp counter. It needs the instruction RDTSCP (CPUID 0x80000001, EDX bit 27),
/// which a hypervisor may hide. It also needs a rate that is independent of the core's frequency and power state (CPUID 0x80000007, EDX bit 8).
static inline int relaxed_describes_usable_counter(uint32_t extended_features, uint32_t power_features) {
    return (extended_features >> 27 & 1) && (power_features >> 8 & 1);
}

/// Whether this processor has a usable time-stamp counter.
static inline int relaxed_has_invariant_counter(void) {
#if defined(__x86_64__)
    uint32_t a = 0x80000000u, b, c = 0, extended_features, power_features;
    __asm__("cpuid" : "+a"(a), "=b"(b), "+c"(c), "=d"(extended_features));
    if (a < 0x80000007u) return 0;
    a = 0x80000001u;
    c = 0;
    __asm__("cpuid" : "+a"(a), "=b"(b), "+c"(c), "=d"(extended_features));
    a = 0x80000007u;
    c = 0;
    __asm__("cpuid" : "+a"(a), "=b"(b), "+c"(c), "=d"(power_features));
    return relaxed_describes_usable_counter(extended_features, power_features);
#else
    return 0;
#endif
}

/// The time-stamp counter, read without waiting for earlier instructions: the processor may reorder it with its neighbours.
static inline uint64_t relaxed_counter(void) {
#if defined(__x86_64__)
    return __builtin_ia32_rdtsc();
#else
    return 0;
#endif
}

/// The time-stamp counter after all earlier instructions have run and `value` is computed. The compiler moves no memory access across it.
static inline uint64_t relaxed_counter_after(float value) {
#if defined(__x86_64__)
    uint32_t low, high;
    __asm__ volatile("rdtscp" : "=a"(low), "=d"(high) : "x"(value) : "rcx", "memory");
    return (uint64_t)high << 32 | low;
#else
    (void)value;
    return 0;
#endif
}

/// Sixteen bytes in a register: SIMD2<UInt64> in Swift.
typedef unsigned long long relaxed_block __attribute__((vector_size(16)));

/// Whether relaxed_aes_round is available. A function, because the Swift compiler warns about a constant condition.
static inline int relaxed_has_aes_round(void) {
#if defined(__x86_64__) || (defined(__aarch64__) && defined(__ARM_FEATURE_AES))
    return 1;
#else
    return 0;
#endif
}

/// One round of AES encryption: ShiftRows, SubBytes, MixColumns, then xor with the key. Requires relaxed_has_aes_round.
#if defined(__x86_64__)
__attribute__((target("aes")))
#endif
static inline relaxed_block relaxed_aes_round(relaxed_block state, relaxed_block key) {
#if defined(__x86_64__)
    typedef long long signed_block __attribute__((vector_size(16)));
    return (relaxed_block)__builtin_ia32_aesenc128((signed_block)state, (signed_block)key);
#elif defined(__aarch64__) && defined(__ARM_FEATURE_AES)
    return (relaxed_block)vaesmcq_u8(vaeseq_u8((uint8x16_t)state, vdupq_n_u8(0))) ^ key;
#else
    return state ^ key;
#endif
}

/// The version and revision of the compiler that read this header: the clang inside the Swift toolchain.
static inline const char *relaxed_compiler(void) { return __VERSION__; }

/// The name of the program and its arguments, followed by NULL.
char **relaxed_arguments(void);

/// A checksum of the program's ELF build id or, if it has none, of its code.
uint64_t relaxed_build_id(void);

#endif

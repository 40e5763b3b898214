// Definitions that cannot be in a header: a constant, a thread-local variable, the feature check for arm64, and stack
// switching on processors for which StackShims.h has no assembly.
#include "CPlatformShims.h"

// glibc's RSEQ_SIG, the signature with which it registers each thread.
#if defined(__aarch64__)
static const struct { uint32_t signature, next; } target = {0xd428bc00, 0};
#else
static const struct { uint32_t signature, next; } target = {0x53053053, 0};
#endif

const struct relaxed_empty_sequence relaxed_no_code = {.abort = &target.next};

struct relaxed_memory_count *relaxed_thread_memory(void) {
    // `most` starts at half of INT64_MAX, so that no difference of two counts overflows.
    static _Thread_local struct relaxed_memory_count count = {.most = INT64_MAX / 2, .start = INT64_MIN};
    return &count;
}

#if defined(__aarch64__)

#include <sys/auxv.h>

int relaxed_has_armv8_2_with_aes(void) {
    const unsigned long required = HWCAP_AES | HWCAP_CRC32 | HWCAP_ATOMICS | HWCAP_ASIMDRDM;
    return (getauxval(AT_HWCAP) & required) == required;
}

#endif

#if !defined(__x86_64__)

#include <ucontext.h>

// makecontext passes integers only, so the pointers go through these variables.
static _Thread_local void (*start_body)(void *);
static _Thread_local void *start_argument;

static void start(void) { start_body(start_argument); }

void relaxed_start_stack(void **save, void *bottom, void *top, void (*body)(void *), void *argument) {
    ucontext_t here, there;
    getcontext(&there);
    there.uc_stack.ss_sp = bottom;
    there.uc_stack.ss_size = (size_t)((char *)top - (char *)bottom);
    there.uc_link = NULL;
    start_body = body;
    start_argument = argument;
    makecontext(&there, start, 0);
    *save = &here;
    swapcontext(&here, &there);
}

void relaxed_switch_stack(void **save, void *target) {
    ucontext_t here;
    *save = &here;
    swapcontext(&here, target);
}

#endif

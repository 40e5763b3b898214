// Runs functions on separately allocated stacks and switches between these stacks on one thread.
#ifndef STACKSHIMS_H
#define STACKSHIMS_H

#include <stddef.h>

// Leaving a stack saves its state on that stack and stores the state's address in *save. The state is the resume address, rbx and rbp on x86-64,
// and a ucontext_t elsewhere. The other callee-saved registers are declared as clobbered, so the compiler saves those in use. The functions are
// not inlined: to the caller they are ordinary calls, before which it saves all live vector registers.

#if defined(__x86_64__)

/// Leaves the current stack and calls body(argument) on the stack between `bottom` and `top`. `top` must be a multiple
/// of 16, and `body` must not return. relaxed_switch_stack(..., *save) returns to the current stack.
static __attribute__((noinline, unused)) void relaxed_start_stack(
    void **save, void *bottom, void *top, void (*body)(void *), void *argument
) {
    (void)bottom;
    __asm__ volatile(
        "leaq -128(%%rsp), %%rsp\n\t"  // the red zone of leaf functions
        "pushq %%rbp\n\t"
        "pushq %%rbx\n\t"
        "leaq 1f(%%rip), %%rax\n\t"
        "pushq %%rax\n\t"
        "movq %%rsp, (%%rsi)\n\t"
        "movq %%rdx, %%rsp\n\t"
        "xorl %%ebp, %%ebp\n\t"
        "pushq $0\n\t"  // no return address: debuggers stop unwinding here
        "jmpq *%%rcx\n"
        "1:\tpopq %%rbx\n\t"
        "popq %%rbp\n\t"
        "leaq 128(%%rsp), %%rsp"
        : "+S"(save), "+d"(top), "+c"(body), "+D"(argument)
        :
        : "rax", "r8", "r9", "r10", "r11", "r12", "r13", "r14", "r15", "memory", "cc");
}

/// Leaves the current stack as relaxed_start_stack does, and resumes another one. `target` is the value that was stored
/// in *save when that stack was left.
static __attribute__((noinline, unused)) void relaxed_switch_stack(void **save, void *target) {
    __asm__ volatile(
        "leaq -128(%%rsp), %%rsp\n\t"
        "pushq %%rbp\n\t"
        "pushq %%rbx\n\t"
        "leaq 1f(%%rip), %%rax\n\t"
        "pushq %%rax\n\t"
        "movq %%rsp, (%%rsi)\n\t"
        "movq %%rdi, %%rsp\n\t"
        "popq %%rax\n\t"
        "jmpq *%%rax\n"
        "1:\tpopq %%rbx\n\t"
        "popq %%rbp\n\t"
        "leaq 128(%%rsp), %%rsp"
        : "+S"(save), "+D"(target)
        :
        : "rax", "rcx", "rdx", "r8", "r9", "r10", "r11", "r12", "r13", "r14", "r15", "memory", "cc");
}

#else

// These functions are defined in shims.c. If this header included ucontext.h, the module would own its types, and Swift
// would no longer find them in Glibc.
void relaxed_start_stack(void **save, void *bottom, void *top, void (*body)(void *), void *argument);
void relaxed_switch_stack(void **save, void *target);

#endif

// Defined only if the program is linked with ThreadSanitizer or AddressSanitizer.
extern void __tsan_init(void) __attribute__((weak));
extern void __asan_init(void) __attribute__((weak));

/// Whether the program runs with a sanitizer. Sanitizers cannot follow a switch to another stack.
static inline int relaxed_is_sanitized(void) { return &__tsan_init != NULL || &__asan_init != NULL; }

#endif

// Implements ProcessState.h. It is written in C, because it must work when the Swift runtime's locks cannot be taken.
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "ProcessState.h"
#include "relaxed.h"

static atomic_long in_progress;
// Written only in a new child, which has one thread.
static bool is_unusable;
static uint64_t forks;
static _Thread_local char error[2048];

static void enter_child(void) {
    forks++;
    is_unusable = is_unusable || atomic_load(&in_progress) > 0;
}

__attribute__((constructor)) static void watch_forks(void) { pthread_atfork(NULL, NULL, enter_child); }

bool relaxed_begin_work(void) {
    if (is_unusable) {
        relaxed_set_error("this process was forked during a run, so it cannot use the library; spawn it instead");
        return false;
    }
    atomic_fetch_add(&in_progress, 1);
    return true;
}

void relaxed_end_work(void) { atomic_fetch_sub(&in_progress, 1); }

uint64_t relaxed_fork_count(void) { return forks; }

void relaxed_set_error(const char *text) {
    size_t length = strnlen(text, sizeof error - 1);
    // Truncate a long text at a UTF-8 character boundary.
    while (length > 0 && (text[length] & 0xC0) == 0x80) length--;
    memcpy(error, text, length);
    error[length] = 0;
}

const char *relaxed_last_error(void) { return error; }

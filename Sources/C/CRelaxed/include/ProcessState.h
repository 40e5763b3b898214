// The per-thread state of the module CInterface, and its state across a fork. The library does not export these
// functions.
#ifndef PROCESSSTATE_H
#define PROCESSSTATE_H

#include <stdbool.h>
#include <stdint.h>

/// Registers the start of a call or a job. Returns false, and registers nothing, if this process was forked during a
/// call or a job. In that case a thread of the parent may have held a lock that is never released.
bool relaxed_begin_work(void);
void relaxed_end_work(void);

/// The number of forks between the process that has loaded the library and this one.
uint64_t relaxed_fork_count(void);

/// Stores a copy of `text` for `relaxed_last_error`.
void relaxed_set_error(const char *text);

#endif

// Wraps the MPI calls that MPILink needs. The MPI library is loaded at run time, one per process. An MPI error prints
// one line and ends all processes.
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum cmpi_kind { CMPI_OTHER, CMPI_OPEN_MPI, CMPI_MPICH };

/// Makes `library`, a result of `dlopen`, the MPI library of this process, unless it is of an unsupported kind.
enum cmpi_kind cmpi_adopt(void *library);

/// Starts MPI unless it is already running. Returns false if this thread may not call MPI. `is_shared` requests that
/// other threads may call MPI, too.
bool cmpi_start(bool is_shared, int *process, int *count);
/// Calls `body` if the program calls MPI_Finalize before `cmpi_end`. `body` must wait until `cmpi_end` is called.
void cmpi_before_finalize(void (*body)(void));
/// Fills `machines` with, for each process, the lowest process number on the same machine. All processes must call
/// this.
void cmpi_machines(int process, int *machines);
uintptr_t cmpi_send(const void *bytes, int count, int process, int tag);
uintptr_t cmpi_receive(void *bytes, int count, int process, int tag);
/// Polls for a message from any process, and returns whether `bytes` now holds one. If not, the next call must have the
/// same arguments.
bool cmpi_take(void *bytes, int count, int tag);
bool cmpi_test(uintptr_t request);
void cmpi_sum(float *floats, int count);
/// Stops using MPI, and finalizes it if `cmpi_start` initialized it.
void cmpi_end(void);
_Noreturn void cmpi_abort(int code);

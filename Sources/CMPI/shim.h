// The calls of MPI that the transport makes. Swift cannot import MPI's macros, and its handles are pointers in Open MPI
// but integers in MPICH. Errors end all processes, which is MPI's default.

#include <mpi.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

_Static_assert(sizeof(MPI_Request) <= sizeof(uintptr_t), "a request must fit into a word");

static inline uintptr_t relaxed_mpi_bits(MPI_Request request) {
    uintptr_t bits = 0;
    memcpy(&bits, &request, sizeof request);
    return bits;
}

static inline MPI_Request relaxed_mpi_request(uintptr_t bits) {
    MPI_Request request;
    memcpy(&request, &bits, sizeof request);
    return request;
}

/// Returns whether MPI may be used next to threads that never call it.
static inline bool relaxed_mpi_start(int *process, int *count) {
    int provided = MPI_THREAD_SINGLE;
    MPI_Init_thread(NULL, NULL, MPI_THREAD_FUNNELED, &provided);
    MPI_Comm_rank(MPI_COMM_WORLD, process);
    MPI_Comm_size(MPI_COMM_WORLD, count);
    return provided >= MPI_THREAD_FUNNELED;
}

/// Writes for each process the lowest process on its machine. All processes must call this.
static inline void relaxed_mpi_machines(int process, int *machines) {
    MPI_Comm machine;
    MPI_Comm_split_type(MPI_COMM_WORLD, MPI_COMM_TYPE_SHARED, process, MPI_INFO_NULL, &machine);
    MPI_Bcast(&process, 1, MPI_INT, 0, machine);
    MPI_Comm_free(&machine);
    MPI_Allgather(&process, 1, MPI_INT, machines, 1, MPI_INT, MPI_COMM_WORLD);
}

static inline uintptr_t relaxed_mpi_send(const void *bytes, int count, int process, int tag) {
    MPI_Request request;
    MPI_Isend(bytes, count, MPI_BYTE, process, tag, MPI_COMM_WORLD, &request);
    return relaxed_mpi_bits(request);
}

/// A negative `process` stands for any.
static inline uintptr_t relaxed_mpi_receive(void *bytes, int count, int process, int tag) {
    MPI_Request request;
    MPI_Irecv(bytes, count, MPI_BYTE, process < 0 ? MPI_ANY_SOURCE : process, tag, MPI_COMM_WORLD, &request);
    return relaxed_mpi_bits(request);
}

static inline bool relaxed_mpi_test(uintptr_t bits) {
    MPI_Request request = relaxed_mpi_request(bits);
    int isComplete = 0;
    MPI_Test(&request, &isComplete, MPI_STATUS_IGNORE);
    return isComplete;
}

static inline void relaxed_mpi_sum(float *floats, int count) {
    MPI_Allreduce(MPI_IN_PLACE, floats, count, MPI_FLOAT, MPI_SUM, MPI_COMM_WORLD);
}

static inline void relaxed_mpi_end(uintptr_t lastReceive) {
    MPI_Request request = relaxed_mpi_request(lastReceive);
    MPI_Cancel(&request);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    MPI_Finalize();
}

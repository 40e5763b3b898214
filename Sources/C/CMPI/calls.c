#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <unistd.h>

#include "CMPI.h"
#include "constants.h"

typedef uintptr_t Handle;
typedef void (*Callback)(void);

#define FUNCTIONS(X)                                            \
    X(Initialized, int *)                                       \
    X(Finalized, int *)                                         \
    X(Init_thread, void *, void *, int, int *)                  \
    X(Query_thread, int *)                                      \
    X(Comm_dup, Handle, Handle *)                               \
    X(Comm_rank, Handle, int *)                                 \
    X(Comm_size, Handle, int *)                                 \
    X(Comm_split_type, Handle, int, int, Handle, Handle *)      \
    X(Comm_free, Handle *)                                      \
    X(Comm_create_keyval, Callback, Callback, int *, void *)    \
    X(Comm_set_attr, Handle, int, void *)                       \
    X(Bcast, void *, int, Handle, int, Handle)                  \
    X(Allgather, void *, int, Handle, void *, int, Handle, Handle) \
    X(Allreduce, Handle, void *, int, Handle, Handle, Handle)   \
    X(Isend, const void *, int, Handle, int, int, Handle, Handle *) \
    X(Irecv, void *, int, Handle, int, int, Handle, Handle *)   \
    X(Improbe, int, int, Handle, int *, Handle *, Handle)       \
    X(Mrecv, void *, int, Handle, Handle *, Handle)             \
    X(Test, Handle *, int *, Handle)                            \
    X(Cancel, Handle *)                                         \
    X(Wait, Handle *, Handle)                                   \
    X(Abort, Handle, int)                                       \
    X(Finalize, void)

#define FUNCTION(name, ...) static int (*name)(__VA_ARGS__);
#define CONSTANT(name, ...) static Handle name;
FUNCTIONS(FUNCTION)
HANDLES(CONSTANT)
NUMBERS(CONSTANT)

// Our own communicator, so that the program's other messages cannot match ours.
static Handle group;
// `program_ends`: the host program finalizes MPI itself. `has_left`: we have stopped using MPI.
static bool program_ends, has_left;
static void (*leave)(void);
// Whether the library is Open MPI.
static bool is_open;
// The pending receive request of `cmpi_take`, or 0.
static Handle taking;

static void check(int code, const char *name) {
    if (code == 0) return;
    fprintf(stderr, "error: MPI_%s failed with the code %d\n", name, code);
    cmpi_abort(1);
}
#define CALL(name, ...) check(name(__VA_ARGS__), #name)

enum cmpi_kind cmpi_adopt(void *library) {
    // Each MPI library is recognised by a symbol of its own. Libraries with the standard ABI of MPI 5 have neither
    // symbol, and use different constants.
    is_open = dlsym(library, "ompi_mpi_comm_world") != NULL;
    if (!is_open && dlsym(library, "MPIR_Dup_fn") == NULL) return CMPI_OTHER;
#define FIND(name, ...) \
    if ((name = dlsym(library, "MPI_" #name)) == NULL) return CMPI_OTHER;
#define SET_HANDLE(name, open, mpich) \
    if ((name = is_open ? (Handle)dlsym(library, open) : mpich) == 0) return CMPI_OTHER;
#define SET_NUMBER(name, open, mpich) name = (Handle)(is_open ? open : mpich);
    FUNCTIONS(FIND)
    HANDLES(SET_HANDLE)
    NUMBERS(SET_NUMBER)
    return is_open ? CMPI_OPEN_MPI : CMPI_MPICH;
}

bool cmpi_start(bool is_shared, int *process, int *count) {
    int level = 0, has_ended = 0, was_running = 0;
    CALL(Finalized, &has_ended);
    if (has_ended) return false;
    CALL(Initialized, &was_running);
    program_ends = was_running;
    int needed = (int)(is_shared || was_running ? THREAD_MULTIPLE : THREAD_SERIALIZED);
    if (!was_running) CALL(Init_thread, NULL, NULL, needed, &level);
    CALL(Query_thread, &level);
    if (level < needed) return false;
    CALL(Comm_dup, COMM_WORLD, &group);
    CALL(Comm_rank, group, process);
    CALL(Comm_size, group, count);
    return true;
}

static int copy_nothing(Handle communicator, int key, void *state, void *old, void *new, int *is_copied) {
    *is_copied = 0;
    return 0;
}

// MPI_Finalize first deletes the attributes of MPI_COMM_SELF, while all calls still work.
static int on_delete(Handle communicator, int key, void *value, void *state) {
    if (has_left) return 0;
    program_ends = true;
    leave();
    return 0;
}

void cmpi_before_finalize(void (*body)(void)) {
    int key = 0;
    leave = body;
    CALL(Comm_create_keyval, (Callback)copy_nothing, (Callback)on_delete, &key, NULL);
    CALL(Comm_set_attr, COMM_SELF, key, NULL);
}

void cmpi_machines(int process, int *machines) {
    Handle machine = 0;
    CALL(Comm_split_type, group, (int)COMM_TYPE_SHARED, process, INFO_NULL, &machine);
    CALL(Bcast, &process, 1, INT, 0, machine);
    CALL(Comm_free, &machine);
    CALL(Allgather, &process, 1, INT, machines, 1, INT, group);
}

Handle cmpi_send(const void *bytes, int count, int process, int tag) {
    Handle request = 0;
    CALL(Isend, bytes, count, BYTE, process, tag, group, &request);
    return request;
}

Handle cmpi_receive(void *bytes, int count, int process, int tag) {
    Handle request = 0;
    CALL(Irecv, bytes, count, BYTE, process, tag, group, &request);
    return request;
}

bool cmpi_test(Handle request) {
    int is_complete = 0;
    CALL(Test, &request, &is_complete, STATUS_IGNORE);
    return is_complete;
}

// With Open MPI we post an MPI_Irecv from any source, which is a third faster than a probe. With MPICH we probe,
// because MPICH 5.0 over UCX may never complete an MPI_Irecv from any source.
bool cmpi_take(void *bytes, int count, int tag) {
    if (is_open) {
        if (taking == 0) taking = cmpi_receive(bytes, count, (int)ANY_SOURCE, tag);
        if (cmpi_test(taking)) taking = 0;
        return taking == 0;
    }
    int is_there = 0;
    Handle message = 0;
    CALL(Improbe, (int)ANY_SOURCE, tag, group, &is_there, &message, STATUS_IGNORE);
    if (is_there) CALL(Mrecv, bytes, count, BYTE, &message, STATUS_IGNORE);
    return is_there;
}

void cmpi_sum(float *floats, int count) { CALL(Allreduce, IN_PLACE, floats, count, FLOAT, SUM, group); }

void cmpi_end(void) {
    if (taking != 0) {
        CALL(Cancel, &taking);
        CALL(Wait, &taking, STATUS_IGNORE);
    }
    CALL(Comm_free, &group);
    has_left = true;
    if (!program_ends) check(Finalize(), "Finalize");
}

void cmpi_abort(int code) {
    // Give the launcher time to forward our output, which it would otherwise drop.
    usleep(200000);
    if (group != 0) Abort(COMM_WORLD, code);
    _exit(code);
}

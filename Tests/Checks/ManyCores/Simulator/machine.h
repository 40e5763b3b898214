// The simulated machine is a Valgrind tool. Valgrind sees one thread: the tool keeps the registers of the program's
// threads itself, and always runs the thread whose clock is earliest. Nothing depends on the host's scheduler or clock.
#include "pub_tool_basics.h"
#include "pub_tool_vki.h"
#include "pub_tool_libcassert.h"
#include "pub_tool_libcbase.h"
#include "pub_tool_libcprint.h"
#include "pub_tool_libcproc.h"
#include "pub_tool_mallocfree.h"
#include "libvex_guest_amd64.h"

typedef Long Time;  // picoseconds
#define NANOSECOND 1000LL
#define MICROSECOND (1000 * NANOSECOND)
#define SECOND (1000000 * MICROSECOND)
#define NEVER (1LL << 52)
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))
enum {
    MAX_CPUS = 256,
    WORDS = MAX_CPUS / 64,
    MAX_THREADS = 1024,
    MAX_STALLS = 64,
    EXIT_DEADLOCK = 123,
    EXIT_LIMIT = 124
};

// launcher/options.py explains these options. The launcher passes all of them.
// clang-format off
#define OPTIONS(X) X(cores) X(per_l3) X(per_node) X(per_socket) X(instruction) X(pause) X(atomic) X(same_l3) \
    X(other_l3) X(other_socket) X(overlap) X(syscall) X(wake) X(wake_latency) X(membarrier) X(interrupt) X(quantum) \
    X(spin_batch) X(stalls_every) X(stalls_for) X(seed) X(limit)
#define COUNTS(X) X(threads) X(transfers) X(transfers_across_l3) X(transfers_across_sockets) X(futex_sleeps) \
    X(futex_wakes) X(yields) X(membarriers) X(stalls)
// clang-format on
#define FIELD(name) Long name;
typedef struct {
    Long cpu;
    Time start, end;
} Stall;
extern struct Options {
    OPTIONS(FIELD)
    const HChar *root, *report;
    Stall stalls[MAX_STALLS];
    Int stall_count;
} options;
extern struct Counts {
    COUNTS(FIELD)
} counts;

typedef struct {
    ULong words[WORDS];
} CpuSet;
static inline Bool contains(const CpuSet *set, UInt cpu) { return set->words[cpu / 64] >> cpu % 64 & 1; }
static inline void insert(CpuSet *set, UInt cpu) { set->words[cpu / 64] |= 1ULL << cpu % 64; }
static inline ULong scramble(ULong x) {
    for (Int round = 0; round < 3; round++) x = (x ^ x >> 31) * 0x9E3779B97F4A7C15ULL + 1;
    return x ^ x >> 32;
}

typedef struct {
    Time clock;  // when the thread runs next; the running thread uses `now` instead
    Int id, cpu;
    Bool alive, sleeping;
    Time spin_start;                       // when it began to spin on cached lines, or 0
    Time batch_start;                      // when it began to run ahead of the other threads, or 0
    Int group_size;                        // the number of cache misses that overlap
    Time group_start, group_wait;          // when these misses began, and how long the thread has waited for them
    Stall stall;                           // the next stall of its CPU
    Time in_kernel_until, off_core_since;  // for interrupts and CPU time
    Time off_core;
    Long sleeps, preemptions, futex_order;
    UInt *futex, futex_bits, *tid_to_clear, *rseq;
    CpuSet allowed;
    VexGuestAMD64State registers;
} Thread;

// scheduler.c
extern Thread threads[MAX_THREADS], *self;
extern Int thread_slots;
extern Time now, horizon, deadline;  // the running thread's clock, the earliest other clock, and the end of the turn
extern VexGuestAMD64State *guest;    // the running thread's registers
#define RESUME_AT guest_CMSTART      // a spare register: where a thread continues after a switch
#define FOR_THREADS(t)                                                                                                 \
    for (Thread *t = threads; t < threads + thread_slots; t++)                                                         \
        if (t->alive)
Thread *new_thread(const CpuSet *allowed);
void place(Thread *thread, const CpuSet *allowed);
void set_clock(Thread *thread, Time clock);
void sleep_until(Time time);
void wake_at(Thread *thread, Time time);
void notify_spinners(const CpuSet *cpus);
void on_pause(void);
Addr switch_thread(void);

// caches.c
enum { READ, WRITE, ATOMIC, ACCESS_KIND = 3, MAY_SWITCH = 4 };
void start_caches(void);
void end_overlap(void);
ULong on_access(Addr address, Addr pc, ULong flags, Time elapsed);
void report_transfers(VgFile *file);

// kernel.c
Time read_clock(void);
ULong next_random(void);
ULong on_syscall(VexGuestAMD64State *registers, Addr pc);

// tool.c
void stop_machine(Int exit_code);

// Cache coherence: every CPU has a private cache of unlimited size, and a line moves at a cost that depends on
// distance.
#include "machine.h"
#include "pub_tool_aspacemgr.h"
#include "pub_tool_debuginfo.h"

#define WINDOW_INSTRUCTIONS 256       // misses overlap only if they are this close
#define GRACE (3 * NANOSECOND)        // a thread keeps a line that has just arrived for this long
#define COLD_AGE (100 * MICROSECOND)  // a CPU's first read of older data counts as prefetched from memory
#define READS_PER_LATENCY 4           // a line serves this many readers in the time of one transfer

typedef struct {
    CpuSet holders, ever_held;
    UInt owner, transfers;             // the CPU that may write, plus 1; or 0 if the line is shared
    Time written, next_read, settled;  // the last write, the earliest start of a read, and the end of all transfers
    Addr writer;
} Line;
enum { CHUNK_LINES = 1 << 12, CHUNKS = 1 << 19, SITES = 1 << 18 };  // covers the 128 GB that valgrind gives a program
enum { SAME_L3, OTHER_L3, OTHER_SOCKET };
static Line *chunks[CHUNKS];
static CpuSet l3_of[MAX_CPUS], socket_of[MAX_CPUS];
static struct {
    Addr pc;
    Long transfers;
} sites[SITES];

void start_caches(void) {
    for (Int cpu = 0; cpu < options.cores; cpu++) {
        for (Int other = 0; other < options.cores; other++) {
            if (cpu / options.per_l3 == other / options.per_l3) insert(&l3_of[cpu], other);
            if (cpu / options.per_socket == other / options.per_socket) insert(&socket_of[cpu], other);
        }
    }
}

static inline Line *line_at(Addr address) {
    Line **chunk = &chunks[address / 64 / CHUNK_LINES % CHUNKS];
    if (!*chunk) *chunk = VG_(am_shadow_alloc)(CHUNK_LINES * sizeof(Line));
    if (!*chunk) VG_(tool_panic)("the program touches too much memory");
    return *chunk + address / 64 % CHUNK_LINES;
}

// Whether `set` has a member in `group`, or with `outside`, a member that is not in `group`.
static Bool has_member(const CpuSet *set, const CpuSet *group, Bool outside) {
    ULong found = 0;
    for (Int i = 0; i < WORDS; i++) found |= set->words[i] & (outside ? ~group->words[i] : group->words[i]);
    return found != 0;
}

// The distance that decides the cost of a miss. A read comes from the nearest copy, and a write waits until the
// farthest copy is gone.
static Int distance(const CpuSet *holders, Bool writes) {
    const CpuSet *l3 = &l3_of[self->cpu], *socket = &socket_of[self->cpu];
    if (writes)
        return has_member(holders, socket, True) ? OTHER_SOCKET : has_member(holders, l3, True) ? OTHER_L3 : SAME_L3;
    return has_member(holders, l3, False) ? SAME_L3 : has_member(holders, socket, False) ? OTHER_L3 : OTHER_SOCKET;
}

static void count_transfer(Line *line, Addr pc, Int reach) {
    counts.transfers++;
    line->transfers++;
    counts.transfers_across_l3 += reach >= OTHER_L3;
    counts.transfers_across_sockets += reach == OTHER_SOCKET;
    ULong slot = scramble(pc) % SITES;
    while (sites[slot].pc && sites[slot].pc != pc) slot = (slot + 1) % SITES;
    sites[slot].pc = pc;
    sites[slot].transfers++;
}

void end_overlap(void) { self->group_size = 0; }

// The time at which a cache miss starts. It overlaps with the misses just before it, so it starts as if the thread had
// not waited for them.
static Time issue_time(void) {
    Bool is_near = now - self->group_wait - self->group_start <= WINDOW_INSTRUCTIONS * options.instruction;
    if (!is_near || self->group_size % options.overlap == 0) {
        self->group_start = now;
        self->group_wait = self->group_size = 0;
    }
    self->group_size++;
    return now - self->group_wait;
}

static void transfer(Line *line, Addr pc, Bool writes) {
    Int reach = distance(&line->holders, writes);
    Time latency = reach == SAME_L3 ? options.same_l3 : reach == OTHER_L3 ? options.other_l3 : options.other_socket;
    Time issue = issue_time(), start = MAX(MAX(issue, line->written), writes ? line->settled : line->next_read);
    line->settled = MAX(line->settled, start + latency);
    line->next_read = start + (writes ? latency : latency / READS_PER_LATENCY);
    count_transfer(line, pc, reach);
    if (writes) {
        notify_spinners(&line->holders);
        line->writer = pc;
    }
    if (line->settled > now) {
        self->group_wait += line->settled - now;
        now = line->settled;
    }
    if (self->spin_start) end_overlap();  // what follows a wait depends on the awaited value
    self->spin_start = self->batch_start = 0;
    deadline = MAX(MIN(deadline, horizon + options.quantum), MIN(now + GRACE, self->stall.start));
}

// Returns False if a thread with an earlier clock must run first.
static Bool __attribute__((noinline)) miss(Line *line, Addr pc, ULong flags) {
    CpuSet me = {{0}};
    insert(&me, self->cpu);
    Bool writes = (flags & ACCESS_KIND) != READ, is_shared = has_member(&line->holders, &me, True);
    Bool is_cold = !writes && !contains(&line->ever_held, self->cpu) && now - line->written > COLD_AGE;
    if (is_shared && !is_cold) {
        if (now > horizon && flags & MAY_SWITCH) return False;
        transfer(line, pc, writes);
    }
    if (writes) line->holders = me;
    line->owner = writes || !is_shared ? self->cpu + 1 : 0;
    insert(&line->holders, self->cpu);
    insert(&line->ever_held, self->cpu);
    return True;
}

// Runs before every memory access. Returns 1 to end the turn; the instruction at `pc` then starts again in the next
// turn.
ULong on_access(Addr address, Addr pc, ULong flags, Time elapsed) {
    Line *line = line_at(address);
    Int kind = flags & ACCESS_KIND;
    now += elapsed;
    if (kind == ATOMIC) end_overlap();
    Bool hits = kind == READ ? contains(&line->holders, self->cpu) : line->owner == self->cpu + 1;
    if (!hits && !miss(line, pc, flags)) {
        guest->RESUME_AT = pc;
        return 1;
    }
    if (kind != READ) line->written = now;
    if (kind == ATOMIC) {
        now += options.atomic;
        end_overlap();
    }
    return 0;
}

static void report_code(VgFile *file, Addr pc) {
    const HChar *function = "?";
    DebugInfo *object = VG_(find_DebugInfo)(VG_(current_DiEpoch)(), pc);
    VG_(get_fnname)(VG_(current_DiEpoch)(), pc, &function);
    VG_(fprintf)(file, "\t%s\t%s\t0x%lx\n", function, object ? VG_(DebugInfo_get_filename)(object) : "?",
                 pc - (object ? VG_(DebugInfo_get_text_bias)(object) : 0));
}

void report_transfers(VgFile *file) {
    for (Int i = 0; i < SITES; i++) {
        if (sites[i].pc) {
            VG_(fprintf)(file, "site\t%lld", sites[i].transfers);
            report_code(file, sites[i].pc);
        }
    }
    for (Addr chunk = 0; chunk < CHUNKS; chunk++) {
        for (Int i = 0; chunks[chunk] && i < CHUNK_LINES; i++) {
            Line *line = &chunks[chunk][i];
            if (line->transfers <= counts.transfers / 10000) continue;
            Int cpus = 0;
            for (Int cpu = 0; cpu < options.cores; cpu++) cpus += contains(&line->ever_held, cpu);
            VG_(fprintf)(file, "line\t%u\t0x%lx\t%d", line->transfers, (chunk * CHUNK_LINES + i) * 64, cpus);
            report_code(file, line->writer);
        }
    }
}

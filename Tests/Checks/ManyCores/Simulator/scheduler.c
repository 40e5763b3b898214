// Chooses the thread with the earliest clock, and injects stalls.
#include "machine.h"

Thread threads[MAX_THREADS], *self;
Int thread_slots;
Time now, horizon = NEVER, deadline = NEVER;
VexGuestAMD64State *guest;

// A tournament tree of clock * MAX_THREADS + id. Node 1 holds the minimum, and the leaves start at `leaves`.
static Long tree[2 * MAX_THREADS], leaves = 1;
static Thread *spinner_on[MAX_CPUS];

void set_clock(Thread *thread, Time clock) {
    thread->clock = MIN(clock, NEVER);
    Long node = leaves + thread->id, key = thread->clock * MAX_THREADS + thread->id;
    for (tree[node] = key; node > 1; node /= 2) tree[node / 2] = key = MIN(key, tree[node ^ 1]);
}

static Time earliest_clock_except(const Thread *thread) {
    Long key = NEVER * MAX_THREADS;
    for (Long node = leaves + thread->id; node > 1; node /= 2) key = MIN(key, tree[node ^ 1]);
    return key / MAX_THREADS;
}

// Puts the thread on the allowed CPU that has the fewest threads.
void place(Thread *thread, const CpuSet *allowed) {
    Int load[MAX_CPUS] = {0}, best = contains(allowed, thread->cpu) ? thread->cpu : -1;
    FOR_THREADS (other) {
        load[other->cpu] += other != thread;
    }
    for (Int cpu = 0; cpu < options.cores; cpu++)
        if (contains(allowed, cpu) && (best < 0 || load[cpu] < load[best])) best = cpu;
    thread->allowed = *allowed;
    thread->cpu = best;
    thread->stall = (Stall){0};
}

Thread *new_thread(const CpuSet *allowed) {
    Int id = 0;
    while (id < thread_slots && threads[id].alive) id++;
    if (id == MAX_THREADS) return NULL;
    thread_slots = MAX(thread_slots, id + 1);
    while (leaves < thread_slots) leaves *= 2;
    threads[id] = (Thread){.id = id, .alive = True, .clock = now, .off_core = now};
    for (Int node = 1; node < 2 * leaves; node++) tree[node] = NEVER * MAX_THREADS;
    FOR_THREADS (thread) {
        set_clock(thread, thread->clock);
    }
    place(&threads[id], allowed);
    counts.threads++;
    return &threads[id];
}

// Linux clears the thread's restartable sequence when it takes the thread off its core.
static void leave_core(Thread *thread) {
    if (thread->rseq) thread->rseq[2] = thread->rseq[3] = 0;
}

void sleep_until(Time time) {
    self->sleeping = True;
    self->sleeps++;
    self->off_core_since = now;
    leave_core(self);
    now = MAX(now, time);
}

void wake_at(Thread *thread, Time time) {
    time = MAX(time, thread->off_core_since);
    thread->sleeping = False;
    thread->futex = NULL;
    thread->in_kernel_until = time;
    thread->off_core += time - thread->off_core_since;
    set_clock(thread, time);
}

// The first stall of a CPU that ends after `time`. Each period has one stall, at a seeded random place.
static Stall next_stall(Int cpu, Time time) {
    Stall next = {cpu, NEVER, NEVER};
    for (Long period = options.stalls_every ? time / options.stalls_every : -1; period >= 0; period++) {
        ULong draw = scramble(scramble(options.seed * MAX_CPUS + cpu) + period);
        next.start = period * options.stalls_every + draw % (options.stalls_every - options.stalls_for);
        next.end = next.start + options.stalls_for;
        if (next.end > time) break;
    }
    for (Stall *stall = options.stalls; stall < options.stalls + options.stall_count; stall++)
        if (stall->cpu == cpu && stall->end > time && stall->start < next.start) next = *stall;
    return next;
}

static Bool is_stalled(Thread *thread) {
    if (thread->clock >= thread->stall.end) thread->stall = next_stall(thread->cpu, thread->clock);
    if (thread->clock < thread->stall.start) return False;
    counts.stalls++;
    thread->preemptions++;
    thread->off_core += thread->stall.end - thread->clock;
    thread->in_kernel_until = thread->stall.end;
    thread->spin_start = thread->batch_start = 0;
    leave_core(thread);
    set_clock(thread, thread->stall.end);
    return True;
}

// A thread that has spun on cached lines for a while runs ahead by an eighth of that time, which saves switches.
void on_pause(void) {
    now += options.pause;
    end_overlap();
    if (!self->spin_start) self->spin_start = now;
    Time batch = MIN((now - self->spin_start) / 8, options.spin_batch);
    if (self->batch_start || batch < 2 * options.pause) return;
    self->batch_start = now;
    spinner_on[self->cpu] = self;
    deadline = MAX(deadline, MIN(now + batch, self->stall.start));
}

// A write has taken a line from these CPUs. Spinners that ran ahead go back to the present, so they notice it in time.
void notify_spinners(const CpuSet *cpus) {
    for (Int word = 0; word < WORDS; word++) {
        for (ULong bits = cpus->words[word]; bits; bits &= bits - 1) {
            Thread *thread = spinner_on[word * 64 + __builtin_ctzll(bits)];
            if (!thread || thread == self || !thread->batch_start) continue;
            set_clock(thread, MIN(thread->clock, MAX(thread->batch_start, now + thread->clock % options.pause)));
            thread->spin_start = thread->clock;
            thread->batch_start = 0;
            horizon = MIN(horizon, thread->clock);
            deadline = MIN(deadline, horizon + options.quantum);
        }
    }
}

static void copy_registers(VexGuestAMD64State *to, const VexGuestAMD64State *from) {
    typedef ULong Block __attribute__((vector_size(16), aligned(8), may_alias));
    // Block 0 belongs to valgrind's dispatcher.
    for (UInt i = 1; i < sizeof *to / sizeof(Block); i++) ((Block *)to)[i] = ((const Block *)from)[i];
}

// Ends the running thread's turn, and returns the address at which the next thread continues.
Addr switch_thread(void) {
    Thread *next;
    set_clock(self, now);
    do {
        next = &threads[tree[1] % MAX_THREADS];
        if (tree[1] / MAX_THREADS == NEVER) {
            now = self->off_core_since;
            stop_machine(EXIT_DEADLOCK);
        }
        if (next->clock >= options.limit) {
            now = options.limit;
            stop_machine(EXIT_LIMIT);
        }
        if (next->sleeping) wake_at(next, next->clock);  // a timeout
    } while (is_stalled(next));
    if (next != self) {
        copy_registers(&self->registers, guest);
        copy_registers(guest, &next->registers);
    }
    self = next;
    now = self->clock;
    self->batch_start = 0;
    horizon = earliest_clock_except(self);
    deadline = MIN(horizon + options.quantum, MIN(self->stall.start, options.limit));
    return guest->RESUME_AT;
}

// The system calls that involve threads, time, random numbers or the machine's shape. All others go to the real kernel.
#include "machine.h"
#include "pub_tool_libcfile.h"
#include "pub_tool_vkiscnums.h"
#include <asm-generic/errno.h>

#define NOT_SIMULATED (-4096)
#define CLOCK_READ (20 * NANOSECOND)
#define INTERRUPT_SEND (50 * NANOSECOND)  // what a membarrier costs for each running thread
#define THREAD_START (10 * MICROSECOND)
#define REALTIME_START 1700000000LL  // seconds; the other clocks start at 1
extern SysRes VG_(do_syscall)(UWord number, UWord, UWord, UWord, UWord, UWord, UWord, UWord, UWord);

static Long real_syscall(ULong number, const ULong *args) {
    SysRes result = VG_(do_syscall)(number, args[0], args[1], args[2], args[3], args[4], args[5], 0, 0);
    return sr_isError(result) ? -(Long)sr_Err(result) : sr_Res(result);
}

static UInt tid_of(const Thread *thread) { return VG_(getpid)() + thread->id; }

static Thread *thread_with(Int tid) {
    Int id = tid ? tid - VG_(getpid)() : self->id;
    return id >= 0 && id < thread_slots && threads[id].alive ? &threads[id] : NULL;
}

ULong next_random(void) {
    static ULong draws;
    return scramble(scramble(options.seed) + draws++);
}

// A thread that has seen the time must not be moved back, so it stops running ahead.
Time read_clock(void) {
    if (self->batch_start) deadline = MIN(deadline, horizon + options.quantum);
    self->spin_start = self->spin_start ? now : 0;
    self->batch_start = 0;
    end_overlap();
    return now;
}

static Long clock_start(Int clock) {
    return clock == VKI_CLOCK_REALTIME || clock == 5 /* coarse */ ? REALTIME_START : 1;
}

static Time cpu_time(Bool whole_process) {
    Time sum = now - self->off_core;
    FOR_THREADS (thread) {
        if (whole_process && thread != self)
            sum += (thread->sleeping ? thread->off_core_since : thread->clock) - thread->off_core;
    }
    return sum;
}

static Long store_time(ULong address, Time time, Long start, Time unit) {
    if (address) {
        ((Long *)address)[0] = start + time / SECOND;
        ((Long *)address)[1] = time % SECOND / unit;
    }
    return 0;
}

static Long get_time(Int clock, ULong address) {
    Bool is_process = clock == VKI_CLOCK_PROCESS_CPUTIME_ID;
    if (is_process || clock == VKI_CLOCK_THREAD_CPUTIME_ID)
        return store_time(address, cpu_time(is_process), 0, NANOSECOND);
    now += CLOCK_READ - options.syscall;
    return store_time(address, now, clock_start(clock), NANOSECOND);
}

static Long get_seconds(Long *copy) {
    Long seconds = REALTIME_START + now / SECOND;
    if (copy) *copy = seconds;
    return seconds;
}

static Long fill_randomly(UChar *bytes, ULong count) {
    for (ULong i = 0; i < count; i++) bytes[i] = next_random();
    return count;
}

static Long get_usage(Int who, struct vki_rusage *usage) {
    *usage = (struct vki_rusage){.ru_nvcsw = self->sleeps, .ru_nivcsw = self->preemptions};
    return store_time((ULong)&usage->ru_utime, cpu_time(who == 0), 0, MICROSECOND);
}

static Long sleep_for(ULong address, Bool is_absolute, Int clock) {
    const struct vki_timespec *time = (void *)address;
    Long seconds = time ? time->tv_sec - (is_absolute ? clock_start(clock) : 0) : NEVER;
    if (seconds >= NEVER / SECOND) {
        sleep_until(NEVER);
    } else {
        sleep_until(MAX(seconds, -1) * SECOND + time->tv_nsec * NANOSECOND + (is_absolute ? 0 : now) +
                    options.wake_latency);
    }
    return 0;
}

static Long futex_wait(UInt *word, UInt bits, ULong timeout, Bool is_absolute, Int clock) {
    self->futex = word;
    self->futex_bits = bits;
    self->futex_order = counts.futex_sleeps++;
    sleep_for(timeout, is_absolute, clock);
    return -ETIMEDOUT;  // a wake replaces this result
}

static Thread *first_waiter(UInt *word, UInt bits) {
    Thread *first = NULL;
    FOR_THREADS (thread) {
        if (thread->futex == word && thread->futex_bits & bits && (!first || thread->futex_order < first->futex_order))
            first = thread;
    }
    return first;
}

static Long futex_wake(UInt *word, UInt bits, Long most) {
    Long woken = 0;
    for (Thread *waiter; woken < most && (waiter = first_waiter(word, bits)); woken++) {
        waiter->registers.guest_RAX = 0;
        wake_at(waiter, now + options.wake_latency);
        now += options.wake;
        counts.futex_wakes++;
    }
    return woken;
}

static Long futex(const ULong *args) {
    enum { WAIT = 0, WAKE = 1, LOCK_PI = 6, UNLOCK_PI = 7, TRYLOCK_PI = 8, WAIT_BITSET = 9, WAKE_BITSET = 10 };
    const UInt has_waiters = 1U << 31;
    UInt *word = (UInt *)args[0], operation = args[1] & 127, value = args[2];
    Int clock = args[1] & VKI_FUTEX_CLOCK_REALTIME ? VKI_CLOCK_REALTIME : VKI_CLOCK_MONOTONIC;
    switch (operation) {
    case WAIT: return *word != value ? -EAGAIN : futex_wait(word, ~0, args[3], False, clock);
    case WAIT_BITSET: return *word != value ? -EAGAIN : futex_wait(word, args[5], args[3], True, clock);
    case WAKE:
    case WAKE_BITSET: return futex_wake(word, operation == WAKE ? ~0 : args[5], value);
    case LOCK_PI:
    case TRYLOCK_PI:
        if (!*word) {
            *word = tid_of(self);
            return 0;
        }
        if (operation == TRYLOCK_PI) return -EAGAIN;
        *word |= has_waiters;
        return futex_wait(word, ~0, args[3], True, VKI_CLOCK_REALTIME);
    case UNLOCK_PI:
        *word = first_waiter(word, ~0) ? tid_of(first_waiter(word, ~0)) | has_waiters : 0;
        futex_wake(word, ~0, 1);
        return 0;
    default: VG_(umsg)("futex operation %u is not simulated\n", operation); return -ENOSYS;
    }
}

// Linux serves one membarrier at a time. Each interrupts all threads that run user code.
static Long membarrier(Int command) {
    static Time free_at;
    if (command == 0) return 0x7F;  // the query
    if (command & 0x54) return 0;   // the registrations
    Time cost = options.membarrier;
    FOR_THREADS (thread) {
        if (thread == self || thread->sleeping || thread->in_kernel_until > now) continue;
        thread->batch_start = 0;
        cost += INTERRUPT_SEND;
        set_clock(thread, thread->clock + options.interrupt);
    }
    self->in_kernel_until = now = free_at = MAX(now, free_at) + cost;
    counts.membarriers++;
    return 0;
}

static Long clone_thread(const ULong *args) {
    Thread *child = new_thread(&self->allowed);
    if (!child) return -EAGAIN;
    child->registers = *guest;
    child->registers.guest_RAX = 0;
    child->registers.guest_RSP = args[1];
    if (args[0] & VKI_CLONE_SETTLS) child->registers.guest_FS_CONST = args[4];
    if (args[0] & VKI_CLONE_PARENT_SETTID) *(UInt *)args[2] = tid_of(child);
    if (args[0] & VKI_CLONE_CHILD_CLEARTID) child->tid_to_clear = (UInt *)args[3];
    now += THREAD_START;
    set_clock(child, now + options.wake_latency);
    return tid_of(child);
}

static Long exit_thread(void) {
    Int alive = 0;
    FOR_THREADS (thread) {
        alive++;
    }
    if (alive == 1) return NOT_SIMULATED;
    if (self->tid_to_clear) {
        *self->tid_to_clear = 0;
        futex_wake(self->tid_to_clear, ~0, 1);
    }
    self->alive = False;
    self->off_core_since = now;
    now = NEVER;
    return 0;
}

static void publish_cpu(Thread *thread) {
    if (thread->rseq) thread->rseq[0] = thread->rseq[1] = thread->cpu;
}

static Long affinity(Thread *thread, ULong bytes, UChar *mask, Bool sets) {
    if (!thread) return -ESRCH;
    if (!sets && bytes * 8 < options.cores) return -EINVAL;
    if (!sets) {
        VG_(memset)(mask, 0, bytes);
        VG_(memcpy)(mask, &thread->allowed, MIN(bytes, sizeof(CpuSet)));
        return bytes;
    }
    CpuSet allowed = {{0}};
    Int count = 0;
    for (Int cpu = 0; cpu < MIN(options.cores, bytes * 8); cpu++) {
        if (mask[cpu / 8] >> cpu % 8 & 1) {
            insert(&allowed, cpu);
            count++;
        }
    }
    if (count) {
        place(thread, &allowed);
        publish_cpu(thread);
    }
    return count ? 0 : -EINVAL;
}

// Serves a file about the machine from the described root. Argument `index` is the path.
static Long described_file(ULong number, ULong *args, Int index) {
    static HChar described[2 * VKI_PATH_MAX];
    const HChar *path = (HChar *)args[index];
    struct vg_stat status;
    if (!path || (VG_(strncmp)(path, "/sys/", 5) && VG_(strncmp)(path, "/proc/", 6))) return NOT_SIMULATED;
    VG_(snprintf)(described, sizeof described, "%s%s", options.root, path);
    Bool is_described = !sr_isError(VG_(stat)(described, &status)) && VKI_S_ISREG(status.mode);
    if (!is_described && VG_(strncmp)(path, "/sys/devices/system/", 20)) return NOT_SIMULATED;
    args[index] = (ULong)described;
    return real_syscall(number, args);
}

static Long simulate(ULong number, ULong *args) {
    switch (number) {
    case __NR_futex: return futex(args);
    case __NR_membarrier: return membarrier(args[0]);
    case __NR_sched_yield: counts.yields++; return 0;
    case __NR_nanosleep: return sleep_for(args[0], False, 0);
    case __NR_clock_nanosleep: return sleep_for(args[2], args[1] & 1, args[0]);
    case __NR_clock_gettime: return get_time(args[0], args[1]);
    case __NR_gettimeofday: return store_time(args[0], now, REALTIME_START, MICROSECOND);
    case __NR_time: return get_seconds((Long *)args[0]);
    case __NR_getrusage: return get_usage(args[0], (void *)args[1]);
    case __NR_getrandom: return fill_randomly((UChar *)args[0], args[1]);
    case __NR_clone: return args[0] & VKI_CLONE_THREAD ? clone_thread(args) : NOT_SIMULATED;
    case __NR_exit: return exit_thread();
    case __NR_gettid: return tid_of(self);
    case __NR_set_tid_address: self->tid_to_clear = (UInt *)args[0]; return tid_of(self);
    // The kernel knows one thread. It gets all signals, and has the main thread's signal mask.
    case __NR_tgkill:
        if (args[0] == VG_(getpid)()) guest->guest_RSI = args[0];
        return NOT_SIMULATED;
    case __NR_rt_sigprocmask:
        if (self->id && args[2]) *(ULong *)args[2] = 0;
        return self->id ? 0 : NOT_SIMULATED;
    case __NR_rseq:
        self->rseq = args[2] ? NULL : (UInt *)args[0];
        publish_cpu(self);
        return 0;
    case __NR_sched_getaffinity: return affinity(thread_with(args[0]), args[1], (UChar *)args[2], False);
    case __NR_sched_setaffinity: return affinity(thread_with(args[0]), args[1], (UChar *)args[2], True);
    case __NR_getcpu:
        if (args[0]) *(UInt *)args[0] = self->cpu;
        if (args[1]) *(UInt *)args[1] = self->cpu / options.per_node;
        return 0;
    case __NR_set_robust_list:
    case __NR_mbind:
    case __NR_set_mempolicy: return 0;
    case __NR_open:
    case __NR_stat:
    case __NR_access: return described_file(number, args, 0);
    case __NR_openat:
    case __NR_newfstatat:
    case __NR_statx: return described_file(number, args, 1);
    default: return NOT_SIMULATED;
    }
}

// Runs before the `syscall` instruction at `pc`. Returns 1 to skip the real call and end the turn.
ULong on_syscall(VexGuestAMD64State *registers, Addr pc) {
    guest = registers;
    if (read_clock() > horizon) {
        // System calls take effect in the order of simulated time.
        guest->RESUME_AT = pc;
        return 1;
    }
    ULong args[] = {guest->guest_RDI, guest->guest_RSI, guest->guest_RDX,
                    guest->guest_R10, guest->guest_R8,  guest->guest_R9};
    guest->RESUME_AT = pc + 2;
    now += options.syscall;
    Long result = simulate(guest->guest_RAX, args);
    if (result != NOT_SIMULATED) guest->guest_RAX = result;
    return result != NOT_SIMULATED;
}

// Small programs whose scaling is known. `shapes NAME THREADS ROUNDS [STRIDE]` prints the nanoseconds for one
// operation. Thread i runs on CPU i * STRIDE. An operation is one increment, one critical section, one hop or one
// AllReduce.
#define _GNU_SOURCE
#include <assert.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define LOAD(x) atomic_load_explicit(&(x), memory_order_acquire)
#define STORE(x, value) atomic_store_explicit(&(x), value, memory_order_release)
#define AWAIT(condition)                                                                                               \
    while (!(condition)) __builtin_ia32_pause()
enum { MAX_THREADS = 256, WARM_UP = 3, FLOATS = 16, LEVELS = 4 };
typedef struct {
    _Alignas(64) atomic_long value;
} Word;
typedef struct Node {
    _Alignas(64) struct Node *_Atomic next;
    atomic_int waits;
} Node;
typedef struct {
    _Alignas(64) float values[FLOATS];
    Word round;
} Message;

static int threads, rounds, stride = 1, guarded_lines;
static Word own[MAX_THREADS], counter, serving, guarded[9], arrived, start_time;
static double end_time[MAX_THREADS];

static void private_counters(int rank, long round) { atomic_fetch_add(&own[rank].value, 1); }

static void atomic_counter(int rank, long round) {
    atomic_fetch_add(&counter.value, 1);
    __builtin_ia32_pause();
}

static void ping_pong(int rank, long round) {
    long turn = 2 * round + rank;
    while (!atomic_compare_exchange_strong(&counter.value, &(long){turn}, turn + 1)) {
    }
}

static void critical_section(void) {
    for (int i = 0; i < guarded_lines; i++) STORE(guarded[i].value, LOAD(guarded[i].value) + 1);
}

static void ticket_lock(int rank, long round) {
    long ticket = atomic_fetch_add(&counter.value, 1);
    AWAIT(LOAD(serving.value) == ticket);
    critical_section();
    STORE(serving.value, ticket + 1);
}

static void mcs_lock(int rank, long round) {
    static Node nodes[MAX_THREADS];
    static struct {
        _Alignas(64) Node *_Atomic node;
    } tail;
    Node *me = &nodes[rank];
    STORE(me->next, NULL);
    STORE(me->waits, 1);
    Node *before = atomic_exchange(&tail.node, me);
    if (before) {
        STORE(before->next, me);
        AWAIT(!LOAD(me->waits));
    }
    critical_section();
    if (!LOAD(me->next) && atomic_compare_exchange_strong(&tail.node, &(Node *){me}, NULL)) return;
    AWAIT(LOAD(me->next));
    STORE(LOAD(me->next)->waits, 0);
}

static void sleeping_mutex(int rank, long round) {
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&mutex);
    critical_section();
    pthread_mutex_unlock(&mutex);
}

static void post(Message *message, const float *values, long round) {
    memcpy(message->values, values, sizeof message->values);
    STORE(message->round.value, round + 1);
}

// Sums 64 bytes by L3, node, socket and machine. The first rank of a group collects its parts, and passes the result
// down.
static void tree_allreduce(int rank, long round) {
    static const int span[LEVELS + 1] = {1, 8, 32, 64, MAX_THREADS};
    static Message up[MAX_THREADS], down[MAX_THREADS];
    float sum[FLOATS];
    int level = 0;
    for (int i = 0; i < FLOATS; i++) sum[i] = round + i;
    for (; level < LEVELS && rank % span[level + 1] == 0; level++) {
        int end = rank + span[level + 1] < threads ? rank + span[level + 1] : threads;
        for (int missing = 1; missing;) {  // polls all parts in one pass, so that the misses overlap
            missing = 0;
            for (int part = rank + span[level]; part < end; part += span[level])
                missing |= LOAD(up[part].round.value) <= round;
        }
        for (int part = rank + span[level]; part < end; part += span[level])
            for (int i = 0; i < FLOATS; i++) sum[i] += up[part].values[i];
    }
    if (rank > 0) {
        Message *result = &down[rank - rank % span[level + 1]];
        post(&up[rank], sum, round);
        AWAIT(LOAD(result->round.value) > round);
        memcpy(sum, result->values, sizeof sum);
    }
    if (level > 0) post(&down[rank], sum, round);
    assert(sum[1] == (round + 1) * threads);
}

typedef struct {
    const char *name;
    void (*step)(int, long);
    int guarded_lines;
} Shape;
static const Shape *shape;
static const Shape shapes[] = {
    {"private", private_counters},
    {"atomic", atomic_counter},
    {"ping-pong", ping_pong},
    {"ticket", ticket_lock, 1},
    {"mcs", mcs_lock, 1},
    {"mcs-9-lines", mcs_lock, 9},
    {"mutex", sleeping_mutex, 1},
    {"tree-allreduce", tree_allreduce},
    {0},
};

static long nanoseconds(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000000 + time.tv_nsec;
}

// The last thread to arrive sets a start time a little later, so that all threads start together.
static void start_together(int phase) {
    long before = LOAD(start_time.value);
    if (atomic_fetch_add(&arrived.value, 1) + 1 == phase * threads) STORE(start_time.value, nanoseconds() + 20000);
    AWAIT(LOAD(start_time.value) != before);
    AWAIT(nanoseconds() >= LOAD(start_time.value));
}

static void *work(void *argument) {
    int rank = (long)argument;
    cpu_set_t cpu = {0};
    CPU_SET(rank * stride, &cpu);
    if (sched_setaffinity(0, sizeof cpu, &cpu)) {
        perror("pinning");
        exit(1);
    }
    for (long round = 0; round < WARM_UP + rounds; round++) {
        if (round == 0 || round == WARM_UP) start_together(round ? 2 : 1);
        shape->step(rank, round);
    }
    end_time[rank] = nanoseconds();
    return NULL;
}

// Checks that a scalar FMA keeps the upper lanes. Valgrind 3.19 gets this wrong without our correction.
static int scalar_fma_keeps_upper_lanes(void) {
    float __attribute__((vector_size(16))) x = {1, 2, 3, 4};
    __asm__ volatile("vfmadd231ss %0, %0, %0" : "+x"(x));
    return x[0] == 2 && x[1] == 2 && x[3] == 4;
}

int main(int count, char **arguments) {
    assert(scalar_fma_keeps_upper_lanes());
    for (shape = shapes; count > 3 && shape->name && strcmp(shape->name, arguments[1]);) shape++;
    if (count < 4 || !shape->name) {
        fputs("usage: shapes NAME THREADS ROUNDS [STRIDE]\n", stderr);
        return 2;
    }
    threads = atoi(arguments[2]);
    rounds = atoi(arguments[3]);
    guarded_lines = shape->guarded_lines;
    if (count > 4) stride = atoi(arguments[4]);
    assert(threads > 0 && threads <= MAX_THREADS);
    pthread_t team[MAX_THREADS];
    double end = 0;
    for (long rank = 0; rank < threads; rank++) pthread_create(&team[rank], NULL, work, (void *)rank);
    for (int rank = 0; rank < threads; rank++) {
        pthread_join(team[rank], NULL);
        end = end_time[rank] > end ? end_time[rank] : end;
    }
    assert(!guarded_lines || guarded[0].value == threads * (WARM_UP + rounds));
    printf("%.3f\n", (end - start_time.value) / rounds / (shape->step == tree_allreduce ? 1 : threads));
}

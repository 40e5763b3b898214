// Hogwild on plain threads, without our library. It prints time stamps for `relaxed staleness --log`.
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { MOST_WORKERS = 256, UPDATES = 5000, PARAMETERS = 1 << 16, NONZEROS = 256 };

static _Atomic float model[PARAMETERS];
static long long stamps[MOST_WORKERS][UPDATES][3];
static pthread_barrier_t start;

static long long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000000LL + time.tv_nsec;
}

static float load(int j) { return atomic_load_explicit(&model[j], memory_order_relaxed); }

// Least squares: the parameters of each random row should add up to 1.
static void *train(void *argument) {
    long worker = (long)argument;
    unsigned seed = worker + 1;
    int row[NONZEROS];
    pthread_barrier_wait(&start);
    for (int t = 0; t < UPDATES; t++) {
        stamps[worker][t][0] = now();  // before the read
        float residual = -1;
        for (int k = 0; k < NONZEROS; k++) {
            row[k] = rand_r(&seed) % PARAMETERS;
            residual += load(row[k]);
        }
        float step = 0.1f * residual / NONZEROS;
        stamps[worker][t][1] = now();  // before the write
        for (int k = 0; k < NONZEROS; k++) atomic_store_explicit(&model[row[k]], load(row[k]) - step, memory_order_relaxed);
        stamps[worker][t][2] = now();  // after the write
    }
    return NULL;
}

int main(int count, char **words) {
    long workers = count == 2 ? atol(words[1]) : 0;
    if (workers < 1 || workers > MOST_WORKERS) {
        fprintf(stderr, "expected the number of workers, from 1 to %d\n", MOST_WORKERS);
        return 2;
    }
    pthread_t threads[MOST_WORKERS];
    pthread_barrier_init(&start, NULL, workers);
    for (long w = 0; w < workers; w++)
        if (pthread_create(&threads[w], NULL, train, (void *)w)) return 1;
    for (long w = 0; w < workers; w++) pthread_join(threads[w], NULL);
    // Print only after training, so that the log does not disturb it.
    puts("worker,beforeReadNs,beforeWriteNs,afterWriteNs");
    for (long w = 0; w < workers; w++)
        for (int t = 0; t < UPDATES; t++)
            printf("%ld,%lld,%lld,%lld\n", w, stamps[w][t][0], stamps[w][t][1], stamps[w][t][2]);
}

// Logistic SGD with step 1 on W1. All threads share one model. It prints the speed of the median epoch and the test
// loss.
#include "sparse_kernels.h"
#include <math.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>

static const char usage[] = "usage: sparse_sgd split|interleaved|gather|gather-hoisted sequential|shuffled|blocks "
                            "lock-free|mutex THREADS EPOCHS\n"
                            "It reads data/w1.train.bin and data/w1.test.bin.\n";

enum { MOST_THREADS = 8, MOST_EPOCHS = 4096, BLOCK_ROWS = 64 };
typedef enum { SEQUENTIAL, SHUFFLED, BLOCKS } Order;

static struct {
    Layout layout;
    Order order;
    bool locks;
    int threads, epochs;
} options;
static Rows train;
static float *weights;
static uint32_t *row_order;
static pthread_barrier_t barrier;
// The mutex has its own cache lines, so that it does not slow down reads of the variables above.
static struct {
    _Alignas(128) pthread_mutex_t mutex;
} lock = {PTHREAD_MUTEX_INITIALIZER};
// The time at which each thread reached the start of an epoch. There are two sets, because a fast thread may already
// write the time of the next epoch.
static double arrivals[2][MOST_THREADS];
static double epoch_seconds[MOST_EPOCHS];

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec * 1e-9;
}

// The generator xorshift64.
static uint64_t next_random(void) {
    static uint64_t state = 88172645463325252ull;
    state ^= state << 13;
    state ^= state >> 7;
    return state ^= state << 17;
}

// Shuffles blocks of `size` consecutive rows.
static void shuffle(int size) {
    for (int64_t block = train.count / size - 1; block > 0; block--) {
        uint32_t *one = row_order + block * size, *other = row_order + next_random() % (block + 1) * size;
        for (int i = 0; i < size; i++) {
            uint32_t row = one[i];
            one[i] = other[i];
            other[i] = row;
        }
    }
}

// 1 / (1 + exp(margin)). A cubic polynomial approximates the power of 2, with a relative error of about 1e-4.
static inline float error_probability(float margin) {
    float exponent = margin * (float)M_LOG2E;
    exponent = exponent > 80 ? 80 : exponent < -80 ? -80 : exponent;
    float whole = floorf(exponent), fraction = exponent - whole;
    float power_of_fraction = 1.f + fraction * (0.6951786f + fraction * (0.2261635f + fraction * 0.0782f));
    union {
        int32_t bits;
        float value;
    } power_of_whole = {((int32_t)whole + 127) << 23};
    return 1.f / (1.f + power_of_fraction * power_of_whole.value);
}

// Makes one update for each position of the row order from `first` up to `last`.
SPECIALIZED void train_on(int64_t first, int64_t last, Layout layout) {
    const Rows rows = train;
    const bool is_shuffled = options.order != SEQUENTIAL, locks = options.locks;
    float *model = weights;
    for (int64_t i = first; i < last; i++) {
        int64_t row = is_shuffled ? row_order[i] : i, start = rows.starts[row], end = rows.starts[row + 1];
        float label = rows.labels[row];
        if (is_shuffled) {
            if (i + 8 < last) __builtin_prefetch(rows.starts + row_order[i + 8]);
            if (i + 3 < last) prefetch_row(&rows, row_order[i + 3], layout);
        } else if (layout == INTERLEAVED) {
            __builtin_prefetch(rows.entries + end + 64);
        }
        if (locks) pthread_mutex_lock(&lock.mutex);
        float margin = label * dot(model, &rows, start, end, layout);
        update(model, label * error_probability(margin), &rows, start, end, layout);
        if (locks) pthread_mutex_unlock(&lock.mutex);
    }
}

// An epoch starts when the last thread arrives. Reading the clock after the barrier would miss the time that the thread
// takes to wake.
static double start_of(int epoch) {
    double latest = 0;
    for (int thread = 0; thread < options.threads; thread++) latest = fmax(latest, arrivals[epoch % 2][thread]);
    return latest;
}

static void *work(void *argument) {
    int thread = (intptr_t)argument;
    int64_t first = train.count * thread / options.threads, last = train.count * (thread + 1) / options.threads;
    for (int epoch = 0; epoch < options.epochs; epoch++) {
        if (thread == 0 && options.order != SEQUENTIAL) shuffle(options.order == BLOCKS ? BLOCK_ROWS : 1);
        arrivals[epoch % 2][thread] = now();
        pthread_barrier_wait(&barrier);
        switch (options.layout) {
        case SPLIT: train_on(first, last, SPLIT); break;
        case INTERLEAVED: train_on(first, last, INTERLEAVED); break;
        case GATHER: train_on(first, last, GATHER); break;
        case GATHER_HOISTED: train_on(first, last, GATHER_HOISTED); break;
        }
        pthread_barrier_wait(&barrier);
        if (thread == 0) epoch_seconds[epoch] = now() - start_of(epoch);
    }
    return NULL;
}

static double mean_loss(const Rows *rows) {
    double sum = 0;
    for (int64_t row = 0; row < rows->count; row++) {
        double margin = 0;
        for (int64_t k = rows->starts[row]; k < rows->starts[row + 1]; k++)
            margin += weights[rows->features[k]] * rows->values[k];
        margin *= rows->labels[row];
        sum += fmax(-margin, 0) + log1p(exp(-fabs(margin)));
    }
    return sum / rows->count;
}

static int longest_first(const void *left, const void *right) {
    double a = *(const double *)left, b = *(const double *)right;
    return (a < b) - (a > b);
}

static _Noreturn void refuse(void) {
    fputs(usage, stderr);
    exit(2);
}

// Returns the position of `word` in a list that ends with NULL.
static int choice(const char *word, const char *const *words) {
    for (int i = 0; words[i]; i++)
        if (strcmp(word, words[i]) == 0) return i;
    refuse();
}

static int number(const char *word, int most) {
    int value = atoi(word);
    if (value < 1 || value > most) refuse();
    return value;
}

int main(int count, char **arguments) {
    if (count != 6) refuse();
    options.layout = choice(arguments[1], (const char *[]){"split", "interleaved", "gather", "gather-hoisted", NULL});
    options.order = choice(arguments[2], (const char *[]){"sequential", "shuffled", "blocks", NULL});
    options.locks = choice(arguments[3], (const char *[]){"lock-free", "mutex", NULL});
    options.threads = number(arguments[4], MOST_THREADS);
    options.epochs = number(arguments[5], MOST_EPOCHS);

    train = read_rows("data/w1.train.bin");
    Rows test = read_rows("data/w1.test.bin");
    weights = allocate(train.feature_count * sizeof *weights);
    memset(weights, 0, train.feature_count * sizeof *weights);
    row_order = allocate(train.count * sizeof *row_order);
    for (int64_t row = 0; row < train.count; row++) row_order[row] = row;

    pthread_t threads[MOST_THREADS];
    pthread_barrier_init(&barrier, NULL, options.threads);
    for (intptr_t thread = 0; thread < options.threads; thread++)
        if (pthread_create(&threads[thread], NULL, work, (void *)thread) != 0) abort();
    for (int thread = 0; thread < options.threads; thread++) pthread_join(threads[thread], NULL);

    qsort(epoch_seconds, options.epochs, sizeof *epoch_seconds, longest_first);
    printf("rows_per_second %.0f\ntest_loss %.5f\n", train.count / epoch_seconds[options.epochs / 2], mean_loss(&test));
}

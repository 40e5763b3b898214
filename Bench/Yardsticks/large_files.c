// Writes generated data with skewed ids to standard output.
//   large_files clicks|dense|ratings ROWS            a table
//   large_files sparse ROWS FEATURES NONZEROS        LIBSVM rows whose values are all 1
#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static uint64_t mix(uint64_t z) {
    z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9u;
    z = (z ^ (z >> 27)) * 0x94D049BB133111EBu;
    return z ^ (z >> 31);
}
static uint64_t state = 1;
static double unit(uint64_t bits) { return (bits >> 11) * 0x1p-53; }
static double uniform(void) { return unit(mix(state += 0x9E3779B97F4A7C15u)); }
// An id below `count`, with a probability of about 1 / id.
static long zipf(double count) { return (long)pow(count, uniform()); }
// A fixed number in -1...1 for each id of each column.
static double effect(int column, long id) { return 2 * unit(mix(id * 64 + column + 1)) - 1; }

static void clicks(long rows) {
    const double counts[10] = {1e6, 2e5, 5e4, 1e4, 3e3, 500, 100, 25, 8, 4};
    puts("click,user,item,site,app,city,model,campaign,hour,slot,device,price,age");
    for (long row = 0; row < rows; row++) {
        long ids[10];
        double price = uniform(), score = price - 2;
        for (int j = 0; j < 10; j++) score += 0.6 * effect(j, ids[j] = zipf(counts[j]));
        printf("%d", uniform() < 1 / (1 + exp(-score)));
        for (int j = 0; j < 10; j++) printf(",%c%07x", 'g' + j, (unsigned)(mix(ids[j]) >> 36));
        printf(",%d,%d\n", (int)(1000 * price), 18 + (int)(60 * uniform()));
    }
}

static void dense(long rows) {
    printf("label");
    for (int j = 0; j < 20; j++) printf(",x%d", j);
    puts(",group");
    for (long row = 0; row < rows; row++) {
        int x[20];
        long group = zipf(8);
        double score = effect(20, group);
        for (int j = 0; j < 20; j++) score += effect(j, 0) * ((x[j] = 10000 * uniform()) / 5000.0 - 1);
        printf("%d", uniform() < 1 / (1 + exp(-score)));
        for (int j = 0; j < 20; j++) printf(",%d.%02d", x[j] / 100, x[j] % 100);
        printf(",g%ld\n", group);
    }
}

static void ratings(long rows) {
    puts("user,item,rating");
    for (long row = 0; row < rows; row++) {
        long user = zipf(2e5), item = zipf(5e4);
        double score = 3 + 0.6 * effect(0, user) + 0.6 * effect(1, item) + 2 * uniform() - 1;
        for (int k = 0; k < 3; k++) score += effect(2 + k, user) * effect(8 + k, item);
        printf("%ld,%ld,%d\n", (long)(mix(user) >> 36), (long)(mix(item) >> 40), (int)fmin(5, fmax(1, round(score))));
    }
}

// Each nonzero belongs to a field with its own range of features. The ids are scattered over that range, as by hashing.
static void sparse(long rows, long features, int fields) {
    long range = features / fields, *row = malloc(fields * sizeof *row);
    while (rows-- > 0) {
        double score = 0;
        for (int j = 0; j < fields; j++) {
            row[j] = j * range + mix(zipf(range) * fields + j) % range;
            score += 5 * effect(0, row[j]) / sqrt(fields);
        }
        printf("%d", uniform() < 1 / (1 + exp(-score)) ? 1 : -1);
        for (int j = 0; j < fields; j++) printf(" %ld:1", row[j] + 1);
        putchar('\n');
    }
    free(row);
}

int main(int count, char **words) {
    if (count == 3 && !strcmp(words[1], "clicks")) clicks(atol(words[2]));
    else if (count == 3 && !strcmp(words[1], "dense")) dense(atol(words[2]));
    else if (count == 3 && !strcmp(words[1], "ratings")) ratings(atol(words[2]));
    else if (count == 5 && !strcmp(words[1], "sparse")) sparse(atol(words[2]), atol(words[3]), atoi(words[4]));
    else return fputs("usage: large_files clicks|dense|ratings ROWS, or sparse ROWS FEATURES NONZEROS\n", stderr), 2;
    return 0;
}

// Two workers train on sparse rows with an exchange that passes over all parameters in each step.
//   dense_steps FILE gossip|bf16 BATCH STEP STEPS
//   gossip  is dsgd: each worker steps its own model, and then averages one half of both models in place.
//   bf16    is csgd with that codec: each worker averages one half of the rounded gradients, and rounds the mean again.
// It prints million rows per second, and the training loss.
#include "common.h"

static Rows rows;
static long steps, half;
static int batch, gossips;
static float stepSize, *models[2];
static uint16_t *sent[2], *mean;
static double start, end;

static inline uint16_t narrow(float value) {
  uint32_t bits;
  memcpy(&bits, &value, 4);
  return (bits + 0x7fff + (bits >> 16 & 1)) >> 16;
}

static inline float widen(uint16_t code) {
  uint32_t bits = (uint32_t)code << 16;
  float value;
  memcpy(&value, &bits, 4);
  return value;
}

// Adds the step of a worker's minibatch at the model `x` to `target`, which may be `x`.
static void addStep(int rank, long step, const float *x, float *target) {
  long share = rows.count / 2;
  float factors[batch];
  for (int b = 0; b < batch; b++) {
    long i = rank * share + (step * batch + b) % share;
    factors[b] = stepSize / batch * pull(&rows, i, score(&rows, i, x));
  }
  for (int b = 0; b < batch; b++) {
    long i = rank * share + (step * batch + b) % share;
    for (long e = rows.first[i]; e < rows.first[i + 1]; e++) target[rows.index[e]] += factors[b] * rows.value[e];
  }
}

static void average(float *restrict a, float *restrict b) {
  for (long j = 0; j < half; j++) a[j] = b[j] = 0.5f * (a[j] + b[j]);
}

static void exchangeRounded(int rank, float *restrict change, float *restrict x, long *round) {
  for (long j = 0; j < 2 * half; j++) {
    sent[rank][j] = narrow(change[j]);
    change[j] = 0;
  }
  barrier(rank, 2, round);
  for (long j = rank * half; j < (rank + 1) * half; j++) mean[j] = narrow(0.5f * (widen(sent[0][j]) + widen(sent[1][j])));
  barrier(rank, 2, round);
  for (long j = 0; j < 2 * half; j++) x[j] += widen(mean[j]);
}

static void *work(void *number) {
  int rank = (long)number;
  long round = 0;
  pin(rank);
  float *x = models[rank] = zeros(8 * half), *change = gossips ? x : zeros(8 * half);
  sent[rank] = zeros(4 * half);
  barrier(rank, 2, &round);
  if (!rank) start = now();
  for (long step = 0; step < steps; step++) {
    addStep(rank, step, x, change);
    if (gossips) {
      barrier(rank, 2, &round);
      average(models[0] + rank * half, models[1] + rank * half);
      barrier(rank, 2, &round);
    } else {
      exchangeRounded(rank, change, x, &round);
    }
  }
  if (!rank) end = now();
  return 0;
}

int main(int count, char **words) {
  if (count != 6) return 2;
  rows = readRows(words[1]);
  gossips = !strcmp(words[2], "gossip");
  batch = atoi(words[3]);
  stepSize = atof(words[4]);
  steps = atol(words[5]);
  half = (rows.features + 31) / 32 * 16;
  mean = zeros(4 * half);
  runThreads(2, work);
  printf("%.5f M rows/s, training loss %.4f\n", 2 * batch * steps / (end - start) / 1e6, meanLoss(&rows, models[0]));
}

// A preloaded library that scripts a thread's processor time: each reading adds THREAD_TIME_STEP seconds.
// With 0, other programs seem to take the whole core. With a large step, they seem to take nothing.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <time.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    static __thread __typeof__(&clock_gettime) real;
    static __thread time_t seconds;
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    if (clock != CLOCK_THREAD_CPUTIME_ID) return real(clock, time);
    seconds += atol(getenv("THREAD_TIME_STEP"));
    *time = (struct timespec){.tv_sec = seconds};
    return 0;
}

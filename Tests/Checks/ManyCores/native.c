// For `simulate --native`: a preloaded library that shows the described machine. It records pinning, but does not pin.
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
#define DESCRIBED(path) described(path, (char[PATH_MAX]){0})
static __thread cpu_set_t allowed;  // empty until the thread sets it
static int cores(void) { return atoi(getenv("MANY_CORES_COUNT")); }

static const char *described(const char *path, char *buffer) {
    struct stat status;
    if (strncmp(path, "/sys/", 5) && strncmp(path, "/proc/", 6)) return path;
    if (!strcmp(path, "/proc/self/stat")) return path;  // times are real here
    snprintf(buffer, PATH_MAX, "%s%s", getenv("MANY_CORES_ROOT"), path);
    return !strncmp(path, "/sys/devices/system/", 20) || (!stat(buffer, &status) && S_ISREG(status.st_mode)) ? buffer : path;
}

int open(const char *path, int flags, ...) {
    va_list list;
    va_start(list, flags);
    return openat(AT_FDCWD, DESCRIBED(path), flags, va_arg(list, int));
}
FILE *fopen(const char *path, const char *mode) { return REAL(fopen)(DESCRIBED(path), mode); }
DIR *opendir(const char *path) { return REAL(opendir)(DESCRIBED(path)); }
long sysconf(int name) { return name == _SC_NPROCESSORS_ONLN || name == _SC_NPROCESSORS_CONF ? cores() : REAL(sysconf)(name); }

int sched_setaffinity(pid_t thread, size_t bytes, const cpu_set_t *mask) {
    CPU_ZERO(&allowed);
    for (int cpu = 0; cpu < cores(); cpu++) if (CPU_ISSET_S(cpu, bytes, mask)) CPU_SET(cpu, &allowed);
    return 0;
}

int sched_getaffinity(pid_t thread, size_t bytes, cpu_set_t *mask) {
    memset(mask, 0, bytes);
    for (int cpu = 0; cpu < cores(); cpu++) if (!CPU_COUNT(&allowed) || CPU_ISSET(cpu, &allowed)) CPU_SET_S(cpu, bytes, mask);
    return 0;
}

long syscall(long number, ...) {
    static long (*real)(long, ...);
    long a[6];
    va_list list;
    va_start(list, number);
    for (int i = 0; i < 6; i++) a[i] = va_arg(list, long);
    if (number == SYS_sched_getaffinity) return sched_getaffinity(a[0], a[1], (cpu_set_t *)a[2]), a[1];
    if (number == SYS_sched_setaffinity) return sched_setaffinity(a[0], a[1], (cpu_set_t *)a[2]);
    if (number == SYS_set_mempolicy || number == SYS_mbind) return 0;
    if (!real) real = REAL(syscall);
    return real(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

// Finds the path of this library or program. The bundled data are stored next to it.

#define _GNU_SOURCE
#include "CBundledData.h"

#include <dlfcn.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

static char *path;

// Resolves the path at load time, because it can be relative and a host program may change its working folder later.
__attribute__((constructor)) static void find_path(void) {
    Dl_info info;
    if (dladdr(&path, &info) == 0 || info.dli_fname == NULL) return;
    // A program that was found through PATH has only its name here.
    if (strchr(info.dli_fname, '/') != NULL) path = realpath(info.dli_fname, NULL);
}

const char *relaxed_code_path(void) { return path; }

// Finds the arguments and the build id of the running program, without /proc.
#define _GNU_SOURCE
#include <link.h>
#include <string.h>

#include "CPlatformShims.h"

static char **arguments;

// glibc passes the arguments of main to constructors, too.
__attribute__((constructor)) static void keep_arguments(int count, char **values) {
    (void)count;
    arguments = values;
}

char **relaxed_arguments(void) { return arguments; }

// The FNV-1a hash of `bytes`, continued from `sum`.
static uint64_t checksum(uint64_t sum, const unsigned char *bytes, size_t count) {
    for (size_t i = 0; i < count; i++) sum = (sum ^ bytes[i]) * 0x100000001b3;
    return sum;
}

// Returns the note with the build id among `count` bytes of notes, or NULL.
static const ElfW(Nhdr) *build_note(const unsigned char *notes, size_t count) {
    for (size_t place = 0; place + sizeof(ElfW(Nhdr)) <= count;) {
        const ElfW(Nhdr) *note = (const ElfW(Nhdr) *)(notes + place);
        if (note->n_type == NT_GNU_BUILD_ID && note->n_namesz == 4 && memcmp(note + 1, "GNU", 4) == 0) return note;
        place += sizeof *note + (note->n_namesz + 3) / 4 * 4 + (note->n_descsz + 3) / 4 * 4;
    }
    return NULL;
}

// A callback of dl_iterate_phdr. It stops at the ELF object that contains this code: the program, or our library inside
// another program.
static int identify(struct dl_phdr_info *program, size_t size, void *result) {
    (void)size;
    uint64_t *sum = result;
    const ElfW(Phdr) *end = program->dlpi_phdr + program->dlpi_phnum;
    int is_own = 0;
    for (const ElfW(Phdr) *part = program->dlpi_phdr; part < end; part++) {
        is_own |= part->p_type == PT_LOAD && (uintptr_t)&arguments - program->dlpi_addr - part->p_vaddr < part->p_memsz;
    }
    if (!is_own) return 0;
    for (const ElfW(Phdr) *part = program->dlpi_phdr; part < end; part++) {
        if (part->p_type != PT_NOTE) continue;
        const ElfW(Nhdr) *note = build_note((const void *)(program->dlpi_addr + part->p_vaddr), part->p_filesz);
        if (note == NULL) continue;
        *sum = checksum(*sum, (const unsigned char *)(note + 1) + note->n_namesz, note->n_descsz);
        return 1;
    }
    for (const ElfW(Phdr) *part = program->dlpi_phdr; part < end; part++) {
        if (part->p_type != PT_LOAD || !(part->p_flags & PF_X)) continue;
        *sum = checksum(*sum, (const void *)(program->dlpi_addr + part->p_vaddr), part->p_filesz);
    }
    return 1;
}

uint64_t relaxed_build_id(void) {
    uint64_t sum = 0xcbf29ce484222325;
    dl_iterate_phdr(identify, &sum);
    return sum;
}

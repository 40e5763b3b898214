// confine PROGRAM ARGUMENT...
// Runs a program without the system calls that Docker's default seccomp profile denies. The filter applies only to that
// program and its children. Link with -lseccomp.
#define _GNU_SOURCE
#include <errno.h>
#include <sched.h>
#include <seccomp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/personality.h>
#include <sys/socket.h>
#include <unistd.h>

static char denied[] =
    // Memory nodes.
    "get_mempolicy mbind migrate_pages move_pages set_mempolicy set_mempolicy_home_node "
    // Namespaces and mounts.
    "fsconfig fsmount fsopen fspick mount mount_setattr move_mount open_tree pivot_root setns umount2 unshare "
    // Other processes, and interfaces with a wide reach.
    "bpf fanotify_init io_uring_enter io_uring_register io_uring_setup kcmp open_by_handle_at perf_event_open "
    "pidfd_getfd process_madvise userfaultfd add_key keyctl request_key "
    // The administration of the machine.
    "acct clock_settime delete_module finit_module init_module ioperm iopl kexec_file_load kexec_load quotactl "
    "quotactl_fd reboot setdomainname sethostname settimeofday swapoff swapon syslog vhangup "
    // Obsolete calls.
    "_sysctl lookup_dcookie sysfs uselib ustat";

static const unsigned namespaces =
    CLONE_NEWCGROUP | CLONE_NEWIPC | CLONE_NEWNET | CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWUSER | CLONE_NEWUTS;

static void check(int result, const char *subject) {
    if (result == 0) return;
    fprintf(stderr, "confine: %s: %s\n", subject, strerror(-result));
    exit(2);
}

// Denies a call if the bits `mask` of its first argument equal `value`.
static void deny_if(scmp_filter_ctx filter, const char *name, unsigned mask, unsigned value) {
    struct scmp_arg_cmp condition = SCMP_A0(SCMP_CMP_MASKED_EQ, mask, value);
    check(seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), seccomp_syscall_resolve_name(name), 1, condition), name);
}

int main(int count, char **words) {
    if (count < 2) check(-EINVAL, "no program");
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
    for (char *name = strtok(denied, " "); name; name = strtok(NULL, " "))
        check(seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), seccomp_syscall_resolve_name(name), 0), name);
    // With this error, the C library falls back to clone, whose flags a filter can see.
    check(seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), SCMP_SYS(clone3), 0), "clone3");
    deny_if(filter, "socket", ~0u, AF_VSOCK);
    // A program asks for its personality by setting all bits, which is allowed.
    const unsigned highest = 1u << 31;
    for (unsigned bit = 1; bit != highest; bit <<= 1) {
        if (bit & namespaces) deny_if(filter, "clone", bit, bit);
        if (bit != PER_LINUX32 && bit != UNAME26) deny_if(filter, "personality", highest | bit, bit);
    }
    check(seccomp_load(filter), "the filter");
    execvp(words[1], words + 1);
    check(-errno, words[1]);
}

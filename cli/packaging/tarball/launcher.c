/* The tarball's bin/shoal. It is linked statically, and executes the program with the system's glibc or its own. */
#include <errno.h>
#include <fcntl.h>
#include <gnu/libc-version.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/proc/tarball.h"

#if defined(__x86_64__)
#define SYSTEM_LOADER "/lib64/ld-linux-x86-64.so.2"
#elif defined(__aarch64__)
#define SYSTEM_LOADER "/lib/ld-linux-aarch64.so.1"
#else
#define SYSTEM_LOADER ""
#endif

#define VERSION_LABEL "release version "

/* Finds the output of 'ld.so --version' in the file, which is faster than running it. Loaders before glibc 2.33 have no
 * such text, and neither have the substitutes of Alpine and NixOS. The exec releases the descriptor and the mapping. */
static bool system_glibc_suffices(void) {
    const int fd = open(SYSTEM_LOADER, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const size_t size = (size_t)lseek(fd, 0, SEEK_END);
    const char *bytes = mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (bytes == MAP_FAILED) {
        return false;
    }
    const char *label = memmem(bytes, size, VERSION_LABEL, strlen(VERSION_LABEL));
    if (!label || !memchr(label, '\0', size - (size_t)(label - bytes))) {
        return false;
    }
    return strverscmp(label + strlen(VERSION_LABEL), gnu_get_libc_version()) >= 0;
}

int main(int argc, char **argv) {
    char self[PATH_MAX], program[PATH_MAX + sizeof(TARBALL_PROGRAM)];
    char *path = (char *)getauxval(AT_EXECFN); // NOLINT(performance-no-int-to-ptr)
    if (argc < 1 || !realpath(path, self)) {
        fprintf(stderr, "shoal: cannot find this program at %s: %s\n", path, strerror(errno));
        return EXIT_FAILURE;
    }
    const char *prefix = dirname(dirname(self));
    (void)snprintf(program, sizeof(program), "%s" TARBALL_PROGRAM, prefix);
    argv[0] = path; /* for process_program() */

    /* The system's loader needs /proc to find the libraries beside the program. */
    if (access("/proc/self/exe", F_OK) == 0 && system_glibc_suffices()) {
        execv(program, argv);
    } else if (strpbrk(prefix, ":;")) {
        fprintf(stderr, "shoal: cannot load libraries from %s; move it to a path without ':' and ';'\n", prefix);
        return EXIT_FAILURE;
    } else {
        tarball_exec(prefix, program, argv);
    }
    fprintf(stderr, "shoal: cannot run %s: %s; keep the tarball's bin and lib side by side\n", program,
            strerror(errno));
    return EXIT_FAILURE;
}

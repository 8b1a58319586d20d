/* Windows has no such limits. A socket takes none of the C runtime's descriptors. */
#ifndef SHOAL_SYSTEM_WINDOWS_SYS_RESOURCE_H
#define SHOAL_SYSTEM_WINDOWS_SYS_RESOURCE_H

#include <errno.h>
#include <stdint.h>

#define RLIMIT_FSIZE 1
#define RLIMIT_NOFILE 2
#define RLIM_INFINITY UINT64_MAX

typedef uint64_t rlim_t;

struct rlimit {
    rlim_t rlim_cur, rlim_max;
};

static inline int getrlimit(int resource, struct rlimit *out) {
    out->rlim_cur = out->rlim_max = resource == RLIMIT_NOFILE ? 65536 : RLIM_INFINITY;
    return 0;
}

static inline int setrlimit(int resource, const struct rlimit *limit) {
    (void)resource, (void)limit;
    errno = ENOTSUP;
    return -1;
}

#endif

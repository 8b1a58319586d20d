#include "node/system/process.h"

#include <errno.h>
#include <signal.h>
#include <stddef.h>
#include <sys/mman.h>
#include <sys/resource.h>
#ifdef __linux__
#include <sys/prctl.h>
#endif

#include "crypto/check.h"

/* Maps and unmaps an inaccessible range, which uses no memory. */
bool sys_can_map(uint64_t bytes) {
    if (bytes > PTRDIFF_MAX) {
        return false;
    }
    void *at = mmap(NULL, (size_t)bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (at == MAP_FAILED) {
        return false;
    }
    CHECK(munmap(at, (size_t)bytes) == 0);
    return true;
}

int sys_try_shared_map(int fd) {
    void *map = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED) {
        return errno;
    }
    (void)munmap(map, 1);
    return 0;
}

uint64_t sys_map_bytes_max(void) {
    return UINT64_MAX;
}

bool sys_process_has_ended(uint32_t pid) {
    return pid <= INT32_MAX && kill((pid_t)pid, 0) != 0 && errno == ESRCH;
}

int sys_stop_signal(void) {
    return SIGTERM;
}

void sys_forbid_core_dumps(void) {
#ifdef __linux__
    (void)prctl(PR_SET_DUMPABLE, 0);
#else
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0});
#endif
}

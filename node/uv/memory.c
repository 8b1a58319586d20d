/* Tunes glibc's allocator for chunk buffers, and trims the heap after a burst. */
#include "node/uv/memory_internal.h"

#include <stdbool.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/libc.h"

#define TRIM_EVERY_MS 10000
#define IDLE_BYTES (4 * 1024 * 1024) /* less is not worth trimming */
#define PAGE_BYTES 4096
#define HEAP_KEPT_MIB 64

struct uv_memory {
    uv_timer_t timer;
    uint64_t faults, free; /* page faults and free heap bytes at the last trim */
};

/* Minor page faults count the pages that the process has newly touched. */
static uint64_t faults(void) {
    uv_rusage_t usage;
    if (uv_getrusage(&usage) != 0) {
        return 0;
    }
    return usage.ru_minflt;
}

static void trim_if_worthwhile(uv_timer_t *timer) {
    struct uv_memory *m = timer->data;
    uint64_t free = sys_heap_free_bytes();
    bool touched = free >= IDLE_BYTES && faults() - m->faults >= IDLE_BYTES / PAGE_BYTES;
    if (touched || free >= m->free + IDLE_BYTES) {
        sys_heap_trim();
        m->faults = faults();
        m->free = free;
    }
}

/* The stores are opened before this: in reused memory, calloc would touch all of LMDB's 2 MiB page lists. */
static void loop_started(uv_timer_t *timer) {
    sys_heap_reuse_buffers(HEAP_KEPT_MIB);
    CHECK(uv_timer_start(timer, trim_if_worthwhile, TRIM_EVERY_MS, TRIM_EVERY_MS) == 0);
}

int memory_watch(uv_loop_t *loop, struct uv_memory **ret_memory) {
    struct uv_memory *m = calloc(1, sizeof(*m));
    if (!m) {
        return ERR_NOMEM;
    }
    CHECK(uv_timer_init(loop, &m->timer) == 0);
    m->timer.data = m;
    sys_heap_limit_arenas(1); /* a trim does not release the top of other arenas, often most of them */
    CHECK(uv_timer_start(&m->timer, loop_started, 0, 0) == 0);
    *ret_memory = m;
    return 0;
}

void memory_shut(struct uv_memory *m) {
    uv_close((uv_handle_t *)&m->timer, NULL);
}

void memory_free(struct uv_memory *m) {
    free(m);
}

/* Finds the values among appended pages by their headers. A stale or corrupt header only misdirects the advice. */
#include "node/store/tables/evict_internal.h"

#include <fcntl.h>

#include "crypto/check.h"
#include "node/store/file_read_internal.h"
#include "node/store/tables/map_read_internal.h"
#include "node/store/repair/pages_internal.h"
#include "node/system/pages.h"

#define CACHED_TAIL ((uint64_t)32 << 20) /* two commits, whose chunks other replicas may still fetch */
#define EVICTED_MIN ((uint64_t)8 << 20)

/* The header of the page at `at`. It is empty if the page has none, or would have to be read from the disk. */
static struct page_head cached_head(const struct lmdb_store *s, int fd, uint64_t at) {
    struct page_head head;
    if (!s->map || !sys_page_is_cached(s->map + at)) {
        return (struct page_head){0};
    }
    if (!file_read(fd, (uint8_t *)&head, sizeof(head), at) || head.number != at / s->page_size) {
        return (struct page_head){0};
    }
    return head;
}

static void evict_up_to(struct lmdb_store *s, int fd, uint64_t end) {
    if (end > s->evicted_bytes) {
        (void)posix_fadvise(fd, (off_t)s->evicted_bytes, (off_t)(end - s->evicted_bytes), POSIX_FADV_DONTNEED);
        s->evicted_bytes = end;
    }
}

/* Each new chunk changes a random leaf, so an evicted one would soon cost the writer a seek. */
void evict_appended(struct lmdb_store *s) {
    const uint64_t file_bytes = lmdb_file_bytes(s);
    uint64_t at = s->evicted_bytes;
    mdb_filehandle_t fd;
    if (file_bytes < at + EVICTED_MIN + CACHED_TAIL || mdb_env_get_fd(s->env, &fd) != 0) {
        return;
    }

    CHECK(s->bulk && s->page_size > 0);
    while (at < file_bytes - CACHED_TAIL) {
        const struct page_head head = cached_head(s, fd, at);
        const uint64_t run_bytes = (uint64_t)head.u.pages * s->page_size;
        if (head.kind == KIND_LEAF || head.kind == KIND_BRANCH) {
            sys_pages_isolate(s->map + at, s->page_size);
            evict_up_to(s, fd, at);
            s->evicted_bytes += s->page_size;
        }
        const bool is_value = head.kind == KIND_OVERFLOW && run_bytes > 0 && run_bytes <= CACHED_TAIL;
        at += is_value ? run_bytes : s->page_size;
    }
    evict_up_to(s, fd, at);
}

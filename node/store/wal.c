#include "node/store/wal_internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <isa-l/crc64.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/file_read_internal.h"
#include "node/store/format.h"
#include "node/store/in_place_internal.h"
#include "node/store/open_retry_internal.h"

#define PATH_SIZE 4096
#define BLOCK 4096u /* records never share a block, so a torn write corrupts only its own record */
#define MAGIC JOURNAL_FORMAT_PREFIX STORE_FORMAT_TEXT(JOURNAL_FORMAT) "\0\0\0\0"
#define MAGIC_SIZE 16
#define FILE_HEAD 48
#define ACKED_SIZE 16
#define ACKED_APART 512 /* each slot has its own sector */
#define RECORD_HEAD 40
#define CHECKED_HEAD 32               /* bytes of a record header before its checksum */
#define RECORD_MAX (1u << 30)         /* far above any real transaction */
#define BUFFER_KEPT ((size_t)4 << 20) /* a buffer that grew beyond this is freed */
#define SEGMENT_MAX (64u << 20)
#define SLOTS_MAX 65536u
#define READ_STEP ((size_t)1 << 20)
#define KEPT_MAX ((size_t)64 << 20) /* memory for caching files that were read at opening */
#define SPARES_MAX 2                /* files of released segments that are kept for reuse */

/* A file read into memory. It is not mapped, because a read error would then end the process. */
struct file {
    uint8_t *bytes; /* NULL if empty */
    size_t size, capacity;
};

struct log_segment {
    uint64_t number;
    uint64_t first; /* number of its first record */
    uint64_t last;  /* number of its last record; first - 1 if it has none */
    uint64_t salt;
    uint32_t slot;    /* the N of its file "wal-N" */
    uint32_t tail;    /* offset of its last record, or 0 if it has none */
    uint32_t end;     /* offset at which the next record starts */
    uint64_t needed;  /* live bytes */
    struct file kept; /* cached content, up to its end at opening */
};

struct loan {
    struct loan *next;
    uint8_t bytes[];
};

struct wal {
    char path[PATH_SIZE];
    uint32_t segment_bytes;
    uint64_t marked_oldest, marked_segment;
    uint64_t last;               /* number of the last record, even if it is lost */
    struct store_report *report; /* set only during wal_open() */
    uint64_t settled;
    int acked_fd;                 /* -1 if the file could not be opened, which is tolerated */
    int error;                    /* sticky */
    int fd;                       /* the current segment's file, or -1 */
    bool direct;                  /* fd bypasses the page cache */
    struct log_segment *segments; /* in ascending order; the first `gone` are released, the last is current */
    size_t count, capacity, gone;
    uint8_t *buffer; /* the pending record, with its header; block-aligned */
    size_t size, buffer_size;
    int buffer_error;
    struct file loaded;
    size_t kept_bytes;  /* memory used by all cached files */
    bool was_lent;      /* wal_bytes() has read from a file since the cache was last dropped */
    struct loan *loans; /* buffers that wal_bytes() returned */
    struct space_wait space_wait;
};

static uint32_t blocks_up(uint64_t bytes) {
    CHECK(bytes <= UINT32_MAX - BLOCK);
    return (uint32_t)((bytes + BLOCK - 1) / BLOCK * BLOCK);
}

static int io_error(void) {
    switch (errno) {
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return ERR_NO_SPACE;
    case EMFILE:
    case ENFILE:
        return ERR_NO_FILES;
    case ENOMEM:
        return ERR_NOMEM;
    default:
        return ERR_IO;
    }
}

static int fail(struct wal *w, int error) {
    CHECK(error != 0);
    w->error = w->error ? w->error : error;
    return w->error;
}

static struct log_segment *newest(const struct wal *w) {
    CHECK(w->count > 0);
    return &w->segments[w->count - 1];
}

/* Finds a segment by binary search, because lost files leave gaps in the numbers. */
static struct log_segment *find(const struct wal *w, uint64_t number) {
    size_t low = 0, high = w->count;
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (w->segments[middle].number <= number) {
            low = middle;
        } else {
            high = middle;
        }
    }
    CHECK(w->count > 0 && w->segments[low].number == number);
    return &w->segments[low];
}

static int path_of(const struct wal *w, uint32_t slot, char out[PATH_SIZE]) {
    int length = snprintf(out, PATH_SIZE, "%s/wal-%u", w->path, slot);
    return length < 0 || length >= PATH_SIZE ? ERR_INVALID : 0;
}

static uint64_t checksum(const uint8_t *head, size_t head_size, const uint8_t *body, size_t size) {
    uint64_t sum = crc64_ecma_refl(0, head, head_size);
    return size > 0 ? crc64_ecma_refl(sum, body, size) : sum;
}

/* ---- corruption ---- */

/* Reports lost records, unless the range is empty or settled. `slot` and `offset` locate the fault. */
static void lost(const struct wal *w, uint64_t first, uint64_t last, uint32_t slot, uint32_t offset, const char *text) {
    char path[PATH_SIZE];
    CHECK(first > 0);
    if (last < first || last <= w->settled) {
        return;
    }
    if (path_of(w, slot, path) == 0) {
        store_report_set(w->report, path, offset, text);
    }
    store_report_records(w->report, first, last);
}

/* ---- reading ---- */

static int reserve_loaded(struct wal *w, size_t size) {
    if (size <= w->loaded.capacity) {
        return 0;
    }
    free(w->loaded.bytes);
    w->loaded.bytes = file_memory(size);
    w->loaded.capacity = w->loaded.bytes ? size : 0;
    return w->loaded.bytes ? 0 : ERR_NOMEM;
}

/* Fills unreadable blocks with zeros, so that they hold no record. */
static void read_blocks(int fd, uint8_t *out, size_t size) {
    for (size_t at = 0; at < size; at += READ_STEP) {
        size_t step = size - at < READ_STEP ? size - at : READ_STEP;
        if (file_read(fd, out + at, step, at)) {
            continue;
        }
        for (size_t block = at; block < at + step; block += BLOCK) {
            size_t part = at + step - block < BLOCK ? at + step - block : BLOCK;
            if (!file_read(fd, out + block, part, block)) {
                memset(out + block, 0, part);
            }
        }
    }
}

/* Reads the whole file, or its first block, into w->loaded. ERR_CORRUPT: not a regular file, or of invalid size. */
static int load(struct wal *w, uint32_t slot, bool whole) {
    char path[PATH_SIZE];
    struct stat st;
    int rc = path_of(w, slot, path);
    int fd = rc ? -1 : open_retrying(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return rc ? rc : io_error();
    }
    if (fstat(fd, &st) != 0) {
        rc = io_error();
    } else if (!S_ISREG(st.st_mode) || st.st_size < BLOCK || st.st_size > UINT32_MAX - BLOCK) {
        rc = ERR_CORRUPT;
    } else {
        w->loaded.size = whole ? (size_t)st.st_size : BLOCK;
        rc = reserve_loaded(w, w->loaded.size);
    }
    if (rc == 0) {
        read_blocks(fd, w->loaded.bytes, w->loaded.size);
    } else {
        w->loaded.size = 0;
    }
    (void)close(fd);
    return rc;
}

/* Caches the loaded file, which must be this segment's, if memory allows. The bytes before s->end never change. */
static void keep_loaded(struct wal *w, struct log_segment *s) {
    if (w->loaded.capacity <= KEPT_MAX - w->kept_bytes) {
        s->kept = w->loaded;
        s->kept.size = s->end < s->kept.size ? s->end : s->kept.size;
        w->kept_bytes += s->kept.capacity;
        w->loaded = (struct file){0};
    }
}

/* Moves the cached file to w->loaded. Returns false if there is none, or if records were appended since. */
static bool take_kept(struct wal *w, struct log_segment *s) {
    if (!s->kept.bytes || s->kept.size < s->end) {
        return false;
    }
    free(w->loaded.bytes);
    w->loaded = s->kept;
    w->kept_bytes -= s->kept.capacity;
    s->kept = (struct file){0};
    return true;
}

static void forget_kept(struct wal *w, struct log_segment *s) {
    w->kept_bytes -= s->kept.capacity;
    free(s->kept.bytes);
    s->kept = (struct file){0};
}

static void forget_files(struct wal *w) {
    for (size_t i = 0; i < w->count; i++) {
        forget_kept(w, &w->segments[i]);
    }
    w->was_lent = false;
}

/* Parses either copy of the loaded file's header. ERR_CORRUPT: neither is valid, as after a torn header write. */
static int read_head(const struct wal *w, struct log_segment *s) {
    const uint8_t *p = w->loaded.bytes;
    CHECK(w->loaded.size >= BLOCK);
    for (int i = 0; memcmp(p, MAGIC, MAGIC_SIZE) != 0 || get_u64(p + 40) != checksum(p, 40, NULL, 0); i++) {
        if (i == 1) {
            return ERR_CORRUPT;
        }
        p += JOURNAL_HEADER_COPY;
    }
    s->number = get_u64(p + 16);
    s->first = get_u64(p + 24);
    s->salt = get_u64(p + 32);
    s->last = s->first - 1;
    s->tail = 0;
    s->end = BLOCK;
    return s->number == 0 || s->first == 0 ? ERR_CORRUPT : 0;
}

/* Whether a valid record of this segment, with a number above s->last, starts at `offset`. */
static bool record_at(const struct wal *w, const struct log_segment *s, uint32_t offset, struct wal_record *out) {
    const uint8_t *p = w->loaded.bytes + offset;
    if (w->loaded.size < RECORD_HEAD || offset > w->loaded.size - RECORD_HEAD || get_u64(p) != s->salt ||
        get_u64(p + 8) != s->number) {
        return false;
    }
    *out = (struct wal_record){.number = get_u64(p + 16),
                               .segment = s->number,
                               .offset = offset + RECORD_HEAD,
                               .body = p + RECORD_HEAD,
                               .size = get_u32(p + 24)};
    return out->number > s->last && out->size <= RECORD_MAX && out->size <= w->loaded.size - out->offset &&
           get_u64(p + CHECKED_HEAD) == checksum(p, CHECKED_HEAD, out->body, out->size);
}

/* Finds the next valid record from s->end on, skipping corrupt blocks, and advances `s` past it. */
static bool next_record(const struct wal *w, struct log_segment *s, struct wal_record *out) {
    for (uint32_t offset = s->end; offset < w->loaded.size; offset += BLOCK) {
        if (record_at(w, s, offset, out)) {
            s->last = out->number;
            s->tail = offset;
            s->end = blocks_up((uint64_t)out->offset + out->size);
            return true;
        }
    }
    return false;
}

/* Finds the end of the segment, whose file must be loaded, and reports gaps in its record numbers. */
static void segment_check(const struct wal *w, struct log_segment *s) {
    struct wal_record r;
    uint64_t before = s->last;
    uint32_t end = s->end;
    CHECK(s->end == BLOCK && s->last + 1 == s->first);
    while (next_record(w, s, &r)) {
        lost(w, before + 1, r.number - 1, s->slot, end, "journal records fail their checksum");
        before = s->last;
        end = s->end;
    }
}

static int segment_scan(struct wal *w, struct log_segment *s, uint64_t after, wal_visit *visit, void *ctx) {
    struct wal_record r;
    struct log_segment at = *s;
    bool was_kept = take_kept(w, s);
    int rc = was_kept ? 0 : load(w, s->slot, true);
    at.last = s->first - 1;
    at.end = BLOCK;
    while (rc == 0 && at.last < s->last && next_record(w, &at, &r)) {
        rc = r.number > after ? visit(ctx, &r) : 0;
    }
    if (was_kept) {
        keep_loaded(w, s);
    }
    return rc;
}

int wal_scan(struct wal *w, uint64_t after, wal_visit *visit, void *ctx) {
    int rc = 0;
    for (size_t i = w->gone; i < w->count && rc == 0; i++) {
        if (w->segments[i].last > after && w->segments[i].end > BLOCK) {
            rc = segment_scan(w, &w->segments[i], after, visit, ctx);
        }
    }
    return rc;
}

int wal_scan_oldest(struct wal *w, wal_visit *visit, void *ctx) {
    CHECK(w->gone < w->count);
    return segment_scan(w, &w->segments[w->gone], 0, visit, ctx);
}

static int lend(struct wal *w, const struct log_segment *s, uint32_t offset, uint32_t size, const uint8_t **ret_bytes) {
    char path[PATH_SIZE];
    struct loan *loan = malloc(sizeof(*loan) + size);
    int rc = loan ? path_of(w, s->slot, path) : ERR_NOMEM;
    int fd = rc ? -1 : open_retrying(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || !file_read(fd, loan->bytes, size, offset)) {
        rc = rc ? rc : ERR_IO;
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    if (rc != 0) {
        free(loan);
        return rc;
    }
    loan->next = w->loans;
    w->loans = loan;
    *ret_bytes = loan->bytes;
    return 0;
}

int wal_bytes(struct wal *w, uint64_t segment, uint32_t offset, uint32_t size, const uint8_t **ret_bytes) {
    struct log_segment *s = find(w, segment);
    if (s == newest(w) && offset >= s->end) {
        CHECK(offset - s->end + (size_t)size <= w->size);
        *ret_bytes = w->buffer + (offset - s->end);
        return 0;
    }
    CHECK(offset >= BLOCK && offset <= s->end && size <= s->end - offset);
    w->was_lent = true;
    if (offset + (size_t)size <= s->kept.size) {
        *ret_bytes = s->kept.bytes + offset;
        return 0;
    }
    return lend(w, s, offset, size, ret_bytes);
}

void wal_forget(struct wal *w) {
    while (w->loans) {
        struct loan *loan = w->loans;
        w->loans = loan->next;
        free(loan);
    }
    /* Keep the files cached at opening for the first reader, which loads the whole log. */
    if (w->was_lent || wal_live_bytes(w) == 0) {
        forget_files(w);
    }
    free(w->loaded.bytes);
    w->loaded = (struct file){0};
}

/* ---- writing ---- */

void wal_wait_for_space(struct wal *w, const struct space_wait *wait) {
    w->space_wait = *wait;
}

/* Whether to repeat the call that has just failed. Keeps errno. */
static bool waited_for_space(const struct wal *w) {
    int error = errno;
    bool again = (error == ENOSPC || error == EDQUOT) && space_wait_pause(&w->space_wait);
    errno = error;
    return again;
}

/* After a wait it starts over: on NFS, the error may concern the part that was already written. */
static int write_all(const struct wal *w, const uint8_t *bytes, size_t size, off_t offset) {
    for (size_t done = 0; done < size;) {
        ssize_t n = pwrite(w->fd, bytes + done, size - done, offset + (off_t)done);
        if (n < 0 && errno != EINTR && !waited_for_space(w)) {
            return io_error();
        }
        done = n < 0 ? 0 : done + (size_t)n;
    }
    return 0;
}

/*
 * Writes whole blocks and syncs them. A file system may accept O_DIRECT but fail the writes; the flag is then cleared.
 */
static int write_durable(struct wal *w, const uint8_t *bytes, size_t size, uint32_t offset) {
    CHECK(size % BLOCK == 0 && offset % BLOCK == 0 && (uintptr_t)bytes % BLOCK == 0);
    int rc = write_all(w, bytes, size, offset);
    if (rc != 0 && w->direct && errno == EINVAL) {
        w->direct = false;
        int flags = fcntl(w->fd, F_GETFL);
        if (flags >= 0 && fcntl(w->fd, F_SETFL, flags & ~O_DIRECT) == 0) {
            rc = write_all(w, bytes, size, offset);
        }
    }
    if (rc == 0 && fdatasync(w->fd) != 0) {
        rc = io_error();
    }
    return rc ? fail(w, rc) : 0;
}

static int buffer_reserve(struct wal *w, size_t size) {
    size_t wanted = w->buffer_size ? w->buffer_size : (size_t)16 * BLOCK;
    if (size <= w->buffer_size) {
        return 0;
    }
    while (wanted < size) {
        wanted *= 2;
    }
    uint8_t *larger = aligned_alloc(BLOCK, wanted);
    if (!larger) {
        return ERR_NOMEM;
    }
    if (w->size > 0) {
        memcpy(larger, w->buffer, w->size);
    }
    free(w->buffer);
    w->buffer = larger;
    w->buffer_size = wanted;
    return 0;
}

int wal_begin(struct wal *w) {
    if (w->buffer_size > BUFFER_KEPT) {
        free(w->buffer);
        w->buffer = NULL;
        w->buffer_size = 0;
    }
    w->size = 0;
    w->buffer_error = buffer_reserve(w, RECORD_HEAD);
    w->size = w->buffer_error ? 0 : RECORD_HEAD;
    return w->buffer_error;
}

int wal_append(struct wal *w, const void *bytes, size_t size, uint32_t *ret_offset) {
    CHECK(w->fd >= 0);
    if (!w->buffer_error) {
        CHECK(w->size >= RECORD_HEAD);
        w->buffer_error = size > RECORD_MAX - w->size ? ERR_TOO_LARGE : buffer_reserve(w, w->size + size);
    }
    if (w->buffer_error) {
        return w->buffer_error;
    }
    *ret_offset = newest(w)->end + (uint32_t)w->size;
    if (size > 0) {
        memcpy(w->buffer + w->size, bytes, size);
    }
    w->size += size;
    return 0;
}

size_t wal_pending_bytes(const struct wal *w) {
    return w->size > RECORD_HEAD ? w->size - RECORD_HEAD : 0;
}

/*
 * Records the last durable record in "acked". A failure only weakens the detection of lost records, so it is ignored.
 */
static void acknowledge(const struct wal *w) {
    uint8_t bytes[ACKED_SIZE];
    put_u64(bytes, w->last);
    put_u64(bytes + 8, checksum(bytes, 8, NULL, 0));
    if (w->acked_fd >= 0) {
        ssize_t n = pwrite(w->acked_fd, bytes, sizeof(bytes), (off_t)(w->last % 2 * ACKED_APART));
        (void)n;
    }
}

int wal_write(struct wal *w) {
    struct log_segment *s = newest(w);
    CHECK(!wal_rotation_due(w) || s->end >= w->segment_bytes);
    int rc = w->error ? w->error : w->buffer_error;
    uint32_t size = blocks_up(w->size);
    rc = rc ? rc : buffer_reserve(w, size);
    if (rc != 0) {
        return rc;
    }
    uint8_t *p = w->buffer;
    put_u64(p, s->salt);
    put_u64(p + 8, s->number);
    put_u64(p + 16, w->last + 1);
    put_u32(p + 24, (uint32_t)(w->size - RECORD_HEAD));
    put_u32(p + 28, 0);
    put_u64(p + CHECKED_HEAD, checksum(p, CHECKED_HEAD, p + RECORD_HEAD, w->size - RECORD_HEAD));
    memset(p + w->size, 0, size - w->size);
    rc = write_durable(w, p, size, s->end);
    if (rc == 0) {
        s->last = ++w->last;
        s->tail = s->end;
        s->end += size;
        acknowledge(w);
        (void)wal_begin(w); /* the next wal_append() returns any error */
    }
    return rc;
}

/* ---- segments ---- */

static int segment_add(struct wal *w, const struct log_segment *s) {
    if (w->count == w->capacity) {
        size_t capacity = w->capacity ? w->capacity * 2 : 8;
        struct log_segment *larger = realloc(w->segments, capacity * sizeof(*larger));
        if (!larger) {
            return ERR_NOMEM;
        }
        w->segments = larger;
        w->capacity = capacity;
    }
    w->segments[w->count++] = *s;
    return 0;
}

static void segments_drop_first(struct wal *w) {
    CHECK(w->gone > 0);
    forget_kept(w, &w->segments[0]);
    w->count--;
    w->gone--;
    memmove(w->segments, w->segments + 1, w->count * sizeof(w->segments[0]));
}

static int sync_directory(const char *path) {
    int fd = open_retrying(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return io_error();
    }
    int rc = fsync(fd) == 0 ? 0 : io_error();
    (void)close(fd);
    return rc;
}

/* Opens and preallocates a segment's file, with O_DIRECT if the file system supports it. */
static int slot_open(struct wal *w, uint32_t slot, int flags) {
    char path[PATH_SIZE];
    int status = path_of(w, slot, path);
    if (status != 0) {
        return status;
    }
    do {
        w->fd = open_retrying(path, O_WRONLY | O_CLOEXEC | flags);
    } while (w->fd < 0 && waited_for_space(w));
    if (w->fd < 0) {
        return io_error();
    }
    int rc;
    do {
        rc = posix_fallocate(w->fd, 0, blocks_up(w->segment_bytes));
    } while (rc == EINTR);
    if (rc == EIO || rc == ENOMEM) {
        errno = rc;
        return io_error();
    }
    /* On a full disk, release a partial allocation of a new file. Growing it record by record may still succeed. */
    if (rc != 0 && flags != 0 && ftruncate(w->fd, 0) != 0) {
        return io_error();
    }
    int now = fcntl(w->fd, F_GETFL);
    w->direct = now >= 0 && fcntl(w->fd, F_SETFL, now | O_DIRECT) == 0;
    return 0;
}

static bool slot_in_use(const struct wal *w, uint32_t slot) {
    for (size_t i = 0; i < w->count; i++) {
        if (w->segments[i].slot == slot) {
            return true;
        }
    }
    return false;
}

/*
 * Opens a file for a new segment. Reuses that of the oldest released segment, so that the remaining segments have no
 * gaps, or else creates one.
 */
static int slot_take(struct wal *w, uint32_t *ret_slot) {
    uint32_t slot = 0;
    if (w->gone > 0 && w->segments[0].number < w->marked_oldest) {
        *ret_slot = w->segments[0].slot;
        segments_drop_first(w);
        return slot_open(w, *ret_slot, 0);
    }
    while (slot < SLOTS_MAX && slot_in_use(w, slot)) {
        slot++;
    }
    if (slot == SLOTS_MAX) {
        return ERR_NO_SPACE;
    }
    *ret_slot = slot;
    int rc = slot_open(w, slot, O_CREAT | O_TRUNC);
    return rc ? rc : sync_directory(w->path);
}

static int write_head(struct wal *w, struct log_segment *s) {
    uint8_t *p = aligned_alloc(BLOCK, BLOCK);
    if (!p || getrandom(&s->salt, sizeof(s->salt), 0) != (ssize_t)sizeof(s->salt)) {
        free(p);
        return p ? ERR_IO : ERR_NOMEM;
    }
    memset(p, 0, BLOCK);
    memcpy(p, MAGIC, MAGIC_SIZE);
    put_u64(p + 16, s->number);
    put_u64(p + 24, s->first);
    put_u64(p + 32, s->salt);
    put_u64(p + 40, checksum(p, 40, NULL, 0));
    memcpy(p + JOURNAL_HEADER_COPY, p, FILE_HEAD);
    int rc = write_durable(w, p, BLOCK, 0);
    free(p);
    return rc;
}

bool wal_rotation_due(const struct wal *w) {
    return w->fd < 0 || newest(w)->number != w->marked_segment || newest(w)->end >= w->segment_bytes;
}

static int segment_begin(struct wal *w) {
    struct log_segment s = {.number = 1, .first = 1, .end = BLOCK};
    if (w->count > 0) {
        s.number = newest(w)->number + 1;
    }
    if (s.number <= w->marked_segment) {
        s.number = w->marked_segment + 1; /* do not reuse the number of a lost segment */
    }
    s.first = w->last + 1;
    s.last = s.first - 1;
    int rc = slot_take(w, &s.slot);
    rc = rc ? rc : write_head(w, &s);
    return rc ? rc : segment_add(w, &s);
}

int wal_rotate(struct wal *w) {
    if (w->error) {
        return w->error;
    }
    if (w->fd >= 0) {
        (void)close(w->fd); /* all its records are already synced */
        w->fd = -1;
    }
    /* Reuse a segment that an earlier run started but did not mark. */
    bool begun = w->count > 0 && newest(w)->number > w->marked_segment;
    int rc = begun ? slot_open(w, newest(w)->slot, 0) : segment_begin(w);
    rc = rc ? rc : wal_begin(w);
    return rc ? fail(w, rc) : 0;
}

/* Errors are ignored, because a leftover file only wastes space. */
static void slot_delete(const struct wal *w, uint32_t slot) {
    char path[PATH_SIZE];
    if (path_of(w, slot, path) == 0) {
        (void)unlink(path);
    }
}

/* Also deletes the files of released segments beyond SPARES_MAX, oldest first. */
void wal_marked(struct wal *w, const struct wal_mark *mark) {
    CHECK(mark->oldest >= w->marked_oldest && mark->segment == newest(w)->number);
    w->marked_oldest = mark->oldest;
    w->marked_segment = mark->segment;
    while (w->gone > SPARES_MAX && w->segments[0].number < mark->oldest) {
        slot_delete(w, w->segments[0].slot);
        segments_drop_first(w);
    }
}

void wal_add_live(struct wal *w, uint64_t segment, uint64_t bytes) {
    find(w, segment)->needed += bytes;
}

void wal_remove_live(struct wal *w, uint64_t segment, uint64_t bytes) {
    struct log_segment *s = find(w, segment);
    CHECK(s->needed >= bytes);
    s->needed -= bytes;
}

void wal_trim(struct wal *w) {
    while (w->gone + 1 < w->count && w->segments[w->gone].needed == 0) {
        w->gone++;
    }
}

bool wal_in_place(const struct wal *w) {
    char path[PATH_SIZE];
    return w->fd < 0 || w->count == 0 || path_of(w, newest(w)->slot, path) != 0 || in_place(w->fd, path);
}

uint64_t wal_segment(const struct wal *w) {
    return newest(w)->number;
}

uint64_t wal_oldest(const struct wal *w) {
    CHECK(w->gone < w->count);
    return w->segments[w->gone].number;
}

uint64_t wal_last(const struct wal *w) {
    return w->last;
}

uint64_t wal_used_bytes(const struct wal *w) {
    uint64_t used = 0;
    for (size_t i = 0; i < w->count; i++) {
        used += w->segments[i].end > w->segment_bytes ? w->segments[i].end : w->segment_bytes;
    }
    return used;
}

uint64_t wal_live_bytes(const struct wal *w) {
    uint64_t needed = 0;
    for (size_t i = w->gone; i < w->count; i++) {
        needed += w->segments[i].needed;
    }
    return needed;
}

/* ---- opening ---- */

static int by_number(const void *a, const void *b) {
    const struct log_segment *left = a, *right = b;
    return (left->number > right->number) - (left->number < right->number);
}

/* Returns N for the name "wal-N", and SLOTS_MAX for any other name. */
static uint32_t slot_of(const char *name) {
    char again[32];
    if (strncmp(name, "wal-", 4) != 0) {
        return SLOTS_MAX;
    }
    unsigned long slot = strtoul(name + 4, NULL, 10);
    if (slot >= SLOTS_MAX) {
        return SLOTS_MAX;
    }
    (void)snprintf(again, sizeof(again), "wal-%lu", slot);
    return strcmp(name, again) == 0 ? (uint32_t)slot : SLOTS_MAX;
}

/* A record repeats the fields of the header, and the first record has a fixed offset that no user data can reach. */
static int read_head_from_record(struct wal *w, struct log_segment *s) {
    struct wal_record first;
    int rc = load(w, s->slot, true);
    if (rc != 0 || w->loaded.size < BLOCK + RECORD_HEAD) {
        return rc ? rc : ERR_CORRUPT;
    }
    const uint8_t *p = w->loaded.bytes + BLOCK;
    *s = (struct log_segment){.slot = s->slot, .salt = get_u64(p), .number = get_u64(p + 8), .end = BLOCK};
    if (s->number == 0 || !record_at(w, s, BLOCK, &first)) {
        return ERR_CORRUPT;
    }
    s->first = first.number;
    s->last = s->first - 1;
    return 0;
}

/*
 * A file with neither a header nor a first record belongs to a segment that never began, and its name is reused. A
 * segment that has lost both looks the same; check_gaps() detects it from the numbers.
 */
static int open_slot(struct wal *w, uint32_t slot) {
    struct log_segment s = {.slot = slot};
    int rc = load(w, slot, false);
    if (rc == 0 && read_head(w, &s) != 0) {
        rc = read_head_from_record(w, &s);
    }
    return rc ? (rc == ERR_CORRUPT ? 0 : rc) : segment_add(w, &s);
}

static int open_files(struct wal *w) {
    DIR *dir = opendir(w->path);
    const struct dirent *entry;
    int rc = dir ? 0 : io_error();
    while (rc == 0 && (errno = 0, entry = readdir(dir)) != NULL) {
        uint32_t slot = slot_of(entry->d_name);
        rc = slot < SLOTS_MAX ? open_slot(w, slot) : 0;
    }
    if (rc == 0 && errno != 0) {
        rc = io_error();
    }
    if (dir) {
        (void)closedir(dir);
    }
    return rc;
}

/*
 * Sorts the segments, and drops those before the mark's oldest. Their files may or may not have been reused or deleted.
 */
static void drop_older(struct wal *w, uint64_t oldest) {
    if (w->count > 1) {
        qsort(w->segments, w->count, sizeof(w->segments[0]), by_number);
    }
    while (w->count > 0 && w->segments[0].number < oldest) {
        w->gone = 1;
        segments_drop_first(w);
    }
}

/* If two files have the same segment number, there is no telling which is right. Keeps one and reports a loss. */
static void drop_duplicate_segments(struct wal *w) {
    size_t kept = 0;
    for (size_t i = 0; i < w->count; i++) {
        if (kept > 0 && w->segments[kept - 1].number == w->segments[i].number) {
            lost(w, 1, w->segments[i].first, w->segments[i].slot, 0, "two journal files have the same segment number");
            continue;
        }
        w->segments[kept++] = w->segments[i];
    }
    w->count = kept;
}

static uint64_t read_acked(const struct wal *w) {
    uint64_t acked = 0;
    for (uint64_t i = 0; i < 2; i++) {
        uint8_t bytes[ACKED_SIZE];
        bool whole = w->acked_fd >= 0 && file_read(w->acked_fd, bytes, sizeof(bytes), i * ACKED_APART) &&
                     get_u64(bytes + 8) == checksum(bytes, 8, NULL, 0);
        acked = whole && get_u64(bytes) > acked ? get_u64(bytes) : acked;
    }
    return acked;
}

/*
 * Reports the records missing before, between and after the segments that were found. A segment may be newer than the
 * mark: either its run ended before marking it, or the mark is out of date and the segment holds later records.
 */
static void check_gaps(struct wal *w, const struct wal_mark *mark) {
    uint64_t acked = read_acked(w);
    uint64_t known = acked > mark->last ? acked : mark->last, oldest = mark->oldest ? mark->oldest : 1;
    uint32_t slot = 0, end = 0;
    for (size_t i = 0; i < w->count; i++) {
        const struct log_segment *s = &w->segments[i];
        bool begins = i == 0 && s->number == oldest;
        if (!begins && s->first != w->last + 1) {
            lost(w, i == 0 ? 1 : w->last + 1, s->first - 1, i == 0 ? s->slot : slot, end,
                 "journal records are missing before or after this offset");
        }
        w->last = s->last > w->last ? s->last : w->last;
        slot = s->slot;
        end = s->end;
    }
    bool cut_off = mark->segment > 0 && (w->count == 0 || newest(w)->number < mark->segment);
    if (cut_off && known <= w->last) {
        known = w->last + 1; /* at least one record is lost */
    }
    lost(w, w->last + 1, known, slot, end, "the last acknowledged journal records are missing");
    w->last = known > w->last ? known : w->last;
}

/*
 * The data just read may be only in the page cache, after a killed process or a failed flush. Write the last record
 * again, unchanged, so that this flush is certain to cover it.
 */
static int sync_segment(struct wal *w, const struct log_segment *s) {
    size_t there = (s->end < w->loaded.size ? s->end : w->loaded.size) - s->tail; /* the last block may be truncated */
    CHECK(s->tail < w->loaded.size);
    int rc = slot_open(w, s->slot, 0);
    uint8_t *copy = rc ? NULL : aligned_alloc(BLOCK, s->end - s->tail);
    if (copy) {
        memcpy(copy, w->loaded.bytes + s->tail, there);
        memset(copy + there, 0, s->end - s->tail - there);
        rc = write_durable(w, copy, s->end - s->tail, s->tail);
    } else {
        rc = rc ? rc : ERR_NOMEM;
    }
    free(copy);
    if (w->fd >= 0) {
        (void)close(w->fd);
        w->fd = -1;
    }
    return rc;
}

/* Deletes the journal files that hold no needed segment. It is called only if no record is lost. */
static void delete_others(const struct wal *w) {
    DIR *dir = opendir(w->path);
    const struct dirent *entry;
    while (dir && (entry = readdir(dir)) != NULL) {
        uint32_t slot = slot_of(entry->d_name);
        if (slot < SLOTS_MAX && !slot_in_use(w, slot)) {
            slot_delete(w, slot);
        }
    }
    if (dir) {
        (void)closedir(dir);
    }
}

static int check_segment(struct wal *w, struct log_segment *s) {
    int rc = load(w, s->slot, true);
    if (rc != 0) {
        return rc == ERR_CORRUPT ? 0 : rc;
    }
    segment_check(w, s);
    rc = sync_segment(w, s);
    keep_loaded(w, s);
    return rc;
}

static int open_acked(struct wal *w) {
    char path[PATH_SIZE];
    int length = snprintf(path, sizeof(path), "%s/" JOURNAL_ACKED_NAME, w->path);
    if (length < 0 || (size_t)length >= sizeof(path)) {
        return ERR_INVALID;
    }
    w->acked_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    return 0; /* the log works without this file */
}

static int open_log(struct wal *w, const struct wal_mark *mark) {
    int rc = open_acked(w);
    rc = rc ? rc : open_files(w);
    if (rc != 0) {
        return rc;
    }
    drop_older(w, mark->oldest);
    drop_duplicate_segments(w);
    for (size_t i = 0; i < w->count && rc == 0; i++) {
        rc = check_segment(w, &w->segments[i]);
    }
    if (rc != 0) {
        return rc;
    }
    check_gaps(w, mark);
    if (w->report->last_record == 0) {
        delete_others(w);
    }
    bool goes_on = w->count > 0 && newest(w)->number == mark->segment && newest(w)->end < w->segment_bytes;
    rc = goes_on ? slot_open(w, newest(w)->slot, 0) : 0;
    return rc ? rc : wal_begin(w);
}

int wal_open(const char *path, uint32_t segment_bytes, const struct wal_mark *mark, struct store_report *report,
             struct wal **ret_wal) {
    CHECK(segment_bytes >= BLOCK && segment_bytes <= SEGMENT_MAX);
    struct wal *w = calloc(1, sizeof(*w));
    if (!w) {
        return ERR_NOMEM;
    }
    w->fd = -1;
    w->acked_fd = -1;
    w->report = report;
    w->settled = mark->settled;
    w->segment_bytes = segment_bytes;
    w->marked_oldest = mark->oldest;
    w->marked_segment = mark->segment;
    int length = snprintf(w->path, sizeof(w->path), "%s", path);
    int rc = length < 0 || (size_t)length >= sizeof(w->path) ? ERR_INVALID : open_log(w, mark);
    if (rc != 0) {
        wal_close(w);
        return rc;
    }
    w->report = NULL;
    *ret_wal = w;
    return 0;
}

void wal_close(struct wal *w) {
    if (!w) {
        return;
    }
    wal_forget(w);
    forget_files(w);
    if (w->fd >= 0) {
        (void)close(w->fd);
    }
    if (w->acked_fd >= 0) {
        (void)close(w->acked_fd);
    }
    free(w->segments);
    free(w->buffer);
    free(w);
}

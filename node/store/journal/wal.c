/* Writes, reads and recovers the write-ahead log. wal_internal.h has its format. */
#include "node/store/journal/wal_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/aligned.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/crc64.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/store/format.h"
#include "node/system/pages.h"

#define PATH_SIZE 4096
#define MAGIC JOURNAL_FORMAT_PREFIX STORE_FORMAT_TEXT(JOURNAL_FORMAT) "\0\0\0\0"
#define MAGIC_SIZE 16
#define FILE_HEAD 48
#define CHECKED_FILE_HEAD 40 /* bytes of a file header before its checksum */
#define ACKED_SIZE 16
#define ACKED_APART 512 /* each slot has its own sector */
#define RECORD_HEAD 40
#define CHECKED_HEAD 32               /* bytes of a record header before its checksum */
#define RECORD_MAX (1u << 30)         /* far above any real transaction */
#define BUFFER_KEPT ((size_t)4 << 20) /* a buffer that grew beyond this is freed */
#define SEGMENT_MAX (64u << 20)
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
    struct wal_files *files;
    uint32_t segment_bytes;
    uint64_t marked_oldest, marked_segment;
    uint64_t last;                   /* number of the last record, even if it is lost */
    struct store_report *report;     /* set only during wal_open() */
    const struct wal_losses *losses; /* likewise */
    struct wal_gaps found;
    bool has_failed_read;
    int error;                    /* sticky */
    bool writable;                /* the current segment's file is open */
    struct log_segment *segments; /* in ascending order; the first `gone` are released, the last is current */
    size_t count, capacity, gone;
    uint8_t *buffer; /* the pending record, with its header; block-aligned */
    size_t size, buffer_size;
    int buffer_error;
    struct file loaded;
    size_t kept_bytes;  /* memory used by all cached files */
    bool was_lent;      /* wal_bytes() has read from a file since the cache was last dropped */
    struct loan *loans; /* buffers that wal_bytes() returned */
};

static uint32_t blocks_up(uint64_t bytes) {
    CHECK(bytes <= UINT32_MAX - WAL_BLOCK);
    return (uint32_t)((bytes + WAL_BLOCK - 1) / WAL_BLOCK * WAL_BLOCK);
}

static int fail(struct wal *w, int error) {
    CHECK(error != 0);
    if (w->error == 0) {
        w->error = error;
    }
    return w->error;
}

static struct log_segment *newest(const struct wal *w) {
    CHECK(w->count > 0);
    return &w->segments[w->count - 1];
}

/* Finds a segment by binary search, because lost files leave gaps in the numbers. */
static struct log_segment *find_segment(const struct wal *w, uint64_t number) {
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

static uint64_t checksum(const uint8_t *head, size_t head_size, const uint8_t *body, size_t size) {
    uint64_t sum = crc64_add(0, head, head_size);
    if (size > 0) {
        return crc64_add(sum, body, size);
    }
    return sum;
}

/* ---- corruption ---- */

static void gaps_add(struct wal_gaps *gaps, uint64_t first, uint64_t last) {
    if (gaps->count < WAL_GAPS_MAX) {
        gaps->all[gaps->count++] = (struct wal_gap){first, last};
        return;
    }
    struct wal_gap *rest = &gaps->all[WAL_GAPS_MAX - 1];
    rest->first = MIN(first, rest->first);
    rest->last = MAX(last, rest->last);
}

static bool gaps_contain(const struct wal_gaps *gaps, uint64_t first, uint64_t last) {
    for (size_t i = 0; i < gaps->count; i++) {
        if (gaps->all[i].first <= first && last <= gaps->all[i].last) {
            return true;
        }
    }
    return false;
}

const struct wal_gaps *wal_found_gaps(const struct wal *w) {
    return &w->found;
}

/* Reports lost records, unless the range is empty or settled. `slot` and `offset` locate the fault. */
static void report_lost(struct wal *w, uint64_t first, uint64_t last, uint32_t slot, uint32_t offset,
                        const char *text) {
    char path[PATH_SIZE];
    CHECK(first > 0);
    if (last < first) {
        return;
    }
    gaps_add(&w->found, first, last);
    if (gaps_contain(&w->losses->settled, first, last)) {
        return;
    }
    (void)snprintf(path, sizeof(path), "%s/wal-%u", w->files->path, slot);
    store_report_set(w->report, path, offset, text);
    store_report_records(w->report, first, last);
}

/* ---- reading ---- */

static int reserve_loaded(struct wal *w, size_t size) {
    if (size <= w->loaded.capacity) {
        return 0;
    }
    free(w->loaded.bytes);
    w->loaded.bytes = sys_large_buffer(size);
    if (!w->loaded.bytes) {
        w->loaded.capacity = 0;
        return ERR_NOMEM;
    }
    w->loaded.capacity = size;
    return 0;
}

/* Fills unreadable blocks with zeros, so that they hold no record. */
static int read_blocks(struct wal *w, uint32_t slot) {
    size_t suspect_end = 0; /* a long read has failed, so single blocks are read up to here */
    for (size_t at = 0; at < w->loaded.size;) {
        size_t step = at < suspect_end ? WAL_BLOCK : READ_STEP;
        size_t size = MIN(w->loaded.size - at, step);
        int rc = w->files->ops->read(w->files, slot, w->loaded.bytes + at, size, at);
        if (rc == ERR_DAMAGED && at >= suspect_end) {
            suspect_end = at + size;
            continue;
        }
        if (rc == ERR_DAMAGED) {
            memset(w->loaded.bytes + at, 0, size);
            w->has_failed_read = true;
        } else if (rc != 0) {
            return rc;
        }
        at += size;
    }
    return 0;
}

/* Reads the whole file, or its first block, into w->loaded. ERR_CORRUPT: not a regular file, or of invalid size. */
static int load_file(struct wal *w, uint32_t slot, bool whole) {
    uint64_t file_bytes;
    w->loaded.size = 0;
    TRY(w->files->ops->size(w->files, slot, &file_bytes));
    if (file_bytes < WAL_BLOCK || file_bytes > UINT32_MAX - WAL_BLOCK) {
        return ERR_CORRUPT;
    }
    size_t size = whole ? (size_t)file_bytes : WAL_BLOCK;
    TRY(reserve_loaded(w, size));
    w->loaded.size = size;
    return read_blocks(w, slot);
}

/* Caches the loaded file, which must be this segment's, if memory allows. The bytes before s->end never change. */
static void keep_loaded(struct wal *w, struct log_segment *s) {
    if (w->loaded.capacity <= KEPT_MAX - w->kept_bytes) {
        s->kept = w->loaded;
        s->kept.size = MIN(s->end, s->kept.size);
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

static bool is_valid_head(const uint8_t *head) {
    return memcmp(head, MAGIC, MAGIC_SIZE) == 0 &&
           get_u64(head + CHECKED_FILE_HEAD) == checksum(head, CHECKED_FILE_HEAD, NULL, 0);
}

/* Parses either copy of the loaded file's header. ERR_CORRUPT: neither is valid, as after a torn header write. */
static int read_head(const struct wal *w, struct log_segment *s) {
    const uint8_t *p = w->loaded.bytes;
    CHECK(w->loaded.size >= WAL_BLOCK);
    if (!is_valid_head(p)) {
        p += JOURNAL_HEADER_COPY;
    }
    if (!is_valid_head(p)) {
        return ERR_CORRUPT;
    }

    s->number = get_u64(p + 16);
    s->first = get_u64(p + 24);
    s->salt = get_u64(p + 32);
    s->last = s->first - 1;
    s->tail = 0;
    s->end = WAL_BLOCK;
    if (s->number == 0 || s->first == 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

/* Whether a valid record of this segment, with a number above s->last, starts at `offset`. */
static bool record_at(const struct wal *w, const struct log_segment *s, uint32_t offset, struct wal_record *out) {
    const uint8_t *p = w->loaded.bytes + offset;
    if (w->loaded.size < RECORD_HEAD || offset > w->loaded.size - RECORD_HEAD) {
        return false;
    }
    if (get_u64(p) != s->salt || get_u64(p + 8) != s->number) {
        return false; /* left over from an earlier use of the file */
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
    for (uint32_t offset = s->end; offset < w->loaded.size; offset += WAL_BLOCK) {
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
static void segment_check(struct wal *w, struct log_segment *s) {
    struct wal_record r;
    uint64_t before = s->last;
    uint32_t end = s->end;
    CHECK(s->end == WAL_BLOCK && s->last + 1 == s->first);
    while (next_record(w, s, &r)) {
        report_lost(w, before + 1, r.number - 1, s->slot, end, "journal records fail their checksum");
        before = s->last;
        end = s->end;
    }
}

static int scan_loaded(const struct wal *w, const struct log_segment *s, uint64_t after, wal_visit *visit, void *ctx) {
    struct wal_record record;
    struct log_segment at = *s;
    at.last = s->first - 1;
    at.end = WAL_BLOCK;
    while (at.last < s->last && next_record(w, &at, &record)) {
        if (record.number > after) {
            TRY(visit(ctx, &record));
        }
    }
    return 0;
}

static int segment_scan(struct wal *w, struct log_segment *s, uint64_t after, wal_visit *visit, void *ctx) {
    bool was_kept = take_kept(w, s);
    if (!was_kept) {
        TRY(load_file(w, s->slot, true));
    }
    int rc = scan_loaded(w, s, after, visit, ctx);
    if (was_kept) {
        keep_loaded(w, s);
    }
    return rc;
}

int wal_scan(struct wal *w, uint64_t after, wal_visit *visit, void *ctx) {
    for (size_t i = w->gone; i < w->count; i++) {
        if (w->segments[i].last > after && w->segments[i].end > WAL_BLOCK) {
            TRY(segment_scan(w, &w->segments[i], after, visit, ctx));
        }
    }
    return 0;
}

int wal_scan_oldest(struct wal *w, wal_visit *visit, void *ctx) {
    CHECK(w->gone < w->count);
    return segment_scan(w, &w->segments[w->gone], 0, visit, ctx);
}

static int lend(struct wal *w, const struct log_segment *s, uint32_t offset, uint32_t size, const uint8_t **ret_bytes) {
    struct loan *loan = malloc(sizeof(*loan) + size);
    if (!loan) {
        return ERR_NOMEM;
    }
    if (w->files->ops->read(w->files, s->slot, loan->bytes, size, offset) != 0) {
        free(loan);
        return ERR_IO;
    }
    loan->next = w->loans;
    w->loans = loan;
    *ret_bytes = loan->bytes;
    return 0;
}

int wal_bytes(struct wal *w, uint64_t segment, uint32_t offset, uint32_t size, const uint8_t **ret_bytes) {
    struct log_segment *s = find_segment(w, segment);
    if (s == newest(w) && offset >= s->end) {
        CHECK(offset - s->end + (size_t)size <= w->size);
        *ret_bytes = w->buffer + (offset - s->end);
        return 0;
    }
    CHECK(offset >= WAL_BLOCK && offset <= s->end && size <= s->end - offset);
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

static int write_durable(struct wal *w, const uint8_t *bytes, size_t size, uint32_t offset) {
    CHECK(size % WAL_BLOCK == 0 && offset % WAL_BLOCK == 0 && (uintptr_t)bytes % WAL_BLOCK == 0);
    int rc = w->files->ops->write(w->files, bytes, size, offset);
    if (rc != 0) {
        return fail(w, rc);
    }
    rc = w->files->ops->sync(w->files);
    if (rc != 0) {
        return fail(w, rc);
    }
    return 0;
}

static int buffer_reserve(struct wal *w, size_t size) {
    size_t wanted = w->buffer_size ? w->buffer_size : (size_t)16 * WAL_BLOCK;
    if (size <= w->buffer_size) {
        return 0;
    }
    while (wanted < size) {
        wanted *= 2;
    }

    uint8_t *larger = aligned_new(WAL_BLOCK, wanted);
    if (!larger) {
        return ERR_NOMEM;
    }
    if (w->size > 0) {
        memcpy(larger, w->buffer, w->size);
    }
    aligned_free(w->buffer);
    w->buffer = larger;
    w->buffer_size = wanted;
    return 0;
}

int wal_begin(struct wal *w) {
    if (w->buffer_size > BUFFER_KEPT) {
        aligned_free(w->buffer);
        w->buffer = NULL;
        w->buffer_size = 0;
    }
    w->size = 0;
    w->buffer_error = buffer_reserve(w, RECORD_HEAD);
    if (w->buffer_error) {
        return w->buffer_error;
    }
    w->size = RECORD_HEAD;
    return 0;
}

int wal_append(struct wal *w, const void *bytes, size_t size, uint32_t *ret_offset) {
    CHECK(w->writable);
    if (!w->buffer_error) {
        CHECK(w->size >= RECORD_HEAD);
        if (size > RECORD_MAX - w->size) {
            w->buffer_error = ERR_TOO_LARGE;
        } else {
            w->buffer_error = buffer_reserve(w, w->size + size);
        }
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

/* Records the last durable record in "acked". */
static void acknowledge(const struct wal *w) {
    uint8_t bytes[ACKED_SIZE];
    put_u64(bytes, w->last);
    put_u64(bytes + 8, checksum(bytes, 8, NULL, 0));
    w->files->ops->write_acked(w->files, bytes, sizeof(bytes), (uint32_t)(w->last % 2 * ACKED_APART));
}

int wal_write(struct wal *w) {
    struct log_segment *s = newest(w);
    CHECK(!wal_rotation_due(w) || s->end >= w->segment_bytes);
    if (w->error) {
        return w->error;
    }
    if (w->buffer_error) {
        return w->buffer_error;
    }

    uint32_t size = blocks_up(w->size);
    TRY(buffer_reserve(w, size));
    uint8_t *p = w->buffer;
    put_u64(p, s->salt);
    put_u64(p + 8, s->number);
    put_u64(p + 16, w->last + 1);
    put_u32(p + 24, (uint32_t)(w->size - RECORD_HEAD));
    put_u32(p + 28, 0);
    put_u64(p + CHECKED_HEAD, checksum(p, CHECKED_HEAD, p + RECORD_HEAD, w->size - RECORD_HEAD));
    memset(p + w->size, 0, size - w->size);

    TRY(write_durable(w, p, size, s->end));
    s->last = ++w->last;
    s->tail = s->end;
    s->end += size;
    acknowledge(w);
    (void)wal_begin(w); /* the next wal_append() returns any error */
    return 0;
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

static int slot_open(struct wal *w, uint32_t slot, bool create) {
    int rc = w->files->ops->open(w->files, slot, create, blocks_up(w->segment_bytes));
    w->writable = rc == 0;
    return rc;
}

static void slot_close(struct wal *w) {
    w->files->ops->close(w->files);
    w->writable = false;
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
        return slot_open(w, *ret_slot, false);
    }

    while (slot < WAL_SLOTS_MAX && slot_in_use(w, slot)) {
        slot++;
    }
    if (slot == WAL_SLOTS_MAX) {
        return ERR_NO_SPACE;
    }
    *ret_slot = slot;
    TRY(slot_open(w, slot, true));
    return w->files->ops->sync_directory(w->files);
}

static int write_head(struct wal *w, struct log_segment *s) {
    uint8_t *p = aligned_new(WAL_BLOCK, WAL_BLOCK);
    if (!p) {
        return ERR_NOMEM;
    }
    if (w->files->ops->draw_salt(w->files, &s->salt) != 0) {
        aligned_free(p);
        return ERR_IO;
    }

    memset(p, 0, WAL_BLOCK);
    memcpy(p, MAGIC, MAGIC_SIZE);
    put_u64(p + 16, s->number);
    put_u64(p + 24, s->first);
    put_u64(p + 32, s->salt);
    put_u64(p + CHECKED_FILE_HEAD, checksum(p, CHECKED_FILE_HEAD, NULL, 0));
    memcpy(p + JOURNAL_HEADER_COPY, p, FILE_HEAD);
    int rc = write_durable(w, p, WAL_BLOCK, 0);
    aligned_free(p);
    return rc;
}

bool wal_rotation_due(const struct wal *w) {
    return !w->writable || newest(w)->number != w->marked_segment || newest(w)->end >= w->segment_bytes;
}

static int segment_begin(struct wal *w) {
    struct log_segment s = {.number = 1, .first = 1, .end = WAL_BLOCK};
    if (w->count > 0) {
        s.number = newest(w)->number + 1;
    }
    if (s.number <= w->marked_segment) {
        s.number = w->marked_segment + 1; /* do not reuse the number of a lost segment */
    }
    s.first = w->last + 1;
    s.last = s.first - 1;
    TRY(slot_take(w, &s.slot));
    TRY(write_head(w, &s));
    return segment_add(w, &s);
}

int wal_rotate(struct wal *w) {
    int rc;
    if (w->error) {
        return w->error;
    }
    slot_close(w); /* all its records are already synced */
    /* Reuse a segment that an earlier run started but did not mark. */
    if (w->count > 0 && newest(w)->number > w->marked_segment) {
        rc = slot_open(w, newest(w)->slot, false);
    } else {
        rc = segment_begin(w);
    }
    if (rc != 0) {
        return fail(w, rc);
    }
    rc = wal_begin(w);
    if (rc != 0) {
        return fail(w, rc);
    }
    return 0;
}

/* Also deletes the files of released segments beyond SPARES_MAX, oldest first. */
void wal_marked(struct wal *w, const struct wal_mark *mark) {
    CHECK(mark->oldest >= w->marked_oldest && mark->segment == newest(w)->number);
    w->marked_oldest = mark->oldest;
    w->marked_segment = mark->segment;
    while (w->gone > SPARES_MAX && w->segments[0].number < mark->oldest) {
        w->files->ops->remove(w->files, w->segments[0].slot);
        segments_drop_first(w);
    }
}

void wal_add_live(struct wal *w, uint64_t segment, uint64_t bytes) {
    find_segment(w, segment)->needed += bytes;
}

void wal_remove_live(struct wal *w, uint64_t segment, uint64_t bytes) {
    struct log_segment *s = find_segment(w, segment);
    CHECK(s->needed >= bytes);
    s->needed -= bytes;
}

void wal_trim(struct wal *w) {
    while (w->gone + 1 < w->count && w->segments[w->gone].needed == 0) {
        w->gone++;
    }
}

bool wal_in_place(const struct wal *w) {
    return w->files->ops->in_place(w->files);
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
        used += MAX(w->segments[i].end, w->segment_bytes);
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

/* A record repeats the fields of the header, and the first record has a fixed offset that no user data can reach. */
static int read_head_from_record(struct wal *w, struct log_segment *s) {
    struct wal_record first;
    TRY(load_file(w, s->slot, true));
    if (w->loaded.size < WAL_BLOCK + RECORD_HEAD) {
        return ERR_CORRUPT;
    }
    const uint8_t *p = w->loaded.bytes + WAL_BLOCK;
    *s = (struct log_segment){.slot = s->slot, .salt = get_u64(p), .number = get_u64(p + 8), .end = WAL_BLOCK};
    if (s->number == 0 || !record_at(w, s, WAL_BLOCK, &first)) {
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
static int open_slot(void *ctx, uint32_t slot) {
    struct wal *w = ctx;
    struct log_segment s = {.slot = slot};
    int rc = load_file(w, slot, false);
    if (rc == 0 && read_head(w, &s) != 0) {
        rc = read_head_from_record(w, &s);
    }
    if (rc == ERR_CORRUPT) {
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    return segment_add(w, &s);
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
            report_lost(w, 1, w->segments[i].first, w->segments[i].slot, 0,
                        "two journal files have the same segment number");
            continue;
        }
        w->segments[kept++] = w->segments[i];
    }
    w->count = kept;
}

static uint64_t read_acked(const struct wal *w) {
    uint64_t acked = 0;
    for (uint32_t i = 0; i < 2; i++) {
        uint8_t bytes[ACKED_SIZE];
        if (!w->files->ops->read_acked(w->files, bytes, sizeof(bytes), i * ACKED_APART)) {
            continue;
        }
        if (get_u64(bytes + 8) == checksum(bytes, 8, NULL, 0)) {
            acked = MAX(acked, get_u64(bytes));
        }
    }
    return acked;
}

/*
 * Reports the records missing before, between and after the segments that were found. A segment may be newer than the
 * mark: either its run ended before marking it, or the mark is out of date and the segment holds later records.
 */
static void check_gaps(struct wal *w, const struct wal_mark *mark) {
    CHECK(w->last == 0);
    uint64_t acked = read_acked(w);
    uint64_t known = MAX(acked, mark->last);
    uint64_t oldest = MAX(mark->oldest, 1);
    uint32_t slot = 0, end = 0;
    known = MAX(w->losses->last, known);
    for (size_t i = 0; i < w->count; i++) {
        const struct log_segment *s = &w->segments[i];
        bool begins = i == 0 && s->number == oldest;
        if (!begins && s->first != w->last + 1) {
            report_lost(w, w->last + 1, s->first - 1, i == 0 ? s->slot : slot, end,
                        "journal records are missing before or after this offset");
        }
        w->last = MAX(s->last, w->last);
        slot = s->slot;
        end = s->end;
    }

    bool cut_off = mark->segment > 0 && (w->count == 0 || newest(w)->number < mark->segment);
    if (cut_off && known <= w->last) {
        known = w->last + 1; /* at least one record is lost */
    }
    report_lost(w, w->last + 1, known, slot, end, "the last acknowledged journal records are missing");
    w->last = MAX(known, w->last);
    if (w->last > acked) {
        acknowledge(w); /* the owner will rely on a recovered record like on any other */
    }
}

/*
 * The data just read may be only in the page cache, after a killed process or a failed flush. Write the last record
 * again, unchanged, so that this flush is certain to cover it.
 */
static int sync_segment(struct wal *w, const struct log_segment *s) {
    const size_t size = s->end - s->tail;
    const size_t present = MIN(s->end, w->loaded.size) - s->tail; /* the last block may be truncated */
    uint8_t *copy = NULL;
    CHECK(s->tail < w->loaded.size);
    int rc = slot_open(w, s->slot, false);
    if (rc != 0) {
        goto done;
    }
    copy = aligned_new(WAL_BLOCK, size);
    if (!copy) {
        rc = ERR_NOMEM;
        goto done;
    }
    memcpy(copy, w->loaded.bytes + s->tail, present);
    memset(copy + present, 0, size - present);
    rc = write_durable(w, copy, size, s->tail);
done:
    aligned_free(copy);
    slot_close(w);
    return rc;
}

static int remove_if_unused(void *ctx, uint32_t slot) {
    const struct wal *w = ctx;
    if (!slot_in_use(w, slot)) {
        w->files->ops->remove(w->files, slot);
    }
    return 0;
}

static int check_segment(struct wal *w, struct log_segment *s) {
    int rc = load_file(w, s->slot, true);
    if (rc == ERR_CORRUPT) {
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    segment_check(w, s);
    rc = sync_segment(w, s);
    keep_loaded(w, s);
    return rc;
}

static int open_log(struct wal *w, const struct wal_mark *mark) {
    TRY(w->files->ops->list(w->files, open_slot, w));
    drop_older(w, mark->oldest);
    drop_duplicate_segments(w);
    for (size_t i = 0; i < w->count; i++) {
        TRY(check_segment(w, &w->segments[i]));
    }
    check_gaps(w, mark);
    const bool is_new_loss = w->report->last_record > w->losses->last;
    if (is_new_loss && w->has_failed_read && w->files->refuses_loss) {
        return ERR_DAMAGED;
    }
    if (w->report->last_record == 0) {
        (void)w->files->ops->list(w->files, remove_if_unused, w);
    }

    bool continues = w->count > 0 && newest(w)->number == mark->segment && newest(w)->end < w->segment_bytes;
    if (continues) {
        TRY(slot_open(w, newest(w)->slot, false));
    }
    return wal_begin(w);
}

int wal_open(struct wal_files *files, uint32_t segment_bytes, const struct wal_mark *mark,
             const struct wal_losses *losses, struct store_report *report, struct wal **ret_wal) {
    CHECK(segment_bytes >= WAL_BLOCK && segment_bytes <= SEGMENT_MAX);
    struct wal *w = calloc(1, sizeof(*w));
    if (!w) {
        return ERR_NOMEM;
    }
    w->files = files;
    w->report = report;
    w->losses = losses;
    w->segment_bytes = segment_bytes;
    w->marked_oldest = mark->oldest;
    w->marked_segment = mark->segment;

    int rc = open_log(w, mark);
    if (rc != 0) {
        wal_close(w);
        return rc;
    }
    w->report = NULL;
    w->losses = NULL;
    *ret_wal = w;
    return 0;
}

void wal_close(struct wal *w) {
    if (!w) {
        return;
    }
    wal_forget(w);
    forget_files(w);
    slot_close(w);
    free(w->segments);
    aligned_free(w->buffer);
    free(w);
}

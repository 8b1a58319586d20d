/*
 * The order in which a scrub reads the chunks, so that a hard disk hardly seeks. It lists a window of one file by
 * digest, and reads that by offset. A window is usually the whole file.
 *
 * The newest file comes first, because a pass in the other direction might never catch up with the writer. A chunk that
 * compaction moves during a pass is left to the next one; the move has verified its checksums.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/chunks/scrub_internal.h"

#define WINDOW_MAX 32768 /* chunks */
#define PREFETCH_CHUNKS 6
#define CURSOR_SIZE (sizeof(uint32_t) + sizeof(uint64_t) + 3 * (size_t)DIGEST_SIZE)
#define PERMILLE 1000
#define DIGEST_PREFIXES 65536

static struct chunk_place *places_of(const struct scrub_order *o, size_t *ret_count) {
    *ret_count = o->places.size / sizeof(struct chunk_place);
    return (void *)o->places.bytes;
}

static int compare_digests(const struct digest *a, const struct digest *b) {
    return memcmp(a->bytes, b->bytes, DIGEST_SIZE);
}

static int compare_places(const void *a, const void *b) {
    const struct chunk_place *left = a, *right = b;
    if (left->offset != right->offset) {
        return left->offset < right->offset ? -1 : 1;
    }
    return compare_digests(&left->digest, &right->digest);
}

/* ---- positions ---- */

static struct scrub_cursor start_of_file(uint32_t file) {
    struct scrub_cursor cursor = {.file = file};
    memset(cursor.last.bytes, UINT8_MAX, DIGEST_SIZE);
    return cursor;
}

void scrub_order_position(const struct scrub_order *o, struct scrub_position *out) {
    const struct scrub_cursor *c = &o->cursor;
    const struct digest digests[] = {c->after, c->last, c->read.digest};
    *out = (struct scrub_position){.stage = SCRUB_CHUNKS, .key_size = CURSOR_SIZE};
    put_u32(out->key, c->file);
    put_u64(out->key + sizeof(c->file), c->read.offset);
    memcpy(out->key + CURSOR_SIZE - sizeof(digests), digests, sizeof(digests));
}

/* Earlier releases save a digest. Each starts the chunks again from a position of the other kind. */
static struct scrub_cursor cursor_of(const struct scrub_position *p) {
    struct digest digests[3];
    if (p->key_size != CURSOR_SIZE) {
        return start_of_file(UINT32_MAX);
    }
    memcpy(digests, p->key + CURSOR_SIZE - sizeof(digests), sizeof(digests));
    return (struct scrub_cursor){.file = get_u32(p->key),
                                 .after = digests[0],
                                 .last = digests[1],
                                 .read = {.offset = get_u64(p->key + sizeof(uint32_t)), .digest = digests[2]}};
}

/* ---- windows ---- */

void scrub_order_release(struct scrub_order *o) {
    buf_release(&o->places);
    buf_init(&o->places, WINDOW_MAX * sizeof(struct chunk_place));
    o->is_listed = false;
    o->next = o->prefetched = 0;
    o->rows = o->warm_bytes = 0;
    o->is_warm = false;
}

static void begin_window(struct scrub_order *o, struct scrub_cursor cursor) {
    scrub_order_release(o);
    o->cursor = cursor;
}

static void end_listing(struct scrub_order *o) {
    size_t count;
    struct chunk_place *places = places_of(o, &count);
    if (count > 0) {
        qsort(places, count, sizeof(*places), compare_places);
    }
    while (o->next < count && compare_places(&places[o->next], &o->cursor.read) <= 0) {
        o->next++;
    }
    o->is_listed = true;
}

/* An error ends the window, so that the chunks before it are read. The next window then reports it. */
static int list_next(struct scrub_order *o, struct txn *t) {
    size_t count;
    const struct chunk_place *places = places_of(o, &count);
    const struct digest after = count > 0 ? places[count - 1].digest : o->cursor.after;
    struct chunk_place place;
    const int rc = chunk_next_in_file(t, o->cursor.file, &after, &place);
    if (rc == ERR_NOT_FOUND || (rc == 0 && compare_digests(&place.digest, &o->cursor.last) > 0)) {
        end_listing(o);
        return 0;
    }
    if (rc != 0 && count == 0) {
        return rc;
    }
    if (rc != 0 || count == WINDOW_MAX) {
        o->cursor.last = after;
        end_listing(o);
        return 0;
    }
    o->rows += place.rows;
    buf_append(&o->places, &place, sizeof(place));
    return o->places.error;
}

int scrub_order_list(struct scrub_order *o, struct txn *t, uint32_t rows, uint64_t whole_bytes_max) {
    TRY(chunk_file_find(t, o->cursor.file, &o->file));
    if (o->file.number != o->cursor.file) {
        begin_window(o, start_of_file(o->file.number));
    }
    if (!o->is_warm) {
        o->is_warm = !chunk_file_warm(t, o->cursor.file, whole_bytes_max, &o->warm_bytes);
    }
    for (uint32_t i = 0; i < rows && o->is_warm && !o->is_listed; i++) {
        TRY(list_next(o, t));
    }
    return 0;
}

void scrub_order_resume(struct scrub_order *o, const struct scrub_position *from) {
    struct scrub_position own;
    scrub_order_position(o, &own);
    const bool is_there = from->key_size == own.key_size && memcmp(from->key, own.key, own.key_size) == 0;
    if (!is_there || o->places.error) {
        begin_window(o, cursor_of(from));
    }
}

const struct digest *scrub_order_peek(const struct scrub_order *o) {
    size_t count;
    const struct chunk_place *places = places_of(o, &count);
    CHECK(o->is_listed);
    return o->next < count ? &places[o->next].digest : NULL;
}

void scrub_order_prefetch(struct scrub_order *o, struct txn *t) {
    size_t count;
    const struct chunk_place *places = places_of(o, &count);
    CHECK(o->is_listed);
    o->prefetched = MAX(o->prefetched, o->next);
    while (o->prefetched < MIN(o->next + PREFETCH_CHUNKS, count)) {
        chunk_prefetch(t, &places[o->prefetched++].digest);
    }
}

static bool is_last_window(const struct scrub_order *o) {
    const struct scrub_cursor whole = start_of_file(o->cursor.file);
    return digest_equal(&o->cursor.last, &whole.last);
}

/* A pass that resumes in a later window has not counted the earlier ones. The false alarm only costs time. */
bool scrub_order_lacks_rows(const struct scrub_order *o, struct txn *t) {
    return o->is_listed && is_last_window(o) && chunk_file_lacks_rows(t, o->cursor.file, o->rows);
}

void scrub_order_advance(struct scrub_order *o) {
    size_t count;
    const struct chunk_place *places = places_of(o, &count);
    CHECK(o->is_listed && o->next < count);
    o->cursor.read = places[o->next++];
}

bool scrub_order_next_file(struct scrub_order *o) {
    if (o->cursor.file == 0) {
        return false;
    }
    begin_window(o, start_of_file(o->cursor.file - 1));
    return true;
}

bool scrub_order_next_window(struct scrub_order *o) {
    struct scrub_cursor next = start_of_file(o->cursor.file);
    const uint64_t rows = o->rows;
    if (is_last_window(o)) {
        return scrub_order_next_file(o);
    }
    next.after = o->cursor.last;
    begin_window(o, next);
    o->rows = rows;
    return true;
}

/* All files count as equally large, and digests are evenly distributed. */
uint32_t scrub_order_permille(const struct scrub_order *o) {
    size_t count;
    (void)places_of(o, &count);
    if (o->file.count == 0) {
        return 0;
    }
    const uint64_t first = get_u16(o->cursor.after.bytes), last = get_u16(o->cursor.last.bytes);
    const uint64_t in_window = count > 0 && last > first ? (last - first) * o->next / count : 0;
    const uint64_t files_done = o->file.count - o->file.rank - (o->file.number == o->cursor.file ? 1 : 0);
    return (uint32_t)((files_done * DIGEST_PREFIXES + first + in_window) * PERMILLE / DIGEST_PREFIXES / o->file.count);
}

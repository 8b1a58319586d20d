#include "simnet/world/sectors_internal.h"

#include <bsd/sys/queue.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "simnet/world/prng.h"

#define SECTOR ((size_t)512)
#define ACKED_BYTES (2 * SECTOR)
#define WRITEBACK_ONE_IN 16 /* The kernel writes "acked" to the disk after so many changes, on average. */
#define GARBLED_ONE_IN 4    /* Of the sectors that a power failure does not keep. */

/* NULL stands for a sector of zeros, because most of a small record's block is padding. */
struct sector {
    uint8_t bytes[SECTOR];
    bool unreadable;
};

struct unsynced_write {
    SLIST_ENTRY(unsynced_write) next;
    size_t index;
    struct sector *before;
};

struct sector_file {
    struct sector **sectors;
    size_t count, synced_count, capacity;
    SLIST_HEAD(, unsynced_write) unsynced; /* The newest first. */
    uint64_t allocated_bytes;
    bool exists, exists_durably;
};

struct sectors {
    struct wal_files base;
    struct sector_file *files; /* Indexed by slot. */
    uint32_t file_count;
    struct sector_file *current;
    uint8_t acked[ACKED_BYTES], durable_acked[ACKED_BYTES];
    uint64_t calls_left, free_bytes;
    struct prng prng;
};

static const struct sector zeros;

static struct sectors *sectors_of(struct wal_files *f) {
    return (struct sectors *)f;
}

static bool one_in(struct sectors *s, uint64_t count) {
    return prng_below(&s->prng, count) == 0;
}

/* Counts a call that changes the disk. */
static bool survives_call(struct sectors *s) {
    if (s->calls_left == 0) {
        return false;
    }
    s->calls_left--;
    return true;
}

/* ---- one file ---------------------------------------------------------------------------------------------------- */

static const struct sector *sector_at(const struct sector_file *file, size_t index) {
    CHECK(index < file->count);
    return file->sectors[index] ? file->sectors[index] : &zeros;
}

static struct sector *sector_to_change(struct sector_file *file, size_t index) {
    CHECK(index < file->count);
    if (!file->sectors[index]) {
        file->sectors[index] = calloc(1, sizeof(struct sector));
        CHECK(file->sectors[index]);
    }
    return file->sectors[index];
}

static void file_resize(struct sector_file *file, size_t count) {
    if (count > file->capacity) {
        file->capacity = 2 * count;
        file->sectors = reallocarray(file->sectors, file->capacity, sizeof(struct sector *));
        CHECK(file->sectors);
    }
    while (file->count < count) {
        file->sectors[file->count++] = NULL;
    }
    while (file->count > count) {
        free(file->sectors[--file->count]);
    }
    if (file->allocated_bytes < count * SECTOR) {
        file->allocated_bytes = count * SECTOR;
    }
}

static void file_write(struct sector_file *file, size_t index, const uint8_t *bytes) {
    if (index >= file->count) {
        file_resize(file, index + 1);
    }
    const struct sector *old = sector_at(file, index);
    if (!old->unreadable && memcmp(old->bytes, bytes, SECTOR) == 0) {
        return;
    }
    struct unsynced_write *w = malloc(sizeof(*w));
    CHECK(w);
    *w = (struct unsynced_write){.index = index, .before = file->sectors[index]};
    SLIST_INSERT_HEAD(&file->unsynced, w, next);
    file->sectors[index] = NULL;
    if (memcmp(zeros.bytes, bytes, SECTOR) != 0) {
        memcpy(sector_to_change(file, index)->bytes, bytes, SECTOR);
    }
}

static void file_sync(struct sector_file *file) {
    while (!SLIST_EMPTY(&file->unsynced)) {
        struct unsynced_write *w = SLIST_FIRST(&file->unsynced);
        SLIST_REMOVE_HEAD(&file->unsynced, next);
        free(w->before);
        free(w);
    }
    file->synced_count = file->count;
}

static void file_clear(struct sector_file *file) {
    file_resize(file, 0);
    file_sync(file);
    file->allocated_bytes = 0;
}

static void file_sync_name(struct sector_file *file) {
    file->exists_durably = file->exists;
    if (!file->exists) {
        file_clear(file);
    }
}

static void file_cut_power(struct sectors *s, struct sector_file *file) {
    const uint64_t lost_one_in = UINT64_C(1) << prng_below(&s->prng, 5);
    struct unsynced_write *w;
    SLIST_FOREACH(w, &file->unsynced, next) {
        if (!one_in(s, lost_one_in)) {
            continue;
        }
        free(file->sectors[w->index]);
        file->sectors[w->index] = w->before;
        w->before = NULL;
        if (one_in(s, GARBLED_ONE_IN)) {
            prng_fill(&s->prng, sector_to_change(file, w->index)->bytes, SECTOR);
        }
    }
    if (one_in(s, lost_one_in)) {
        file_resize(file, prng_range(&s->prng, file->synced_count, file->count));
    }
    if (one_in(s, 2)) {
        file->exists = file->exists_durably;
    }
    file_sync(file);
    file_sync_name(file);
}

/* ---- the journal's calls ----------------------------------------------------------------------------------------- */

static struct sector_file *file_in(struct sectors *s, uint32_t slot) {
    CHECK(slot < s->file_count && s->files[slot].exists);
    return &s->files[slot];
}

static int list_slots(struct wal_files *f, int (*visit)(void *ctx, uint32_t slot), void *ctx) {
    const struct sectors *s = sectors_of(f);
    int rc = 0;
    for (uint32_t slot = 0; slot < s->file_count && rc == 0; slot++) {
        rc = s->files[slot].exists ? visit(ctx, slot) : 0;
    }
    return rc;
}

static int slot_size(struct wal_files *f, uint32_t slot, uint64_t *ret_bytes) {
    *ret_bytes = file_in(sectors_of(f), slot)->count * SECTOR;
    return 0;
}

static int slot_read(struct wal_files *f, uint32_t slot, void *out, size_t size, uint64_t offset) {
    const struct sector_file *file = file_in(sectors_of(f), slot);
    for (size_t done = 0; done < size;) {
        const struct sector *sector = sector_at(file, (offset + done) / SECTOR);
        if (sector->unreadable) {
            return ERR_DAMAGED;
        }
        size_t within = (offset + done) % SECTOR;
        size_t part = size - done < SECTOR - within ? size - done : SECTOR - within;
        memcpy((uint8_t *)out + done, sector->bytes + within, part);
        done += part;
    }
    return 0;
}

static void slot_remove(struct wal_files *f, uint32_t slot) {
    struct sectors *s = sectors_of(f);
    if (survives_call(s)) {
        file_in(s, slot)->exists = false;
    }
}

static int sync_directory(struct wal_files *f) {
    struct sectors *s = sectors_of(f);
    if (!survives_call(s)) {
        return ERR_IO;
    }
    for (uint32_t slot = 0; slot < s->file_count; slot++) {
        file_sync_name(&s->files[slot]);
    }
    return 0;
}

static struct sector_file *slot_create(struct sectors *s, uint32_t slot) {
    if (slot >= s->file_count) {
        s->files = reallocarray(s->files, slot + 1, sizeof(*s->files));
        CHECK(s->files);
    }
    while (s->file_count <= slot) {
        s->files[s->file_count++] = (struct sector_file){0};
    }
    file_clear(&s->files[slot]);
    s->files[slot].exists = true;
    return &s->files[slot];
}

/* Preallocation takes space but leaves the size, so that a recovery need not read megabytes of zeros. */
static int current_open(struct wal_files *f, uint32_t slot, bool create, uint32_t allocate_bytes) {
    struct sectors *s = sectors_of(f);
    CHECK(!s->current);
    if (!survives_call(s)) {
        return ERR_IO;
    }
    s->current = create ? slot_create(s, slot) : file_in(s, slot);
    if (create && allocate_bytes <= s->free_bytes) {
        s->current->allocated_bytes = allocate_bytes;
    }
    return 0;
}

static int current_write(struct wal_files *f, const uint8_t *bytes, size_t size, uint32_t offset) {
    struct sectors *s = sectors_of(f);
    if (!survives_call(s)) {
        return ERR_IO;
    }
    for (size_t done = 0; done < size; done += SECTOR) {
        file_write(s->current, (offset + done) / SECTOR, bytes + done);
    }
    return 0;
}

/* The process may also die between a sync and its next step, which need not concern these files. */
static int current_sync(struct wal_files *f) {
    struct sectors *s = sectors_of(f);
    if (!survives_call(s)) {
        return ERR_IO;
    }
    file_sync(s->current);
    return s->calls_left > 0 ? 0 : ERR_IO;
}

static bool current_in_place(struct wal_files *f) {
    const struct sectors *s = sectors_of(f);
    return !s->current || s->current->exists;
}

static void current_close(struct wal_files *f) {
    sectors_of(f)->current = NULL;
}

static bool read_acked(struct wal_files *f, void *out, size_t size, uint32_t offset) {
    CHECK(offset + size <= ACKED_BYTES);
    memcpy(out, sectors_of(f)->acked + offset, size);
    return true;
}

static void write_acked(struct wal_files *f, const void *bytes, size_t size, uint32_t offset) {
    struct sectors *s = sectors_of(f);
    CHECK(offset + size <= ACKED_BYTES);
    if (survives_call(s)) {
        memcpy(s->acked + offset, bytes, size);
    }
    if (one_in(s, WRITEBACK_ONE_IN)) {
        memcpy(s->durable_acked, s->acked, ACKED_BYTES);
    }
}

static int draw_salt(struct wal_files *f, uint64_t *ret_salt) {
    *ret_salt = prng_u64(&sectors_of(f)->prng);
    return 0;
}

static const struct wal_files_ops sectors_ops = {
    .list = list_slots,
    .size = slot_size,
    .read = slot_read,
    .remove = slot_remove,
    .sync_directory = sync_directory,
    .open = current_open,
    .write = current_write,
    .sync = current_sync,
    .in_place = current_in_place,
    .close = current_close,
    .read_acked = read_acked,
    .write_acked = write_acked,
    .draw_salt = draw_salt,
};

/* ---- the simulator's calls --------------------------------------------------------------------------------------- */

struct sectors *sectors_new(uint64_t seed) {
    struct sectors *s = calloc(1, sizeof(*s));
    CHECK(s);
    s->base = (struct wal_files){.ops = &sectors_ops, .path = "log"};
    s->calls_left = SECTORS_NEVER;
    prng_init(&s->prng, seed, PRNG_DISK, 0);
    return s;
}

static void file_copy(const struct sector_file *from, struct sector_file *to) {
    file_resize(to, from->count);
    for (size_t i = 0; i < from->count; i++) {
        if (from->sectors[i]) {
            *sector_to_change(to, i) = *from->sectors[i];
        }
    }
    to->allocated_bytes = from->allocated_bytes;
    file_sync(to);
    file_sync_name(to);
}

struct sectors *sectors_copy(const struct sectors *s) {
    struct sectors *copy = sectors_new(s->prng.state[0]);
    for (uint32_t slot = 0; slot < s->file_count; slot++) {
        if (s->files[slot].exists) {
            file_copy(&s->files[slot], slot_create(copy, slot));
        }
    }
    memcpy(copy->acked, s->acked, ACKED_BYTES);
    memcpy(copy->durable_acked, s->acked, ACKED_BYTES);
    return copy;
}

void sectors_free(struct sectors *s) {
    for (uint32_t slot = 0; slot < s->file_count; slot++) {
        file_clear(&s->files[slot]);
        free(s->files[slot].sectors);
    }
    free(s->files);
    free(s);
}

struct wal_files *sectors_files(struct sectors *s) {
    return &s->base;
}

uint64_t sectors_allocated_bytes(const struct sectors *s) {
    uint64_t bytes = 0;
    for (uint32_t slot = 0; slot < s->file_count; slot++) {
        bytes += s->files[slot].exists ? s->files[slot].allocated_bytes : 0;
    }
    return bytes;
}

void sectors_set_free_bytes(struct sectors *s, uint64_t bytes) {
    s->free_bytes = bytes;
}

void sectors_die_after(struct sectors *s, uint64_t calls) {
    s->calls_left = calls;
}

void sectors_cut_power(struct sectors *s) {
    for (uint32_t slot = 0; slot < s->file_count; slot++) {
        file_cut_power(s, &s->files[slot]);
    }
    for (size_t at = 0; at < ACKED_BYTES; at += SECTOR) {
        if (one_in(s, 2)) {
            memcpy(s->durable_acked + at, s->acked + at, SECTOR);
        } else if (one_in(s, GARBLED_ONE_IN)) {
            prng_fill(&s->prng, s->durable_acked + at, SECTOR);
        }
    }
    memcpy(s->acked, s->durable_acked, ACKED_BYTES);
}

void sectors_corrupt(struct sectors *s, uint32_t slot, uint64_t offset, uint64_t size) {
    struct sector_file *file = file_in(s, slot);
    if (one_in(s, 2)) {
        uint64_t at = offset + prng_below(&s->prng, size);
        sector_to_change(file, at / SECTOR)->bytes[at % SECTOR] ^= (uint8_t)(1u << prng_below(&s->prng, 8));
    } else {
        *sector_to_change(file, offset / SECTOR) = (struct sector){.unreadable = one_in(s, 2)};
    }
}

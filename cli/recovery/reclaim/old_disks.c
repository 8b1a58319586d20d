/* Reads chunks from old disks, returns the lost ones, and counts those without a file; see old_disks.h. */
#include "cli/recovery/reclaim/old_disks.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/term/connect.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/shard_set.h"
#include "node/chunks/held.h"
#include "node/machine/files/chunk_list.h"

#define PAGE_CHUNKS 32 /* are looked up in the swarm at once */

int old_disks_open(struct old_disk_set *d, struct shoal *shoal, const char *scratch) {
    *d = (struct old_disk_set){.shoal = shoal, .scratch = scratch, .lock = PTHREAD_MUTEX_INITIALIZER};
    const int rc = uv_world_init(&d->world);
    if (rc != 0) {
        cli_error("cannot start the event loop: %s", err_text(rc));
        return CLI_FAILED;
    }
    rescue_watch_init(&d->watch, &d->world, -1);
    return CLI_DONE;
}

int old_disks_add(struct old_disk_set *d, const char *path) {
    char scratch[PATH_MAX + sizeof("/4294967295")];
    CHECK(d->count < COMBINE_SOURCES_MAX);
    (void)snprintf(scratch, sizeof(scratch), "%s/%" PRIu32, d->scratch, d->count);
    if (mkdir(scratch, 0700) != 0) {
        cli_error("%s: cannot create the directory: %s", scratch, strerror(errno));
        return CLI_FAILED;
    }
    const int rc = rescue_source_open(&d->sources[d->count++], &d->world, path, scratch, 0);
    return rc == 0 ? CLI_DONE : CLI_FAILED;
}

void old_disks_close(struct old_disk_set *d) {
    while (d->count > 0) {
        rescue_source_close(&d->sources[--d->count], &d->world);
    }
    digest_map_clear(&d->marks);
    uv_world_release(&d->world);
    rescue_watch_release(&d->watch);
}

/* ---- reading ---- */

struct blocking_read {
    struct disk_op op; /* the first member */
    struct old_disk_set *disks;
    int (*run)(struct txn *txn, void *ctx);
    void *ctx;
};

static int read_run(struct txn *txn, struct disk_op *op) {
    const struct blocking_read *r = (struct blocking_read *)op;
    return r->run(txn, r->ctx);
}

static void read_done(struct disk_op *op, int status) {
    const struct file_audit_events events = rescue_watch_events(&((struct blocking_read *)op)->disks->watch);
    events.done(events.ctx, status);
}

int old_disks_read(struct old_disk_set *d, struct disk *disk, enum disk_env env, int (*run)(struct txn *txn, void *ctx),
                   void *ctx) {
    struct blocking_read r = {.op = {.run = read_run, .done = read_done}, .disks = d, .run = run, .ctx = ctx};
    pthread_mutex_lock(&d->lock);
    disk_read(disk, env, &r.op);
    const int rc = rescue_watch_wait(&d->watch);
    pthread_mutex_unlock(&d->lock);
    return rc;
}

/* All that the disks hold of a chunk. */
struct old_chunk {
    struct digest digest;
    enum chunk_form form; /* on the disk that was read last */
    uint8_t *bytes;
    size_t size;    /* 0: nothing */
    uint8_t shards; /* 0: the bytes are the whole chunk */
};

static int read_held(struct txn *txn, void *ctx) {
    struct old_chunk *c = ctx;
    TRY(held_read(txn, &c->digest, c->bytes, &c->form, &c->size));
    return held_check(&c->digest, c->form, c->bytes, c->size);
}

static bool read_whole(struct old_disk_set *d, struct old_chunk *c, struct shard_set *shards) {
    for (uint32_t i = 0; i < d->count; i++) {
        if (old_disks_read(d, d->sources[i].disk, DISK_CHUNKS, read_held, c) != 0) {
            continue;
        }
        if (c->form != CHUNK_SHARD) {
            return true;
        }
        uint8_t *copy = malloc(c->size);
        CHECK(copy);
        (void)shard_set_add(shards, i, blob_take(memcpy(copy, c->bytes, c->size), c->size));
    }
    return shard_set_missing(shards) == 0 && shard_set_rebuild(shards, &c->digest, c->bytes, &c->size) == 0;
}

/* Lines the shards of one size up. */
static void pack_shards(struct old_chunk *c, const struct shard_set *shards) {
    c->size = 0;
    for (uint32_t i = 0; i < shards->count && c->shards < SHARD_K_MAX; i++) {
        const struct blob *shard = shards->at[i].blob;
        if (shard->size == shards->at[0].blob->size && shard->size <= CHUNK_STORED_MAX - c->size) {
            memcpy(c->bytes + c->size, shard->bytes, shard->size);
            c->size += shard->size;
            c->shards++;
        }
    }
}

/* Returns whether the chunk is whole. */
static bool gather(struct old_disk_set *d, struct old_chunk *c) {
    struct shard_set shards = {0};
    const bool is_whole = read_whole(d, c, &shards);
    if (!is_whole) {
        pack_shards(c, &shards);
    }
    shard_set_release(&shards);
    return is_whole;
}

static struct shoal_digest public_digest(const struct digest *digest) {
    struct shoal_digest copy;
    memcpy(copy.bytes, digest->bytes, sizeof(copy.bytes));
    return copy;
}

int old_disks_find_chunk(struct old_disk_set *d, const struct digest *digest, uint8_t *out, size_t *ret_size) {
    struct old_chunk c = {.digest = *digest, .bytes = out};
    if (gather(d, &c)) {
        *ret_size = c.size;
        return 0;
    }
    const struct shoal_digest wanted = public_digest(digest);
    const uint8_t *found;
    struct shoal_op *op = shoal_chunk_find(d->shoal, &wanted, c.bytes, c.size, c.shards);
    int rc = shoal_chunk_find_result(op, &found, ret_size);
    if (rc == 0) {
        memcpy(out, found, *ret_size);
        rc = held_check(digest, CHUNK_WHOLE, out, *ret_size);
    }
    shoal_op_free(op);
    return rc;
}

/* ---- the swarm's lost chunks ---- */

/* Appends each struct shoal_lost, without its name. */
static int list_member(struct shoal *shoal, uint32_t node, const char **gap, struct buf *out) {
    struct shoal_op *op = shoal_lost_list(shoal, node);
    const struct shoal_lost *lost;
    int rc;
    while ((rc = shoal_lost_next(op, &lost)) == 0) {
        struct shoal_lost row = *lost;
        row.name = NULL;
        buf_append(out, &row, sizeof(row));
        CHECK(!out->error);
    }
    if (rc == SHOAL_ERR_TOO_LARGE) {
        *gap = "a node finds further lost chunks once these are back";
        rc = 0;
    }
    const int exit_code = cli_report(op, rc);
    shoal_op_free(op);
    return exit_code;
}

static int list_swarm(struct shoal *shoal, const char **gap, struct buf *out) {
    struct shoal_op *op = shoal_status_get(shoal, false);
    const struct shoal_swarm *swarm;
    int rc = cli_report(op, shoal_status_result(op, &swarm));
    for (size_t i = 0; rc == CLI_DONE && i < swarm->node_count; i++) {
        if (swarm->nodes[i]->state != SHOAL_NODE_GONE && swarm->nodes[i]->reachable) {
            rc = list_member(shoal, swarm->nodes[i]->number, gap, out);
        }
    }
    shoal_op_free(op);
    return rc;
}

static int compare_chunks(const void *a, const void *b) {
    return memcmp(&((const struct shoal_lost *)a)->chunk, &((const struct shoal_lost *)b)->chunk, DIGEST_SIZE);
}

static bool is_chunk_list(const struct old_chunk *c) {
    uint32_t flags;
    uint64_t size;
    return c->shards == 0 && chunk_header_decode(c->bytes, c->size, &flags, &size) == 0 && flags == CHUNK_IS_LIST;
}

static bool return_chunk(struct old_disk_set *d, const struct shoal_lost *lost, const char **gap) {
    struct old_chunk c = {.bytes = malloc(CHUNK_STORED_MAX)};
    int rc = SHOAL_ERR_NOT_FOUND;
    CHECK(c.bytes);
    memcpy(&c.digest, &lost->chunk, sizeof(c.digest));
    (void)gather(d, &c);
    if (c.size > 0) {
        rc = shoal_finish(shoal_lost_return(d->shoal, lost, c.bytes, c.size, c.shards));
    }
    if (rc != SHOAL_ERR_NOT_FOUND) {
        (void)cli_report_last(rc);
    }
    if (rc == 0 && is_chunk_list(&c) && !*gap) {
        *gap = "the swarm has yet to check the parts of a very large file";
    }
    free(c.bytes);
    return rc == 0;
}

static uint64_t return_chunks(struct old_disk_set *d, struct shoal_lost *rows, size_t count, const char **gap) {
    uint64_t chunks = 0, returned = 0;
    if (count > 0) {
        qsort(rows, count, sizeof(*rows), compare_chunks);
    }
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || compare_chunks(&rows[i - 1], &rows[i]) != 0) {
            chunks++;
            returned += return_chunk(d, &rows[i], gap);
        }
    }
    printf("%" PRIu64 " of %" PRIu64 " lost chunks are back%s\n", returned, chunks,
           *gap ? ", but more may be lost" : "");
    return chunks - returned;
}

int old_disks_repair(struct old_disk_set *d, const char **gap, uint64_t *ret_missing) {
    struct buf lost;
    buf_init(&lost, SIZE_MAX / 2);
    const int rc = list_swarm(d->shoal, gap, &lost);
    if (rc == CLI_DONE) {
        *ret_missing = return_chunks(d, (void *)lost.bytes, lost.size / sizeof(struct shoal_lost), gap);
    }
    buf_release(&lost);
    return rc;
}

/* ---- chunks without a file ---- */

struct stray_page {
    struct digest_map *marks;
    bool has_references, is_of_member;
    struct digest cursor;
    struct digest chunks[PAGE_CHUNKS];
    uint32_t count;
};

static bool may_be_stray(const struct stray_page *page) {
    const uint64_t marks = digest_map_get(page->marks, &page->cursor);
    if (marks & (CHUNK_OF_SEEN_FILE | CHUNK_COUNTED)) {
        return false;
    }
    return (marks & CHUNK_OF_UNSEEN_FILE) || (marks == 0 && !page->has_references);
}

static int read_strays(struct txn *txn, void *ctx) {
    struct stray_page *page = ctx;
    while (page->count < PAGE_CHUNKS) {
        const struct digest after = page->cursor;
        TRY(chunk_next(txn, &after, &page->cursor));
        if (may_be_stray(page)) {
            *digest_map_at(page->marks, &page->cursor) |= CHUNK_COUNTED;
            page->chunks[page->count++] = page->cursor;
        }
        txn_forget(txn);
    }
    return 0;
}

static int count_page(struct shoal *shoal, const struct stray_page *page, struct stray_chunks *out) {
    struct shoal_op *ops[PAGE_CHUNKS];
    int rc = CLI_DONE;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct shoal_digest chunk = public_digest(&page->chunks[i]);
        ops[i] = shoal_chunk_used(shoal, &chunk);
    }
    for (uint32_t i = 0; i < page->count; i++) {
        const int status = shoal_wait(ops[i]);
        if (status == SHOAL_ERR_NOT_FOUND) {
            out->count++;
            out->of_members += page->is_of_member && digest_map_get(page->marks, &page->chunks[i]) == CHUNK_COUNTED;
        } else if (rc == CLI_DONE) {
            rc = cli_report(ops[i], status);
        }
        shoal_op_free(ops[i]);
    }
    return rc;
}

static bool is_member(struct shoal *shoal, const struct part_row *owner) {
    const struct shoal_swarm *swarm;
    struct shoal_op *op = shoal_status_get(shoal, false);
    const size_t count = shoal_status_result(op, &swarm) == 0 ? swarm->node_count : 0;
    bool is_found = false;
    for (size_t i = 0; owner->found && i < count; i++) {
        is_found |= memcmp(swarm->nodes[i]->id, owner->id, sizeof(owner->id)) == 0;
    }
    shoal_op_free(op);
    return is_found;
}

int old_disks_count_strays(struct old_disk_set *d, struct stray_chunks *out) {
    *out = (struct stray_chunks){0};
    for (uint32_t i = 0; i < d->count; i++) {
        struct stray_page page = {.marks = &d->marks,
                                  .has_references = d->has_references[i],
                                  .is_of_member = is_member(d->shoal, &d->sources[i].owners[DISK_CHUNKS])};
        int rc = 0;
        while (rc == 0) {
            page.count = 0;
            rc = old_disks_read(d, d->sources[i].disk, DISK_CHUNKS, read_strays, &page);
            TRY(count_page(d->shoal, &page, out));
        }
        if (rc != ERR_NOT_FOUND) {
            cli_error("%s: cannot list the chunks: %s; check the disk", d->sources[i].path, err_text(rc));
            return CLI_FAILED;
        }
    }
    return CLI_DONE;
}

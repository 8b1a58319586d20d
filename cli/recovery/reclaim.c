/* shoal reclaim: reads the swarm's lost chunks from the data directories of removed nodes. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/recovery/rescue_internal.h"
#include "cli/lib/shoal_admin.h"
#include "cli/recovery/lost_check.h"
#include "cli/term/connect.h"
#include "cli/term/options.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/chunk_header.h"
#include "node/base/shard_set.h"
#include "node/chunks/held.h"
#include "node/machine/files/chunk_list.h"

struct reclaim_run {
    struct disk_op op; /* the first member */
    struct shoal *shoal;
    struct uv_world world;
    struct rescue_watch watch;
    char scratch[PATH_MAX];
    struct rescue_source sources[COMBINE_SOURCES_MAX];
    uint32_t source_count;
    struct buf lost; /* of struct shoal_lost, without names */
    const char *gap; /* why further chunks may be lost, or NULL */

    /* The chunk that is being read: */
    struct digest digest;
    enum chunk_form form;
    size_t size;
    uint8_t bytes[CHUNK_STORED_MAX];
};

/* ---- the lost chunks ---- */

static int list_member(struct reclaim_run *r, uint32_t node) {
    struct shoal_op *op = shoal_lost_list(r->shoal, node);
    const struct shoal_lost *lost;
    int rc;
    while ((rc = shoal_lost_next(op, &lost)) == 0) {
        struct shoal_lost row = *lost;
        row.name = NULL;
        buf_append(&r->lost, &row, sizeof(row));
    }
    if (rc == SHOAL_ERR_TOO_LARGE) {
        r->gap = "a node finds further lost chunks once these are back";
    }
    if (rc == SHOAL_DONE || rc == SHOAL_ERR_TOO_LARGE) {
        rc = 0;
    }
    const int exit_code = cli_report(op, rc);
    shoal_op_free(op);
    return exit_code;
}

static int list_swarm(struct reclaim_run *r) {
    struct shoal_op *op = shoal_status_get(r->shoal, false);
    const struct shoal_swarm *swarm;
    TRY(cli_report(op, shoal_status_result(op, &swarm)));
    for (size_t i = 0; i < swarm->node_count; i++) {
        if (swarm->nodes[i]->state != SHOAL_NODE_GONE && swarm->nodes[i]->reachable) {
            TRY(list_member(r, swarm->nodes[i]->number));
        }
    }
    if (r->lost.error) {
        cli_error("cannot list the lost chunks: %s", err_text(r->lost.error));
        return CLI_FAILED;
    }
    return CLI_DONE;
}

static int compare_chunks(const void *a, const void *b) {
    return memcmp(&((const struct shoal_lost *)a)->chunk, &((const struct shoal_lost *)b)->chunk, DIGEST_SIZE);
}

/* ---- the directories ---- */

static int open_sources(struct reclaim_run *r, const struct cli_args *args) {
    for (int i = 0; i < args->operand_count; i++) {
        char path[PATH_MAX + sizeof("/-2147483648")];
        (void)snprintf(path, sizeof(path), "%s/%d", r->scratch, i);
        if (mkdir(path, 0700) != 0) {
            cli_error("%s: cannot create the directory: %s", path, strerror(errno));
            return CLI_FAILED;
        }
        if (rescue_source_open(&r->sources[r->source_count++], &r->world, args->operands[i], path, 0) != 0) {
            return CLI_FAILED;
        }
    }
    return CLI_DONE;
}

static int read_run(struct txn *txn, struct disk_op *op) {
    struct reclaim_run *r = (struct reclaim_run *)op;
    TRY(held_read(txn, &r->digest, r->bytes, &r->form, &r->size));
    return held_check(&r->digest, r->form, r->bytes, r->size);
}

static void read_done(struct disk_op *op, int status) {
    const struct file_audit_events events = rescue_watch_events(&((struct reclaim_run *)op)->watch);
    events.done(events.ctx, status);
}

/* Returns true if r->bytes hold the whole chunk. Otherwise `shards` has all that the directories hold of it. */
static bool read_whole(struct reclaim_run *r, struct shard_set *shards) {
    for (uint32_t i = 0; i < r->source_count; i++) {
        r->op = (struct disk_op){.run = read_run, .done = read_done};
        disk_read(r->sources[i].disk, DISK_CHUNKS, &r->op);
        if (rescue_watch_wait(&r->watch) != 0) {
            continue;
        }
        if (r->form != CHUNK_SHARD) {
            return true;
        }
        uint8_t *copy = malloc(r->size);
        CHECK(copy);
        (void)shard_set_add(shards, i, blob_take(memcpy(copy, r->bytes, r->size), r->size));
    }
    return shard_set_missing(shards) == 0 && shard_set_rebuild(shards, &r->digest, r->bytes, &r->size) == 0;
}

/* Lines the shards of one size up in r->bytes, and returns their number. */
static uint8_t pack_shards(struct reclaim_run *r, const struct shard_set *shards) {
    uint8_t count = 0;
    r->size = 0;
    for (uint32_t i = 0; i < shards->count && count < SHARD_K_MAX; i++) {
        const struct blob *shard = shards->at[i].blob;
        if (shard->size == shards->at[0].blob->size && shard->size <= sizeof(r->bytes) - r->size) {
            memcpy(r->bytes + r->size, shard->bytes, shard->size);
            r->size += shard->size;
            count++;
        }
    }
    return count;
}

static bool is_chunk_list(const struct reclaim_run *r) {
    uint32_t flags;
    uint64_t size;
    return chunk_header_decode(r->bytes, r->size, &flags, &size) == 0 && flags == CHUNK_IS_LIST;
}

static bool reclaim_chunk(struct reclaim_run *r, const struct shoal_lost *lost) {
    struct shard_set shards = {0};
    uint8_t count = 0;
    memcpy(&r->digest, &lost->chunk, sizeof(r->digest));
    if (!read_whole(r, &shards)) {
        count = pack_shards(r, &shards);
    }
    shard_set_release(&shards);
    if (r->size == 0) {
        return false;
    }
    struct shoal_op *op = shoal_lost_return(r->shoal, lost, r->bytes, r->size, count);
    const int rc = shoal_wait(op);
    if (rc != SHOAL_ERR_NOT_FOUND) {
        (void)cli_report(op, rc);
    }
    shoal_op_free(op);
    if (rc == 0 && count == 0 && is_chunk_list(r) && !r->gap) {
        r->gap = "the swarm has yet to check the parts of a very large file";
    }
    return rc == 0;
}

static int reclaim_all(struct reclaim_run *r, const struct cli_args *args) {
    uint64_t chunks = 0, returned = 0;
    TRY(open_sources(r, args));
    rescue_warn_of_links(r->sources, r->source_count);
    r->gap = lost_check_await(r->shoal);
    TRY(list_swarm(r));
    struct shoal_lost *rows = (void *)r->lost.bytes;
    const size_t count = r->lost.size / sizeof(*rows);
    if (count > 0) {
        qsort(rows, count, sizeof(*rows), compare_chunks);
    }
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || compare_chunks(&rows[i - 1], &rows[i]) != 0) {
            chunks++;
            returned += reclaim_chunk(r, &rows[i]);
        }
    }
    printf("%" PRIu64 " of %" PRIu64 " lost chunks are back%s\n", returned, chunks,
           r->gap ? ", but more may be lost" : "");
    TRY(cli_finish_output());
    if (r->gap) {
        lost_check_warn(r->gap);
    } else if (returned < chunks) {
        cli_error("'shoal lost' lists the files that remain lost; repeat this with all old disks at once, or run "
                  "'shoal restore --lost BACKUP'; 'shoal status' has the other remedies");
    }
    if (returned < chunks) {
        return CLI_DEGRADED;
    }
    return r->gap ? CLI_UNAVAILABLE : CLI_DONE;
}

static int reclaim_in_scratch(struct reclaim_run *r, const struct cli_args *args) {
    const int rc = uv_world_init(&r->world);
    if (rc != 0) {
        cli_error("cannot start the event loop: %s", err_text(rc));
        return CLI_FAILED;
    }
    rescue_watch_init(&r->watch, &r->world, -1);
    buf_init(&r->lost, SIZE_MAX / 2);
    const int exit_code = reclaim_all(r, args);
    while (r->source_count > 0) {
        rescue_source_close(&r->sources[--r->source_count], &r->world);
    }
    buf_release(&r->lost);
    uv_world_release(&r->world);
    rescue_watch_release(&r->watch);
    return exit_code;
}

static int reclaim_main(struct cli_args *args) {
    struct shoal *shoal;
    int exit_code = CLI_FAILED;
    if (cli_parse(args, NULL) == CLI_STOP || cli_expect_operands(args, 1, COMBINE_SOURCES_MAX) == CLI_STOP) {
        return args->exit;
    }
    TRY(cli_connect(args, NULL, -1, &shoal));
    struct reclaim_run *r = calloc(1, sizeof(*r));
    CHECK(r);
    r->shoal = shoal;
    if (rescue_make_temporary(r->scratch, sizeof(r->scratch)) == 0) {
        exit_code = reclaim_in_scratch(r, args);
        (void)rescue_empty_directory(r->scratch);
        (void)rmdir(r->scratch);
    }
    free(r);
    shoal_close(shoal);
    return exit_code;
}

const struct cli_command command_reclaim = {
    .name = "reclaim",
    .summary = "take lost file data back from the disks of removed nodes",
    .synopsis = "  shoal reclaim [-d DIR] OLD_DIR...\n",
    .description =
        "Looks in the data directories of stopped nodes for the chunks of the files that 'shoal lost' lists,\n"
        "and gives them to the running swarm. Their shards are combined with those that the swarm still has.\n"
        "The directories are only read, and every chunk is verified by its digest. OLD_DIR may also be a bare\n"
        "directory of chunks, such as /mnt/d1/shoal-chunks after the loss of its SSD.\n\n"
        "It first waits up to a minute for the nodes' check. It exits with status 7 if some chunks remain\n"
        "lost, and 5 if more may be lost than it knows. Keep the directories until it exits with 0.\n",
    .run = reclaim_main,
};

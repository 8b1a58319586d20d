/* Reclaims the names and keys of data directories. As in `shoal rescue --from`, each arc comes from its newest copy,
 * with the whole journal applied, in a scratch store. A directory that has further versions, or belongs to another
 * swarm, is then read by itself. The chunks always come from all of them. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/recovery/reclaim/run.h"
#include "cli/term/command.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/ring.h"
#include "node/machine/contents.h"
#include "node/machine/salvage.h"
#include "node/store/repair/store_report.h"
#include "node/uv/uv_disk.h"

#define BEFORE_ANY_LOSS_MS 1

struct combination {
    struct reclaim_run *run;
    uint32_t first, count; /* of the sources */
    char path[PATH_MAX + sizeof("/names")];
    struct combiner *combine;
    const struct combine_report *report;
    unsigned bits;
    struct disk *store;
    struct old_state state;
    struct sift sift;
};

static void note_damage(struct reclaim_run *r, const char *path, const char *text) {
    printf("damage in %s: %s\n", path, text);
    r->has_damage = true;
}

static bool has_own_chunks(const struct rescue_source *source) {
    const struct part_row *state = &source->owners[DISK_META], *chunks = &source->owners[DISK_CHUNKS];
    return memcmp(state->id, chunks->id, sizeof(state->id)) == 0 && state->generation == chunks->generation;
}

static void check_sources(struct combination *c) {
    struct old_disk_set *disks = &c->run->disks;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct combine_source *found = &c->report->sources[i];
        const struct rescue_source *source = &disks->sources[c->first + i];
        const bool has_log = source->has_store[DISK_LOG], has_state = source->has_store[DISK_META];
        if (!found->has_node && (has_log || has_state)) {
            note_damage(c->run, source->path, "it has log/ or meta/, but no node is readable there");
        } else if (found->torn > 0 || found->stateless > 0) {
            note_damage(c->run, source->path, "meta/ lacks the state that some of its journal continues");
        } else {
            disks->has_references[c->first + i] = has_log && has_state && has_own_chunks(source);
        }
    }
    if (c->report->corrupt_count > 0) {
        note_damage(c->run, "the metadata", "the newest copy of some arcs has corrupt rows");
    }
}

static void note_origin(struct combination *c) {
    uint32_t used = 0;
    c->state.records_losses = true;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct combine_source *source = &c->report->sources[i];
        if (source->arcs_used > 0) {
            c->state.records_losses &= source->swarm.protocol >= STORED_LOSSES;
            used++;
        }
    }
    c->state.is_mixed = used > 1;
}

static int read_state(struct txn *txn, void *ctx) {
    struct combination *c = ctx;
    struct saved_snapshot *snapshot = &c->state.snapshot;
    uint32_t era;
    for (uint32_t i = 0; i < c->count; i++) {
        snapshot->began_ms = MAX(snapshot->began_ms, c->report->sources[i].newest_ms);
        snapshot->last_node = MAX(snapshot->last_node, c->report->sources[i].swarm.self);
    }
    memcpy(snapshot->swarm.bytes, c->report->sources[c->report->first_node].swarm.id, DIGEST_SIZE);
    const struct digest_part parts[] = {{&snapshot->swarm, DIGEST_SIZE},
                                        {&snapshot->began_ms, sizeof(snapshot->began_ms)}};
    digest_of_parts(parts, COUNT_OF(parts), &snapshot->id);
    TRY(contents_era(txn, c->bits, &era));
    snapshot->era = era;
    return old_catalog_read(txn, &c->state);
}

/* A pending reference without its version belongs to a put that did not finish. */
static int mark_references(struct txn *txn, void *ctx) {
    struct combination *c = ctx;
    struct salvage_cursor cursor = {0};
    struct salvage_ref ref;
    int rc;
    while ((rc = salvage_next_ref(txn, &cursor, &ref)) == 0) {
        const uint64_t position = name_position(&ref.name);
        const bool is_unseen =
            c->report->lost_arcs[ring_arc(position, c->bits)] || (!ref.is_pending && salvage_ref_is_orphan(txn, &ref));
        const bool may_be_lost = is_unseen && sift_fate_at(&c->sift, position) != FATE_REMOVED;
        *digest_map_at(&c->run->disks.marks, &ref.digest) |= may_be_lost ? CHUNK_OF_UNSEEN_FILE : CHUNK_REFERENCED;
        txn_forget(txn);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int take_combined(struct combination *c) {
    struct old_disk_set *disks = &c->run->disks;
    c->bits = (unsigned)__builtin_ctz(c->report->arcs);
    note_origin(c);
    int status = old_disks_read(disks, c->store, DISK_META, read_state, c);
    const int rc = reclaim_state(c->run, &c->state, &c->sift);
    if (rc == CLI_DONE && status == 0 && c->state.superseded_ms == 0) {
        status = old_disks_read(disks, c->store, DISK_META, mark_references, c);
    }
    if (status != 0) {
        note_damage(c->run, "the metadata", err_text(status));
    }
    sift_release(&c->sift);
    return rc;
}

/* Returns an error of combine.h. */
static int combine_names(struct combination *c) {
    struct old_disk_set *disks = &c->run->disks;
    struct combine_params params = {.source_count = c->count,
                                    .names_only = true,
                                    .random = disks->world.random,
                                    .left_behind = rescue_watch_left_behind,
                                    .events = rescue_watch_events(&disks->watch)};
    for (uint32_t i = 0; i < c->count; i++) {
        params.sources[i] = disks->sources[c->first + i].disk;
    }
    CHECK(combine_new(&params, &c->combine) == 0);
    c->report = combine_report(c->combine);
    TRY(rescue_watch_wait(&disks->watch));
    (void)mkdir(c->path, 0700);
    TRY(uv_disk_open(disks->world.loop, &(const struct uv_disk_options){.dir = c->path}, &c->store));
    combine_build(c->combine, c->store, true);
    return rescue_watch_wait(&disks->watch);
}

/* CLI_PRECONDITION, without a message: these sources cannot be read together. */
static int combine_and_take(struct combination *c) {
    const int status = combine_names(c);
    if (status == 0) {
        check_sources(c);
        return take_combined(c);
    }
    if (c->report->failed_source < c->count) {
        if (c->count > 1) {
            return CLI_PRECONDITION;
        }
        note_damage(c->run, c->run->disks.sources[c->first].path, err_text(status));
        return CLI_DONE;
    }
    if (c->report->arcs == 0 && status == ERR_NOT_FOUND) {
        check_sources(c);
        return CLI_DONE;
    }
    cli_error("cannot copy the names to %s: %s; set TMPDIR to a directory with as much space as meta/ takes", c->path,
              err_text(status));
    return CLI_FAILED;
}

static int take_sources(struct reclaim_run *r, uint32_t first, uint32_t count, uint64_t superseded_ms) {
    const struct archive archive = {
        .path = r->disks.sources[first].path, .fd = -1, .read_block = old_content_read_block, .ctx = &r->disks};
    struct combination c = {.run = r,
                            .first = first,
                            .count = count,
                            .state = {.archive = &archive, .disks = &r->disks, .superseded_ms = superseded_ms}};
    (void)snprintf(c.path, sizeof(c.path), "%s/names", r->disks.scratch);
    catalog_init(&c.state.catalog, &archive);
    const int rc = combine_and_take(&c);
    catalog_clear(&c.state.catalog);
    combine_stop(c.combine);
    rescue_close_disk(&r->disks.world, &c.store);
    combine_free(c.combine);
    return rescue_empty_directory(c.path) == 0 ? rc : CLI_FAILED;
}

/* A member's stray chunks are garbage if the swarm has never lost a name, or if the operator has given those up. */
static int count_strays(struct reclaim_run *r) {
    const struct fate_evidence *evidence = &r->past.evidence;
    struct stray_chunks strays;
    TRY(old_disks_count_strays(&r->disks, &strays));
    const bool is_unbroken = evidence->is_replicated && evidence->swarm_era == 0 && evidence->loss_count == 0;
    const bool is_accepted = evidence->loss_count > 0 && !r->past.has_open_loss;
    r->strays = is_unbroken || is_accepted ? strays.count - strays.of_members : strays.count;
    if (is_accepted && strays.of_members > 0) {
        cli_warning("%" PRIu64 " chunks belong to removed files, or to those whose loss you have accepted",
                    strays.of_members);
    } else if (is_unbroken && strays.of_members > 0) {
        cli_warning("%" PRIu64 " chunks are taken for those of removed files; keep the source if all nodes "
                    "were ever rolled back to old copies",
                    strays.of_members);
    }
    return CLI_DONE;
}

int reclaim_directories(struct reclaim_run *r) {
    const struct old_disk_set *disks = &r->disks;
    const int rc = take_sources(r, 0, disks->count, 0);
    if (rc != CLI_DONE && (rc != CLI_PRECONDITION || r->states > 0)) {
        return rc;
    }
    for (uint32_t i = 0; i < disks->count; i++) {
        const struct rescue_source *source = &disks->sources[i];
        if (rc == CLI_PRECONDITION) {
            TRY(take_sources(r, i, 1, 0));
        } else if (disks->watch.left_files[i].count > 0 || disks->watch.left_keys[i].count > 0) {
            TRY(take_sources(r, i, 1, BEFORE_ANY_LOSS_MS));
        }
        for (enum disk_env env = 0; env < DISK_ENVS; env++) {
            const char *damage = disk_report(source->disk, env)->text;
            if (source->has_store[env] && damage[0] != '\0') {
                note_damage(r, source->path, damage);
            }
        }
    }
    return count_strays(r);
}

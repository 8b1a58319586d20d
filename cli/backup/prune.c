/* Gives the snapshots of a directory to retention_decide, and removes those that it lets go, with their blocks.
 *
 * The verification skips the blocks that all removable snapshots share, so that its cost follows the changes (I19). If
 * such a block is corrupt, so is each snapshot that is removed. */
#include <inttypes.h>
#include <stdlib.h>

#include "cli/backup/maintain.h"
#include "cli/term/command.h"
#include "crypto/check.h"

struct pruner {
    struct archive *archive;
    struct verifier verifier; /* MARK_USED is on the blocks of the snapshots that stay */
    /* The snapshot that was loaded last, which may be read twice in a row: */
    bool is_loaded;
    size_t index;
    struct saved_snapshot snapshot;
    struct catalog catalog;
    /* The reading in progress: */
    enum retention_purpose purpose;
    retention_visitor *visit;
    void *arg;
    const struct saved_version *version;
};

static void unload(struct pruner *p) {
    if (p->is_loaded) {
        catalog_clear(&p->catalog);
        json_decref(p->snapshot.catalog);
    }
    p->is_loaded = false;
}

/* Returns false if the snapshot is unreadable or skipped. */
static bool load(struct pruner *p, size_t index, bool only_with_losses) {
    if (p->is_loaded && p->index == index) {
        return true;
    }
    unload(p);
    if (saved_snapshot_read(p->archive, p->archive->numbers[index], &p->snapshot) != CLI_DONE) {
        return false;
    }
    const bool is_skipped = only_with_losses && p->snapshot.lost_versions == 0;
    if (is_skipped || catalog_load(p->archive, &p->snapshot, &p->catalog) != CLI_DONE) {
        json_decref(p->snapshot.catalog);
        return false;
    }
    p->index = index;
    p->is_loaded = true;
    return true;
}

/* `blocks` may be nested; the parser limits the depth. */
static void mark_used(struct pruner *p, const json_t *blocks) {
    struct digest digest;
    if (record_get_digest(blocks, &digest)) {
        *digest_map_at(&p->verifier.marks, &digest) |= MARK_USED;
    }
    for (size_t i = 0; i < json_array_size(blocks); i++) {
        mark_used(p, json_array_get(blocks, i));
    }
}

static bool is_used(void *marks, const struct digest *digest) {
    return (digest_map_get(marks, digest) & MARK_USED) != 0;
}

/* Raises the share count of each block that all snapshots counted so far have too. In the end, a count equal to
 * trusted_shares marks a block of every readable removable snapshot, which the verification skips. */
static void count_shared(void *ctx, const char *name, const struct saved_version *version, bool is_current) {
    struct verifier *verifier = ctx;
    struct digest digest;
    (void)name;
    (void)is_current;
    for (size_t i = 0; i < json_array_size(version->blocks); i++) {
        if (record_get_digest(json_array_get(version->blocks, i), &digest) &&
            digest_map_get(&verifier->marks, &digest) >> MARK_SHARED_SHIFT == verifier->trusted_shares) {
            *digest_map_at(&verifier->marks, &digest) += UINT64_C(1) << MARK_SHARED_SHIFT;
        }
    }
}

static void trust_shared_blocks(struct pruner *p, const struct retention_input *input) {
    for (size_t i = 0; i < input->count; i++) {
        if (retention_may_remove(input, i) && load(p, i, false)) {
            catalog_each_version(&p->catalog, count_shared, &p->verifier);
            p->verifier.trusted_shares++;
        }
    }
}

/* ---- the input of the decision ---- */

/* The caller frees the result. */
static struct retention_date *read_dates(const struct archive *archive) {
    struct retention_date *dates = calloc(archive->count, sizeof(*dates));
    CHECK(dates);
    for (size_t i = 0; i < archive->count; i++) {
        struct saved_snapshot snapshot;
        if (saved_snapshot_try(archive, archive->numbers[i], &snapshot)) {
            dates[i] = (struct retention_date){.began_ms = snapshot.began_ms, .has_gaps = snapshot.has_gaps};
            json_decref(snapshot.catalog);
        } else {
            dates[i].is_unknown = true;
        }
    }
    return dates;
}

static void pass_version(void *ctx, const char *name, const struct saved_version *saved, bool is_current) {
    struct pruner *p = ctx;
    const struct retention_version version = {.name = name,
                                              .content = saved->swarm_digest,
                                              .is_current = is_current,
                                              .is_marker = saved->is_marker,
                                              .is_lost = saved->is_lost};
    char plain[SHOAL_NAME_MAX + 1];
    p->version = saved;
    if (p->purpose == RETENTION_CHECK_KEPT) {
        mark_used(p, saved->blocks);
    }
    if (p->visit(p->arg, &version)) {
        cli_note("snapshot %" PRIu64 " is kept, because it has the last good copy of %s", p->archive->numbers[p->index],
                 saved_keys_show_name(&p->verifier.keys, &p->catalog, name, plain));
    }
}

static bool read_versions(void *ctx, size_t index, enum retention_purpose purpose, retention_visitor *visit, void *arg,
                          struct retention_snapshot *out) {
    struct pruner *p = ctx;
    if (!load(p, index, purpose == RETENTION_FIND_LOSSES)) {
        if (purpose != RETENTION_FIND_LOSSES) {
            cli_error("no space was freed in %s; delete %s/snapshots/%08" PRIu64 " if it stays unreadable",
                      p->archive->path, p->archive->path, p->archive->numbers[index]);
        }
        return false;
    }
    if (purpose == RETENTION_CHECK_KEPT) {
        mark_used(p, p->snapshot.catalog);
    }
    p->purpose = purpose;
    p->visit = visit;
    p->arg = arg;
    catalog_each_version(&p->catalog, pass_version, p);
    *out = (struct retention_snapshot){.loss_stamp = p->snapshot.loss_stamp, .has_gaps = p->snapshot.has_gaps};
    return true;
}

static bool verify_version(void *ctx, const struct retention_version *version) {
    struct pruner *p = ctx;
    return verifier_check(&p->verifier, p->archive->numbers[p->index], version->name, p->version, version->is_current);
}

/* ---- its result ---- */

static int carry_out(struct pruner *p, const struct retention_verdict *verdicts, bool may_sweep) {
    struct archive *archive = p->archive;
    bool *kept = calloc(archive->count, sizeof(*kept));
    bool any_corrupt = false;
    size_t held = 0;
    CHECK(kept);
    for (size_t i = 0; i < archive->count; i++) {
        kept[i] = verdicts[i].reason != RETENTION_EXPIRED;
        any_corrupt |= verdicts[i].is_corrupt;
        held += verdicts[i].precedes_loss;
    }
    if (held > 0) {
        cli_note("the swarm may have lost data, so %zu earlier %s kept until 'shoal lost --accept'", held,
                 held == 1 ? "snapshot is" : "snapshots are");
    }

    int rc = saved_snapshots_trim(archive, kept);
    free(kept);
    if (rc == CLI_DONE && may_sweep) {
        rc = blocks_sweep(archive, is_used, &p->verifier.marks);
    }
    if (any_corrupt) {
        cli_error("%s has corrupt snapshots, which --keep does not count", archive->path);
        maintain_advise(archive, verdicts[archive->count - 1].is_corrupt);
        return CLI_FAILED;
    }
    return rc;
}

int maintain_prune(struct archive *archive, struct saved_retention retention, const struct retention_evidence *evidence,
                   bool is_disk_full) {
    struct pruner p = {.archive = archive};
    struct retention_date *dates = retention.keeps_days ? read_dates(archive) : NULL;
    const struct retention_input input = {.count = archive->count,
                                          .keep = retention.keep,
                                          .dates = dates,
                                          .is_disk_full = is_disk_full,
                                          .evidence = *evidence,
                                          .read = read_versions,
                                          .is_intact = verify_version,
                                          .ctx = &p};
    struct retention_verdict *verdicts = calloc(archive->count, sizeof(*verdicts));
    CHECK(verdicts);
    verifier_init(&p.verifier, archive);
    p.verifier.catalog = &p.catalog;
    if (!retention_is_in_doubt(evidence)) {
        trust_shared_blocks(&p, &input);
    }
    const bool may_sweep = retention_decide(&input, verdicts);
    unload(&p);
    progress_clear(&p.verifier.progress);

    const int rc = carry_out(&p, verdicts, may_sweep);
    verifier_release(&p.verifier);
    free(verdicts);
    free(dates);
    return rc;
}

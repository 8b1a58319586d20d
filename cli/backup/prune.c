/* Retention. From the newest snapshot on, all stay until `keep` of them have verified. An older one stays only if it
 * has the last good copy of a version that one of those lacks: the same content under any name, or the newest readable
 * version of a name whose current one is lost. While a loss is pending, so do all snapshots from before it.
 *
 * The verification skips the blocks that all removable snapshots share, so that its cost follows the changes (I19). If
 * such a block is corrupt, so is each snapshot that is removed. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/maintain.h"
#include "cli/term/command.h"
#include "crypto/check.h"

/* The marks of a content or a name. Only those that some snapshot has lost are tracked. */
enum {
    LOSS_KNOWN = 1,
    LOSS_WANTED = 2, /* a recent snapshot lacks it */
    LOSS_HELD = 4    /* an intact version that stays has it */
};

struct pruner {
    struct verifier verifier; /* MARK_USED is on the blocks of the snapshots that stay */
    struct digest_map losses;
    bool has_wanted;
    uint64_t loss_stamp, held;      /* the second counts the snapshots from before that loss */
    uint64_t number;                /* of the snapshot that is being visited */
    bool is_corrupt, has_last_copy; /* of that snapshot */
    bool has_gaps;                  /* likewise; it then does not count towards `keep` */
    bool verifies;                  /* there are more than `keep` snapshots */
    bool has_unreadable;            /* among those that stay */
    bool is_recent;                 /* fewer than `keep` newer ones have verified */
};

static bool load(const struct archive *archive, uint64_t number, struct saved_snapshot *snapshot,
                 struct catalog *catalog) {
    catalog_init(catalog, archive);
    return saved_snapshot_read(archive, number, snapshot) == CLI_DONE &&
           catalog_load(archive, snapshot, catalog) == CLI_DONE;
}

/* Returns false if the snapshot is unreadable or skipped. */
static bool visit_versions(struct pruner *p, uint64_t number, bool only_with_losses, catalog_visitor *visit) {
    const struct archive *archive = p->verifier.archive;
    struct saved_snapshot snapshot;
    struct catalog catalog;
    bool is_visited = false;
    if (saved_snapshot_read(archive, number, &snapshot) != CLI_DONE) {
        return false;
    }
    if (only_with_losses && snapshot.lost_versions == 0) {
        goto done;
    }
    if (catalog_load(archive, &snapshot, &catalog) != CLI_DONE) {
        goto done;
    }
    catalog_each_version(&catalog, visit, p);
    catalog_clear(&catalog);
    is_visited = true;
done:
    json_decref(snapshot.catalog);
    return is_visited;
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
    struct verifier *verifier = &((struct pruner *)ctx)->verifier;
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

static void note_loss(void *ctx, const char *name, const struct saved_version *version, bool is_current) {
    struct pruner *p = ctx;
    struct digest name_digest;
    (void)is_current;
    if (version->is_lost) {
        digest_of(name, strlen(name), &name_digest);
        *digest_map_at(&p->losses, &version->swarm_digest) = LOSS_KNOWN;
        *digest_map_at(&p->losses, &name_digest) = LOSS_KNOWN;
    }
}

static void mark_held(struct pruner *p, const struct digest *digest) {
    if (digest_map_get(&p->losses, digest) != 0) {
        *digest_map_at(&p->losses, digest) |= LOSS_HELD;
    }
}

static bool is_missed(const struct pruner *p, const struct digest *digest) {
    return (digest_map_get(&p->losses, digest) & (LOSS_WANTED | LOSS_HELD)) == LOSS_WANTED;
}

static void find_last_copy(void *ctx, const char *name, const struct saved_version *version, bool is_current) {
    struct pruner *p = ctx;
    struct digest name_digest;
    digest_of(name, strlen(name), &name_digest);
    if (p->has_last_copy || version->is_lost || version->is_marker) {
        return;
    }
    if (!is_missed(p, &name_digest) && !is_missed(p, &version->swarm_digest)) {
        return;
    }
    if (verifier_check(&p->verifier, p->number, name, version, is_current)) {
        char plain[SHOAL_NAME_MAX + 1];
        cli_note("snapshot %" PRIu64 " is kept, because it has the last good copy of %s", p->number,
                 saved_keys_show_name(&p->verifier.keys, p->verifier.catalog, name, plain));
        p->has_last_copy = true;
    }
}

static void keep_version(void *ctx, const char *name, const struct saved_version *version, bool is_current) {
    struct pruner *p = ctx;
    struct digest name_digest;
    digest_of(name, strlen(name), &name_digest);
    mark_used(p, version->blocks);
    if (p->verifies && !verifier_check(&p->verifier, p->number, name, version, is_current)) {
        p->is_corrupt = true;
    } else if (version->is_lost && p->is_recent) {
        *digest_map_at(&p->losses, &version->swarm_digest) |= LOSS_WANTED;
        if (is_current) {
            *digest_map_at(&p->losses, &name_digest) |= LOSS_WANTED;
        }
        p->has_wanted = true;
    } else if (!version->is_lost && !version->is_marker) {
        mark_held(p, &version->swarm_digest);
        mark_held(p, &name_digest);
    }
}

/* Returns whether the snapshot stays. One that fails to load stays, because the failure may be temporary. */
static bool visit_saved_snapshot(struct pruner *p, const struct archive *archive, uint64_t number) {
    struct saved_snapshot snapshot;
    struct catalog catalog;
    p->has_gaps = false;
    p->number = number;
    p->is_corrupt = p->has_last_copy = false;
    if (!p->is_recent && !p->has_wanted && p->loss_stamp == 0) {
        return false;
    }
    p->verifier.catalog = &catalog;
    if (!load(archive, number, &snapshot, &catalog)) {
        cli_error("no space was freed in %s; delete %s/snapshots/%08" PRIu64 " if it stays unreadable", archive->path,
                  archive->path, number);
        p->is_corrupt = p->has_unreadable = true;
    } else if (p->is_recent) {
        p->has_gaps = snapshot.has_gaps;
    } else {
        catalog_each_version(&catalog, find_last_copy, p);
    }

    bool stays = p->is_recent || p->is_corrupt || p->has_last_copy;
    if (!p->is_corrupt && p->loss_stamp != 0 && snapshot.loss_stamp != p->loss_stamp) {
        stays = true;
        p->held++;
    }
    if (stays) {
        mark_used(p, snapshot.catalog);
        catalog_each_version(&catalog, keep_version, p);
    }
    p->verifier.catalog = NULL;
    catalog_clear(&catalog);
    json_decref(snapshot.catalog);
    return stays;
}

int maintain_prune(struct archive *archive, uint64_t keep, uint64_t loss_stamp) {
    struct pruner p = {.verifies = archive->count > keep, .loss_stamp = loss_stamp};
    bool *kept = calloc(archive->count, sizeof(*kept));
    bool any_corrupt = false, is_newest_corrupt = false;
    uint64_t verified = 0;
    CHECK(kept && keep > 0);
    verifier_init(&p.verifier, archive);

    for (size_t i = 0; p.verifies && i < archive->count; i++) {
        const bool is_removable = i < archive->count - keep;
        if (is_removable && visit_versions(&p, archive->numbers[i], false, count_shared)) {
            p.verifier.trusted_shares++;
        }
        (void)visit_versions(&p, archive->numbers[i], true, note_loss);
    }

    for (size_t i = archive->count; i-- > 0;) {
        p.is_recent = verified < keep;
        kept[i] = visit_saved_snapshot(&p, archive, archive->numbers[i]);
        if (p.is_corrupt) {
            any_corrupt = true;
            is_newest_corrupt |= i == archive->count - 1;
        } else if (!p.has_gaps) {
            verified++;
        }
    }
    progress_clear(&p.verifier.progress);
    if (p.held > 0) {
        cli_note("the swarm may have lost data, so %" PRIu64 " earlier snapshots are kept until 'shoal lost --accept'",
                 p.held);
    }

    int rc = saved_snapshots_trim(archive, kept);
    if (rc == CLI_DONE && !p.has_unreadable) {
        rc = blocks_sweep(archive, is_used, &p.verifier.marks);
    }
    if (any_corrupt) {
        cli_error("%s has corrupt snapshots, which --keep does not count", archive->path);
        maintain_advise(archive, is_newest_corrupt);
    }
    verifier_release(&p.verifier);
    digest_map_clear(&p.losses);
    free(kept);
    return any_corrupt ? CLI_FAILED : rc;
}

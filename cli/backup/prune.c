/* Retention. From the newest snapshot on, all stay until `keep` of them have verified. An older one stays only if it
 * has the last good copy of a version that one of those lacks: the same content under any name, or the newest readable
 * version of a name whose current one is lost.
 *
 * The verification skips the blocks that all removable snapshots share, so that its cost follows the changes (I19). If
 * such a block is corrupt, so is each snapshot that is removed. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/maintain.h"
#include "cli/term/command.h"
#include "crypto/check.h"

struct pruner {
    struct verifier verifier;
    struct digest_set *used;          /* the blocks of the snapshots that stay */
    struct digest_set *wanted, *held; /* contents and names: of lost versions, and of intact ones that stay */
    uint64_t number;                  /* of the snapshot that is being visited */
    bool is_corrupt, has_last_copy;   /* of that snapshot */
    bool verifies;                    /* there are more than `keep` snapshots */
    bool has_unreadable;              /* among those that stay */
    bool is_recent;                   /* fewer than `keep` newer ones have verified */
};

static bool load(const struct archive *a, uint64_t number, struct saved_snapshot *s, struct catalog *c) {
    *c = (struct catalog){0};
    return snapshot_read(a, number, s) == CLI_DONE && catalog_load(a, s, c) == CLI_DONE;
}

/* Adds the blocks that are also in `within`, or all if that is NULL. */
static void add_blocks(struct digest_set **set, const json_t *blocks, struct digest_set *const *within) {
    struct digest d;
    for (size_t i = 0; i < json_array_size(blocks); i++) {
        if (record_get_digest(json_array_get(blocks, i), &d) && (!within || digest_set_find(*within, &d, NULL))) {
            digest_set_add(set, &d, 0);
        }
    }
}

struct intersection {
    struct digest_set *before, *after;
    bool has_before;
};

static void intersect(void *ctx, const char *name, const struct saved_version *v, bool is_current) {
    struct intersection *x = ctx;
    (void)name;
    (void)is_current;
    add_blocks(&x->after, v->blocks, x->has_before ? &x->before : NULL);
}

/* Returns the blocks that the oldest `count` snapshots share, as far as those are readable. */
static struct digest_set *shared_blocks(const struct archive *a, size_t count) {
    struct intersection x = {0};
    for (size_t i = 0; i < count; i++) {
        struct saved_snapshot s;
        struct catalog c;
        if (load(a, a->numbers[i], &s, &c)) {
            catalog_each_version(&c, intersect, &x);
            digest_set_clear(&x.before);
            x = (struct intersection){.before = x.after, .has_before = true};
        }
        catalog_clear(&c);
        json_decref(s.catalog);
    }
    return x.before;
}

static bool is_missed(const struct pruner *p, const struct digest *d) {
    return digest_set_find(p->wanted, d, NULL) && !digest_set_find(p->held, d, NULL);
}

static void find_last_copy(void *ctx, const char *name, const struct saved_version *v, bool is_current) {
    struct pruner *p = ctx;
    struct digest name_digest;
    digest_of(name, strlen(name), &name_digest);
    if (!p->has_last_copy && !v->is_lost && !v->is_marker &&
        (is_missed(p, &name_digest) || is_missed(p, &v->swarm_digest)) &&
        verifier_check(&p->verifier, p->number, name, v, is_current)) {
        cli_error("note: snapshot %" PRIu64 " is kept, because it has the last good copy of %s", p->number, name);
        p->has_last_copy = true;
    }
}

static void keep_version(void *ctx, const char *name, const struct saved_version *v, bool is_current) {
    struct pruner *p = ctx;
    struct digest name_digest;
    digest_of(name, strlen(name), &name_digest);
    add_blocks(&p->used, v->blocks, NULL);
    if (p->verifies && !verifier_check(&p->verifier, p->number, name, v, is_current)) {
        p->is_corrupt = true;
    } else if (v->is_lost && p->is_recent) {
        digest_set_add(&p->wanted, &v->swarm_digest, 0);
        digest_set_add(&p->wanted, is_current ? &name_digest : &v->swarm_digest, 0);
    } else if (!v->is_lost && !v->is_marker) {
        digest_set_add(&p->held, &v->swarm_digest, 0);
        digest_set_add(&p->held, &name_digest, 0);
    }
}

/* Returns whether the snapshot stays. An unreadable one may become readable again. */
static bool visit_snapshot(struct pruner *p, const struct archive *a, uint64_t number) {
    struct saved_snapshot s;
    struct catalog c;
    p->number = number;
    p->is_corrupt = p->has_last_copy = false;
    if (!p->is_recent && !p->wanted) {
        return false;
    }
    if (!load(a, number, &s, &c)) {
        cli_error("no space was freed in %s; delete %s/snapshots/%08" PRIu64 " if it stays unreadable", a->path,
                  a->path, number);
        p->is_corrupt = p->has_unreadable = true;
    } else if (!p->is_recent) {
        catalog_each_version(&c, find_last_copy, p);
    }
    const bool stays = p->is_recent || p->is_corrupt || p->has_last_copy;
    if (stays) {
        add_blocks(&p->used, s.catalog, NULL);
        catalog_each_version(&c, keep_version, p);
    }
    catalog_clear(&c);
    json_decref(s.catalog);
    return stays;
}

int maintain_prune(struct archive *a, uint64_t keep) {
    struct pruner p = {.verifies = a->count > keep};
    bool *kept = calloc(a->count, sizeof(*kept)), any_corrupt = false;
    uint64_t verified = 0;
    CHECK(kept && keep > 0);
    verifier_init(&p.verifier, a);
    p.verifier.trusted = p.verifies ? shared_blocks(a, a->count - keep) : NULL;
    for (size_t i = a->count; i-- > 0;) {
        p.is_recent = verified < keep;
        kept[i] = visit_snapshot(&p, a, a->numbers[i]);
        verified += !p.is_corrupt;
        any_corrupt = any_corrupt || p.is_corrupt;
    }
    verifier_release(&p.verifier);
    int rc = snapshots_trim(a, kept);
    rc = rc || p.has_unreadable ? rc : blocks_sweep(a, p.used);
    if (any_corrupt) {
        cli_error("%s has corrupt snapshots, which --keep does not count; 'shoal backup --full' repairs the files that "
                  "the swarm still has",
                  a->path);
    }
    digest_set_clear(&p.used);
    digest_set_clear(&p.wanted);
    digest_set_clear(&p.held);
    free(kept);
    return any_corrupt ? CLI_FAILED : rc;
}

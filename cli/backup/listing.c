#include "cli/backup/listing.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/connect.h"
#include "crypto/check.h"
#include "crypto/errors.h"

static struct listed_name *find(struct listed_name *table, const char *name) {
    struct listed_name *n = NULL;
    HASH_FIND_STR(table, name, n);
    return n;
}

const struct listed_name *listing_find(struct listed_name *table, const char *name) {
    return find(table, name);
}

static struct listed_name *find_or_add(struct listed_name **table, const char *name) {
    struct listed_name *n = find(*table, name);
    if (!n) {
        n = calloc(1, sizeof(*n));
        CHECK(n);
        n->name = strdup(name);
        CHECK(n->name);
        HASH_ADD_KEYPTR(hh, *table, n->name, strlen(n->name), n);
    }
    return n;
}

/* A listing starts a name again if its cursor is removed. The versions after a repeated one then follow again. */
static bool rewind_to(struct listed_name *n, const struct shoal_version *old) {
    for (size_t i = n->exists ? 1 : 0; i < n->count; i++) {
        if (memcmp(&n->versions[i].version, old, sizeof(*old)) == 0) {
            n->count = i + 1;
            return true;
        }
    }
    return false;
}

/* The old versions of long names are not listed next to their name. */
static void add_version(struct listed_name *n, const struct shoal_file *f) {
    if (f->is_old && rewind_to(n, &f->version)) {
        return;
    }
    struct listed_version *versions = reallocarray(n->versions, n->count + 1, sizeof(*versions));
    CHECK(versions);
    n->versions = versions;
    size_t at = f->is_old ? n->count : 0;
    memmove(versions + at + 1, versions + at, (n->count++ - at) * sizeof(*versions));
    versions[at] = (struct listed_version){.version = f->version,
                                           .size = f->size,
                                           .modified_ms = f->modified_ms,
                                           .revision = f->revision,
                                           .is_marker = f->is_marker};
    memcpy(versions[at].digest.bytes, f->digest.bytes, DIGEST_SIZE);
    n->exists = n->exists || (!f->is_old && !f->is_marker);
}

/* Current and old versions are read at different times. If the current one is among the old ones, it was replaced in
 * between, and the versions before it in the list are from after that. */
static void drop_later_versions(struct listed_name *n) {
    for (size_t i = 1; n->exists && i < n->count; i++) {
        if (memcmp(&n->versions[i].version, &n->versions[0].version, sizeof(struct shoal_version)) == 0) {
            n->count -= i;
            memmove(n->versions, n->versions + i, n->count * sizeof(*n->versions));
            break;
        }
    }
}

int listing_add_bucket(struct shoal *s, const char *bucket, bool is_versioned, struct listed_name **table) {
    char prefix[SHOAL_BUCKET_MAX + 2];
    const struct shoal_file *f;
    int rc;
    (void)snprintf(prefix, sizeof(prefix), "%s/", bucket);
    struct listed_name *before = *table ? ELMT_FROM_HH((*table)->hh.tbl, (*table)->hh.tbl->tail) : NULL;
    struct shoal_op *op = shoal_list(s, prefix, SHOAL_OPTIONS(shoal_list_options, .old_versions = true));
    while ((rc = shoal_file_next(op, &f)) == 0) {
        add_version(find_or_add(table, f->name), f);
    }
    for (struct listed_name *n = before ? before->hh.next : *table; n; n = n->hh.next) {
        n->is_versioned = is_versioned;
        drop_later_versions(n);
    }
    rc = cli_report(op, rc);
    shoal_op_free(op);
    return rc;
}

bool status_is_corrupt(int status) {
    return status == ERR_CORRUPT || status == ERR_DAMAGED;
}

void listing_clear(struct listed_name **table) {
    struct listed_name *n = *table;
    HASH_CLEAR(hh, *table);
    for (struct listed_name *next; n; n = next) {
        next = n->hh.next;
        free(n->name);
        free(n->versions);
        free(n);
    }
}

/* Merges a space. It gets the keys that it lacks. The saved values of the others go to the space NAME.conflict-TAG. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/merge/merge.h"
#include "cli/gateways/etcd/hidden_keys.h"
#include "cli/term/unsaved_spaces.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "node/base/service_removals.h"

#define KEYS_NAMED_MAX 5 /* of the added keys of a space, in the report */

struct space_merger {
    struct histories *h;
    char conflicts[SHOAL_SPACE_NAME_MAX + 1]; /* the name of that space */
    atomic_uint_fast64_t added;
};

enum key_state { KEY_ADDED, KEY_SAME, KEY_DIFFERS };

/* The state of running programs means nothing in another history, and the S3 settings have their own steps. */
bool histories_space_has_data(const char *space) {
    static const char *const prefixes[] = {"barrier/",   "elect/",     "known-service/",
                                           "lock/",      "s3-system/", "service/",
                                           "semaphore/", LOAD_SPACE,   SERVICE_REMOVALS_SPACE};
    for (size_t i = 0; i < COUNT_OF(prefixes); i++) {
        if (starts_with(space, prefixes[i])) {
            return false;
        }
    }
    return !sync_is_space(space); /* A backup by release 0.8.0 includes it. */
}

/* If the space has the key, *ret_changes counts its changes since its creation. */
static int add_key(const struct histories *h, struct shoal *shoal, const char *space, const struct catalog_item *item,
                   enum key_state *out, uint64_t *ret_changes) {
    char value[SHOAL_VALUE_MAX];
    size_t size;
    const struct shoal_key *present;
    CHECK(record_get_bytes(json_object_get(item->value, "value"), value, sizeof(value), &size));
    struct shoal_op *op = shoal_kv_get(shoal, space, item->part, NULL);
    const int status = shoal_key_next(op, &present);
    *out = KEY_ADDED;
    if (status == 0) {
        *out = present->value_size == size && memcmp(present->value, value, size) == 0 ? KEY_SAME : KEY_DIFFERS;
        *ret_changes = present->version - 1;
    }
    TRY(cli_end_lookup(op, status));
    if (*out != KEY_ADDED || h->dry_run) {
        return CLI_DONE;
    }
    return cli_finish(
        shoal_kv_put(shoal, space, item->part, value, size, SHOAL_OPTIONS(shoal_write_options, .if_absent = true)));
}

static int merge_key(void *ctx, struct shoal *shoal, const struct catalog_item *item) {
    struct space_merger *m = ctx;
    enum key_state state;
    uint64_t changes = 0;
    TRY(add_key(m->h, shoal, item->name, item, &state, &changes));
    if (state == KEY_ADDED && m->added++ < KEYS_NAMED_MAX) {
        histories_note(m->h, NOTE_ADDED, "space", item->name, "the key %s", item->part);
    }
    if (state != KEY_DIFFERS) {
        return CLI_DONE;
    }
    TRY(add_key(m->h, shoal, m->conflicts, item, &state, &(uint64_t){0}));
    histories_note(m->h, NOTE_CONFLICT, "space", item->name,
                   "the %s's value of %s %s in the space %s; the swarm's has had %" PRIu64
                   " change%s since its creation",
                   histories_source(m->h), item->part, m->h->dry_run ? "would be" : "is now", m->conflicts, changes,
                   changes == 1 ? "" : "s");
    return CLI_DONE;
}

static int has_etcd_gateway(struct shoal *shoal, const char *space, bool *out) {
    const struct shoal_key *member;
    struct shoal_op *op = shoal_kv_list(shoal, space, ETCD_MEMBER_PREFIX, NULL);
    const int status = shoal_key_next(op, &member);
    *out = status == 0;
    return cli_end_lookup(op, status);
}

static int create_if_missing(struct shoal *shoal, const struct catalog_item *item) {
    const struct shoal_key *key;
    struct shoal_space_options settings;
    struct shoal_op *op = shoal_kv_list(shoal, item->name, "", NULL);
    const int status = shoal_key_next(op, &key);
    TRY(cli_end_lookup(op, status));
    if (status != SHOAL_ERR_NOT_FOUND) {
        return CLI_DONE;
    }
    CHECK(catalog_get_space(item->value, &settings));
    return cli_finish(shoal_space_set(shoal, item->name, &settings));
}

static int merge_keys(struct histories *h, const char *name) {
    char suffix[MERGE_SUFFIX_SIZE];
    struct space_merger m = {.h = h};
    struct catalog_work work = {.args = h->params->args, .workers_max = PARTIAL_WORKERS, .work = merge_key, .ctx = &m};
    struct digest tag;
    const struct digest_part parts[] = {{&h->params->snapshot->id, sizeof(tag)}, {name, strlen(name)}};
    digest_of_parts(parts, COUNT_OF(parts), &tag);
    histories_suffix("conflict", &tag, suffix);
    size_t size = strnlen(name, sizeof(m.conflicts) - sizeof(suffix));
    while ((name[size] & 0xc0) == 0x80) { /* within a character */
        size--;
    }
    memcpy(mempcpy(m.conflicts, name, size), suffix, sizeof(suffix));

    char *prefix = load_keys_prefix(name);
    const int rc = catalog_each_item(h->params->catalog, prefix, &work);
    free(prefix);
    h->space_keys += m.added;
    if (m.added > KEYS_NAMED_MAX) {
        histories_note(h, NOTE_ADDED, "space", name, "%" PRIu64 " keys, among them these", (uint64_t)m.added);
    }
    return rc;
}

int histories_merge_space(struct histories *h, const struct catalog_item *item) {
    bool is_served;
    if (!histories_space_has_data(item->name)) {
        return CLI_DONE;
    }
    if (starts_with(item->name, "jobs/")) {
        histories_note(h, NOTE_LEFT_OUT, "space", item->name, "submit the jobs again that this pool lacks");
        return CLI_DONE;
    }
    TRY(has_etcd_gateway(h->params->shoal, item->name, &is_served));
    if (is_served) {
        histories_note(h, NOTE_LEFT_OUT, "space", item->name,
                       "an etcd gateway serves it; stop its gateways, and merge again or restore it with --space");
        h->is_incomplete = true;
        return CLI_DONE;
    }
    if (!h->dry_run) {
        TRY(create_if_missing(h->params->shoal, item));
    }
    return merge_keys(h, item->name);
}

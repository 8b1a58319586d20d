/* Reading, writing and watching keys. */
#include <stdio.h>

#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "cli/lib/core/spaces/watch.h"

_Static_assert(SHOAL_SPACE_NAME_MAX == SPACE_NAME_MAX && SHOAL_KEY_MAX == SPACE_KEY_MAX &&
                   SHOAL_VALUE_MAX == SPACE_VALUE_MAX && SHOAL_TXN_READ_MAX == SPACE_READ_BYTES_MAX &&
                   SHOAL_LEASES_MAX == SPACE_LEASES_MAX && SHOAL_TTL_MIN_MS == LEASE_LEAST_MS &&
                   SHOAL_TTL_MAX_MS == LEASE_MOST_MS && SHOAL_WAIT_MAX_MS == SPACE_WAIT_MS_MAX,
               "the public limits are those of the protocol");

/* ---- reading ---------------------------------------------------------------------------------------------------- */

struct lib_keys {
    struct shoal_op op;
    struct shoal_key key, previous;
    struct shoal_kv_summary summary;
};
const struct lib_family lib_keys_family = {.size = sizeof(struct lib_keys)};

enum keys_read { READ_KEY, READ_LIST, READ_CHANGES };

static struct client_keys_params keys_params(const char *space, const char *key, const struct shoal_read_options *given,
                                             bool lists) {
    const bool counts = lists && given->count;
    return (struct client_keys_params){
        .space = space,
        .limit = lists && !counts ? given->limit : 0,
        .options = {.value_size_max = (uint32_t)MIN(given->value_size_max, SPACE_VALUE_MAX), .counts = counts},
        .keys = lib_selection(key, lists, lists ? given->end : NULL),
        .revision = given->revision,
        .stale = given->stale,
        .missing = lists ? CLIENT_KEYS_NEED_SPACE : CLIENT_KEYS_NEED_KEY};
}

/* An empty key selects all keys. */
static struct space_keys changed_keys(const char *key, const struct shoal_read_options *given) {
    return lib_selection(key, given->prefix || !key || key[0] == '\0', given->end);
}

static struct shoal_op *read_keys(struct shoal *s, const char *space, const char *key,
                                  const struct shoal_read_options *options, enum keys_read kind) {
    struct shoal_read_options given;
    struct shoal_op *op = lib_begin(s, &lib_keys_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "kv: " LIB_BAD_OPTIONS);
    }
    if (kind != READ_CHANGES) {
        const struct client_keys_params params = keys_params(space, key, &given, kind == READ_LIST);
        return lib_started(op, client_keys(s->core, NULL, &params));
    }
    if (given.wait_ms > SHOAL_WAIT_MAX_MS) {
        return lib_refuse(op, ERR_INVALID, "kv: a wait for changes lasts at most %d ms", SHOAL_WAIT_MAX_MS);
    }

    const struct client_keys_params params = {
        .space = space,
        .keys = changed_keys(key, &given),
        .revision = given.revision,
        .stale = given.local,
        .options = {.previous = given.previous, .wait_ms = (uint32_t)given.wait_ms}};
    return lib_started(op, client_changes(s->core, NULL, &params));
}

struct shoal_op *shoal_kv_get(struct shoal *s, const char *space, const char *key, const struct shoal_read_options *o) {
    return read_keys(s, space, key, o, READ_KEY);
}

struct shoal_op *shoal_kv_list(struct shoal *s, const char *space, const char *key,
                               const struct shoal_read_options *o) {
    return read_keys(s, space, key, o, READ_LIST);
}

struct shoal_op *shoal_kv_changes(struct shoal *s, const char *space, const char *key,
                                  const struct shoal_read_options *o) {
    return read_keys(s, space, key, o, READ_CHANGES);
}

struct shoal_op *shoal_lease_inspect(struct shoal *s, const char *space, uint64_t lease, bool keys) {
    struct shoal_op *op = lib_begin(s, &lib_keys_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_lease_inspect(s->core, NULL, space, lease, keys));
}

/* A previous state and its change are in the same page. */
static int take_key(struct shoal_op *op, void *ret_key) {
    struct lib_keys *k = (struct lib_keys *)op;
    struct space_row row, change;
    TRY(client_keys_next(op->core, &row));
    if (row.step == SPACE_ROW_PREVIOUS) {
        TRY(client_keys_next(op->core, &change));
        TRY(lib_change_of(op, &change, &row, &k->key, &k->previous));
    } else {
        TRY(lib_key_of(op, &row, &k->key));
    }
    *(const struct shoal_key **)ret_key = &k->key;
    return 0;
}

int shoal_key_next(struct shoal_op *op, const struct shoal_key **ret_key) {
    if (op && op->family == &lib_txn_family) {
        return lib_wait(op, &lib_txn_family, lib_txn_take_key, ret_key);
    }
    return lib_wait(op, &lib_keys_family, take_key, ret_key);
}

static int take_revision(struct shoal_op *op, void *out) {
    const struct space_response *page = client_keys_response(op->core);
    *(struct space_response *)out = *page;
    return page->revision != 0 ? 0 : op->core->status;
}

int shoal_kv_revision(struct shoal_op *op, uint64_t *ret_revision, uint64_t *ret_age_ms) {
    struct space_response page;
    TRY(lib_wait(op, &lib_keys_family, take_revision, &page));
    *ret_revision = page.revision;
    if (ret_age_ms) {
        *ret_age_ms = page.age_ms;
    }
    return 0;
}

static int take_summary(struct shoal_op *op, void *out) {
    const struct space_response *page = client_keys_summary(op->core);
    const bool has_page = client_keys_response(op->core)->revision != 0;
    const int status = op->core->status;
    if (page && (status >= 0 || status == page->status || (status == ERR_NOT_FOUND && has_page))) {
        *(struct space_response *)out = *page;
        return 0;
    }
    if (status == 0) {
        return lib_fail(op, ERR_NOT_FOUND, "kv: no such space");
    }
    return status;
}

int shoal_kv_summary(struct shoal_op *op, const struct shoal_kv_summary **ret_summary) {
    struct space_response page;
    TRY(lib_wait(op, &lib_keys_family, take_summary, &page));
    struct lib_keys *k = (struct lib_keys *)op;
    k->summary = (struct shoal_kv_summary){.revision = page.revision,
                                           .latest_revision = page.summary.latest,
                                           .oldest_revision = page.summary.trimmed,
                                           .incarnation = page.incarnation,
                                           .count = page.summary.count,
                                           .more = page.more};
    *ret_summary = &k->summary;
    return 0;
}

static int take_time_left(struct shoal_op *op, void *out) {
    if (op->core->status < 0) {
        return op->core->status;
    }
    return take_summary(op, out);
}

int shoal_lease_time_left(struct shoal_op *op, uint64_t *ret_ttl_ms, uint64_t *ret_left_ms) {
    struct space_response page;
    TRY(lib_wait(op, &lib_keys_family, take_time_left, &page));
    *ret_ttl_ms = page.summary.lasts_ms;
    *ret_left_ms = page.summary.left_ms;
    return 0;
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

/* The order of the steps is part of what an idempotency key identifies, so it is the same in every release. */
static struct shoal_op *write_key(struct shoal *s, const char *space, const char *key, struct space_step change,
                                  const struct shoal_write_options *options) {
    const bool puts = change.kind == SPACE_PUT;
    struct shoal_write_options given;
    struct space_step steps[3] = {change};
    char unmet[CLIENT_ERROR_MAX];
    struct shoal_op *op = lib_begin(s, &lib_txn_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "kv: " LIB_BAD_OPTIONS);
    }

    const bool contradicts = (given.if_absent && given.if_revision) || (given.lease && given.ttl_ms);
    if (!space || !key || contradicts) {
        return lib_refuse(op, ERR_INVALID, "kv: the space or key is NULL, or the options contradict each other");
    }

    struct client_txn_params params = {.space = space, .steps = steps, .count = 1, .id = given.id, .unmet = unmet};
    steps[0].keys = lib_selection(key, !puts && given.prefix, NULL);
    if (puts) {
        steps[0].number = given.ttl_ms ? LEASE_NEW : given.lease;
    }
    if (puts && given.ttl_ms != 0) {
        steps[params.count++] = (struct space_step){
            .when = SPACE_THEN, .kind = SPACE_GRANT, .keys.span = SPACE_PREFIX, .number = given.ttl_ms};
    }
    if (given.if_absent || given.if_revision != 0) {
        steps[params.count++] =
            (struct space_step){.kind = SPACE_IF_CHANGED, .keys.key = steps[0].keys.key, .number = given.if_revision};
    }
    (void)snprintf(unmet, sizeof(unmet), "kv %s %s %s: %s", puts ? "put" : "rm", space, key,
                   given.if_absent ? "the key already exists"
                                   : "the key has changed since that revision, or was removed");
    return lib_txn_started(op, space, client_txn(s->core, NULL, &params));
}

struct shoal_op *shoal_kv_put(struct shoal *s, const char *space, const char *key, const void *value, size_t value_size,
                              const struct shoal_write_options *o) {
    return write_key(s, space, key,
                     (struct space_step){.when = SPACE_THEN, .kind = SPACE_PUT, .value = {value, value_size}}, o);
}

struct shoal_op *shoal_kv_remove(struct shoal *s, const char *space, const char *key,
                                 const struct shoal_write_options *o) {
    return write_key(s, space, key, (struct space_step){.when = SPACE_THEN, .kind = SPACE_REMOVE}, o);
}

/* ---- watching --------------------------------------------------------------------------------------------------- */

struct lib_watch {
    struct shoal_op op;
    struct space_response batch;
    struct rows_reader rows;
    bool in_batch;
    struct shoal_key key;
    struct shoal_watch_event event;
};
static const struct lib_family watch_family = {.size = sizeof(struct lib_watch)};

struct shoal_op *shoal_watch(struct shoal *s, const char *space, const char *key,
                             const struct shoal_read_options *options) {
    struct shoal_read_options given;
    struct shoal_op *op = lib_begin(s, &watch_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "watch: " LIB_BAD_OPTIONS);
    }

    const struct client_watch_params params = {.space = space,
                                               .keys = changed_keys(key, &given),
                                               .revision = given.revision,
                                               .incarnation = given.incarnation};
    return lib_started(op, client_watch(s->core, NULL, &params));
}

/* A batch becomes an optional RESET, its keys, and then PROGRESS or CUT_OFF. Returns the kind, or an error. */
static int next_of_batch(struct lib_watch *w) {
    struct rows_reader rest = w->rows;
    struct space_row row;
    if (!w->in_batch) {
        w->in_batch = true;
        if (client_watch_is_reset(&w->batch)) {
            return SHOAL_WATCH_RESET;
        }
    }

    int rc = rows_next(&rest, &row);
    if (rc == ERR_NOT_FOUND) {
        w->in_batch = false;
        if (w->batch.status == 0) {
            return SHOAL_WATCH_PROGRESS;
        }
        return SHOAL_WATCH_CUT_OFF;
    }
    if (rc != 0) {
        return rc;
    }

    TRY(lib_key_of(&w->op, &row, &w->key));
    w->rows = rest;
    return SHOAL_WATCH_KEY;
}

static int take_event(struct shoal_op *op, void *ret_event) {
    struct lib_watch *w = (struct lib_watch *)op;
    const struct space_response *response = &w->batch;
    if (!w->in_batch) {
        TRY(client_watch_next(op->core, &w->batch, &w->rows));
    }
    const int kind = next_of_batch(w);
    if (kind < 0) {
        return kind;
    }

    w->event = (struct shoal_watch_event){.kind = kind,
                                          .key = kind == SHOAL_WATCH_KEY ? &w->key : NULL,
                                          .since = response->since,
                                          .revision = response->revision,
                                          .incarnation = response->incarnation,
                                          .age_ms = response->age_ms,
                                          .listing = response->held && (response->more || w->in_batch),
                                          .listed = response->held && !response->more && !w->in_batch};
    *(const struct shoal_watch_event **)ret_event = &w->event;
    return 0;
}

int shoal_watch_next(struct shoal_op *op, const struct shoal_watch_event **ret_event) {
    return lib_wait(op, &watch_family, take_event, ret_event);
}

/* Counters, and spaces as a whole. */
#include "cli/lib/core/link/call.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"

/* ---- counters --------------------------------------------------------------------------------------------------- */

static const struct lib_family counter_family = {.size = sizeof(struct shoal_op)};

static struct shoal_op *use_counter(struct shoal *s, const char *name, enum space_action kind, int64_t number,
                                    const struct shoal_counter_options *options) {
    struct shoal_counter_options given;
    struct shoal_op *op = lib_begin(s, &counter_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "counter: " LIB_BAD_OPTIONS);
    }

    const struct client_counter_params params = {.name = name,
                                                 .kind = kind,
                                                 .number = number,
                                                 .least = given.bounded ? given.least : INT64_MIN,
                                                 .most = given.bounded ? given.most : INT64_MAX,
                                                 .id = given.id};
    return lib_started(op, client_counter(s->core, NULL, &params));
}

struct shoal_op *shoal_counter_get(struct shoal *s, const char *name) {
    return use_counter(s, name, SPACE_GET, 0, NULL);
}

struct shoal_op *shoal_counter_add(struct shoal *s, const char *name, int64_t n,
                                   const struct shoal_counter_options *o) {
    return use_counter(s, name, SPACE_ADD, n, o);
}

struct shoal_op *shoal_counter_set(struct shoal *s, const char *name, int64_t n,
                                   const struct shoal_counter_options *o) {
    return use_counter(s, name, SPACE_PUT, n, o);
}

struct counter_result {
    int64_t value;
    uint64_t revision;
};

static int take_value(struct shoal_op *op, void *out) {
    struct counter_result *result = out;
    if (op->core->status == 0) {
        result->value = client_counter_value(op->core, &result->revision);
    }
    return op->core->status;
}

int shoal_counter_value(struct shoal_op *op, int64_t *ret_value, uint64_t *ret_revision) {
    struct counter_result result = {0};
    TRY(lib_wait(op, &counter_family, take_value, &result));
    *ret_value = result.value;
    if (ret_revision) {
        *ret_revision = result.revision;
    }
    return 0;
}

/* ---- spaces ----------------------------------------------------------------------------------------------------- */

struct lib_spaces {
    struct shoal_op op;
    struct shoal_space space;
};
static const struct lib_family spaces_list_family = {.size = sizeof(struct lib_spaces)};

struct shoal_op *shoal_space_list(struct shoal *s) {
    struct shoal_op *op = lib_begin(s, &spaces_list_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_spaces(s->core, NULL));
}

struct shoal_op *shoal_space_list_current(struct shoal *s) {
    struct shoal_op *op = lib_begin(s, &spaces_list_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_spaces_current(s->core, NULL));
}

struct shoal_op *shoal_space_stat(struct shoal *s, const char *space) {
    struct shoal_op *op = lib_begin(s, &spaces_list_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_space_stat(s->core, NULL, space));
}

static int take_space(struct shoal_op *op, void *ret_space) {
    struct lib_spaces *l = (struct lib_spaces *)op;
    struct client_space row;

    TRY(client_spaces_next(op->core, &row));
    TRY(lib_scratch_reset(op, row.name.size + 1));
    const char *name = lib_scratch_text(op, row.name.bytes, row.name.size);
    const struct space_history most = space_history_in_effect(&row.state.history);
    l->space =
        (struct shoal_space){.name = name,
                             .keys = row.state.keys,
                             .bytes = row.state.bytes,
                             .quota_bytes = row.state.bytes_max,
                             .revision = row.state.revision,
                             .incarnation = row.state.incarnation,
                             .oldest_revision = row.state.trimmed,
                             .history_changes = row.state.changes,
                             .history_bytes = row.state.past_bytes,
                             .leases = row.state.leases,
                             .late_expiries = row.state.late_ends,
                             .watchers = row.watchers,
                             .history_ms_max = most.ms,
                             .history_changes_max = most.changes,
                             .history_bytes_max = most.bytes,
                             .has_history_settings = !schema_is_blank(&space_history_schema, &row.state.history)};
    *(const struct shoal_space **)ret_space = &l->space;
    return 0;
}

int shoal_space_next(struct shoal_op *op, const struct shoal_space **ret_space) {
    return lib_wait(op, &spaces_list_family, take_space, ret_space);
}

struct shoal_op *shoal_space_set_quota(struct shoal *s, const char *space, uint64_t bytes) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    if (bytes == 0) {
        return lib_refuse(op, ERR_INVALID, "space set: the quota must be above 0");
    }
    return lib_started(op, client_space_set_quota(s->core, NULL, space, bytes));
}

struct shoal_op *shoal_space_set(struct shoal *s, const char *space, const struct shoal_space_options *options) {
    struct shoal_space_options given;
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "space set: " LIB_BAD_OPTIONS);
    }
    const struct space_history history = {given.history_ms, given.history_changes, given.history_bytes};
    return lib_started(op, client_space_set(s->core, NULL, space, given.quota_bytes, &history));
}

struct shoal_op *shoal_space_compact(struct shoal *s, const char *space, uint64_t revision) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_space_compact(s->core, NULL, space, revision));
}

struct shoal_op *shoal_space_raise(struct shoal *s, const char *space) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_space_raise(s->core, NULL, space));
}

static const struct lib_family term_family = {.size = sizeof(struct shoal_op)};

struct shoal_op *shoal_space_term(struct shoal *s, const char *space) {
    struct shoal_op *op = lib_begin(s, &term_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_space_term(s->core, NULL, space));
}

static int take_term(struct shoal_op *op, void *ret_term) {
    const struct client_message *message;
    TRY(client_call_next(op->core, &message, NULL));
    *(uint64_t *)ret_term = message->u.term;
    return 0;
}

int shoal_space_term_result(struct shoal_op *op, uint64_t *ret_term) {
    return lib_wait(op, &term_family, take_term, ret_term);
}

struct shoal_op *shoal_space_remove(struct shoal *s, const char *space, bool with_keys) {
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    if (with_keys) {
        return lib_started(op, client_space_remove_all(s->core, NULL, space));
    }
    return lib_started(op, client_space_remove(s->core, NULL, space));
}

/* Operations on spaces: transactions, reads, watches and leases. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/wire/name.h"
#include "node/service/operation_internal.h"

_Static_assert(CLIENT_LIST_MAX <= SPACES_PAGE_MAX, "a page of spaces is one of the group's");

/* ---- errors ------------------------------------------------------------------------------------------------------ */

static const char *reason_of(int status) {
    switch (status) {
    case ERR_PRECONDITION:
        return "the value is not a number, or the result would be out of bounds; nothing was changed";
    case ERR_EXPIRED:
        return "the lease has expired, and its keys were deleted";
    case ERR_STALE:
        return "that revision is no longer kept; read the current revision instead";
    case ERR_NOT_FOUND:
        return "no such space";
    default:
        return err_text(status);
    }
}

static void refuse(struct service_request *r, int status) {
    request_refuse(r, status, reason_of(status));
}

/*
 * Validates the name and the key range, or refuses the request. Spaces follow the naming rules of files, so that one
 * prefix right covers both.
 */
static bool validate_request(struct service_request *r, const struct client_message *message) {
    struct name name;
    bool valid =
        name_parse(message->u.space.name.bytes, message->u.space.name.size, &name) == 0 && !name_has_controls(&name);
    bool is_query = message->kind == CLIENT_KEYS || message->kind == CLIENT_WATCH;
    if (!valid) {
        request_refuse(r, ERR_INVALID,
                       "invalid space name: it must be a file name of at most 96 bytes, without control characters");
        return false;
    }
    if (is_query && !space_keys_valid(&message->u.space.keys)) {
        request_refuse(r, ERR_INVALID, "invalid key or range: the end of a range must sort after its start");
        return false;
    }
    return true;
}

/* ---- single requests --------------------------------------------------------------------------------------------- */

static void send_rows(struct service_request *r, enum client_kind kind, const struct space_response *response,
                      struct rows_reader *rows, bool last) {
    struct space_row *all = calloc(rows->left + 1, sizeof(*all));
    uint32_t count = 0;
    const struct client_message m = {.kind = kind, .u.answer = *response};
    CHECK(all);
    while (rows_next(rows, &all[count]) == 0) {
        count++;
    }
    if (last) {
        request_reply_rows(r, &m, all, count);
    } else {
        request_respond_rows(r, &m, all, count);
    }
    free(all);
}

static void space_responded(void *ctx, int status, const struct space_response *response, struct rows_reader *rows) {
    char reason[SPACE_REASON_SIZE];
    if (response && status == ERR_INVALID) {
        (void)snprintf(reason, sizeof(reason), "that revision does not exist yet: the space is at revision %" PRIu64,
                       response->revision);
        request_refuse(ctx, status, reason);
    } else if (response && status && space_excess_reason(*rows, reason)) {
        request_refuse(ctx, status, reason);
    } else if (status) {
        refuse(ctx, status);
    } else {
        send_rows(ctx, CLIENT_SPACE_REPLY, response, rows, true);
    }
}

static void keys_begin(struct service_request *r, const struct client_message *message) {
    const struct query q = {.space = message->u.space.name,
                            .keys = message->u.space.keys,
                            .after_key = message->u.space.after,
                            .revision = message->u.space.revision,
                            .limit = message->u.space.limit};
    if (validate_request(r, message)) {
        spaces_read(r->node->spaces, &q, message->u.space.stale ? SPACES_STALE : SPACES_NOW, space_responded, r);
    }
}

static void reply_status(void *ctx, int status) {
    const struct files_result result = {0};
    if (status) {
        refuse(ctx, status);
    } else {
        request_result(ctx, &result);
    }
}

static void renew_begin(struct service_request *r, const struct client_message *message) {
    if (validate_request(r, message)) {
        spaces_renew(r->node->spaces, message->u.space.name, message->u.space.lease, reply_status, r);
    }
}

static void settings_applied(void *ctx, int status) {
    if (status == ERR_PRECONDITION) {
        request_refuse(ctx, status,
                       "the space still has keys or leases; use 'shoal space rm --all' to remove the keys too");
    } else {
        reply_status(ctx, status);
    }
}

static void set_begin(struct service_request *r, const struct client_message *message) {
    if (validate_request(r, message)) {
        spaces_set(r->node->spaces, message->u.space.name, message->u.space.bytes_max, message->u.space.removes,
                   settings_applied, r);
    }
}

/* ---- transactions ------------------------------------------------------------------------------------------------ */

static void transaction_ended(void *ctx, int status, const struct space_response *response, struct rows_reader *rows) {
    if (status == 0 && !response->held) {
        audit_unmet(ctx);
    }
    if (status == ERR_UNAVAILABLE) {
        request_refuse(ctx, ERR_UNSURE,
                       "no quorum responded before the timeout: the change may have been applied, or may still be");
    } else {
        space_responded(ctx, status, response, rows);
    }
}

static void transact_begin(struct service_request *r, const struct client_message *message) {
    static const struct idempotency_key no_key;
    if (!validate_request(r, message)) {
        return;
    }
    /* The result for an id or a key is stored for a day, so a client that may only read could fill the disks with them.
     * Its id and key are dropped, which is safe because a read can be repeated. */
    if (r->may_change_space) {
        r->work = spaces_transact(r->node->spaces, message->u.space.name, message->u.space.once, &r->channel->key,
                                  transaction_ended, r);
    } else {
        r->work = spaces_transact(r->node->spaces, message->u.space.name, 0, &no_key, transaction_ended, r);
    }
}

static void transact_input(struct service_request *r, const struct client_message *message) {
    if (message->kind == CLIENT_DATA) {
        spaces_add_steps(r->work, message->u.data.bytes, message->u.data.size);
        return;
    }
    int rc = spaces_end_steps(r->work);
    if (rc == ERR_NOMEM) {
        refuse(r, rc);
    } else if (rc) {
        request_refuse(
            r, ERR_INVALID,
            "invalid transaction: the limits are 128 operations and 128 KiB, and no key may be written twice");
    }
}

static size_t transact_held(const struct service_request *r) {
    return spaces_steps_held(r->work);
}

static void transact_abandon(struct service_request *r) {
    spaces_forget(r->work);
}

/* ---- watches ----------------------------------------------------------------------------------------------------- */

static void changes_received(void *ctx, int status, const struct space_response *response, struct rows_reader *rows) {
    struct service_request *r = ctx;
    (void)status; /* it is also in the response */
    send_rows(r, CLIENT_CHANGES, response, rows, false);
    if (request_is_full(r)) {
        spaces_watch_hold(r->work, true);
    }
}

static void watch_begin(struct service_request *r, const struct client_message *message) {
    if (validate_request(r, message)) {
        r->work = spaces_watch(r->node->spaces,
                               &(const struct spaces_watch_params){.space = message->u.space.name,
                                                                   .keys = message->u.space.keys,
                                                                   .revision = message->u.space.revision,
                                                                   .incarnation = message->u.space.incarnation,
                                                                   .changed = changes_received,
                                                                   .ctx = r});
    }
}

static void watch_pause(struct service_request *r) {
    spaces_watch_hold(r->work, true);
}

static void watch_drained(struct service_request *r) {
    spaces_watch_hold(r->work, false);
}

static void watch_abandon(struct service_request *r) {
    spaces_watch_end(r->work);
}

/* ---- listing the spaces ------------------------------------------------------------------------------------------ */

static bool lists_current(const struct service_request *r) {
    return r->operation->request_kind == CLIENT_SPACES_CURRENT;
}

static void spaces_listed(void *ctx, int status, const struct space_entry *entries, uint32_t count, bool more) {
    struct service_request *r = ctx;
    struct client_space *rows = calloc(count + 1, sizeof(*rows));
    uint32_t visible = 0;
    if (!rows) {
        refuse(r, ERR_NOMEM);
        return;
    }

    for (uint32_t i = 0; i < count && r->channel; i++) {
        struct client_space *row = &rows[visible];
        row->name = (struct space_text){entries[i].name, entries[i].name_size};
        row->state = entries[i].state;
        space_id_of(row->name, &row->id);
        row->watchers = spaces_watchers(r->node->spaces, &row->id);
        if (rights_cover_space(&r->channel->principal->rights, row->name)) {
            visible++;
        }
    }

    if (status) {
        refuse(r, status);
    } else if (visible == 0 && count > 0 && more && r->channel) {
        const struct client_space *last_hidden = &rows[0]; /* each hidden row has overwritten the one before */
        spaces_list(r->node->spaces, &last_hidden->id, CLIENT_LIST_MAX, lists_current(r), spaces_listed, r);
    } else {
        request_reply_rows(r, &(struct client_message){.kind = CLIENT_SPACES_REPLY, .u.list.more = more}, rows,
                           visible);
    }
    free(rows);
}

static void spaces_begin(struct service_request *r, const struct client_message *message) {
    spaces_list(r->node->spaces, message->u.spaces.from_start ? NULL : &message->u.spaces.id, CLIENT_LIST_MAX,
                lists_current(r), spaces_listed, r);
}

/* Only an admin sets a quota, but the last holder of a lock removes its empty space. */
static bool sets_quota(const struct client_message *message) {
    return !message->u.space.removes;
}

static const struct operation operations[] = {
    {OPERATION(CLIENT_TRANSACT, "txn", transact_begin, ACCESS_READ, NAMES_STEPS), .input = transact_input,
     .held = transact_held, .body_max = (size_t)SPACE_TXN_MAX, .abandon = transact_abandon},
    {OPERATION(CLIENT_KEYS, "kv", keys_begin, ACCESS_READ, NAMES_SPACE)},
    {OPERATION(CLIENT_WATCH, "watch", watch_begin, ACCESS_READ, NAMES_SPACE), .pause = watch_pause,
     .drained = watch_drained, .abandon = watch_abandon},
    {OPERATION(CLIENT_RENEW, "renew", renew_begin, ACCESS_WRITE, NAMES_SPACE)},
    {OPERATION(CLIENT_SPACE_SET, "space set", set_begin, ACCESS_WRITE, NAMES_SPACE), .rule.needs_admin = sets_quota,
     AUDIT("change the size limit of space", u.space.name)},
    {OPERATION(CLIENT_SPACES, "space ls", spaces_begin, ACCESS_READ, NAMES_NONE)},
    {OPERATION(CLIENT_SPACES_CURRENT, "space ls", spaces_begin, ACCESS_READ, NAMES_NONE)},
};
const struct family spaces_family = {operations, sizeof(operations) / sizeof(operations[0])};

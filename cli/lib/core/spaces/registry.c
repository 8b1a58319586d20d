/* Reading the service registry, and deregistering an instance. */
#include "cli/lib/core/spaces/registry.h"

#include <stdio.h>

#include "crypto/errors.h"
#include "cli/lib/core/spaces/spaces_internal.h"

#define TURN_KEY "turn" /* in the space of known instances; all other keys there are addresses */
#define LEADER_MS 2000  /* after which a listing reads the node's own replica */

_Static_assert(SPACE_NAME_MAX + 1 + CLIENT_ADDRESS_MAX <= SPACE_KEY_MAX, "a key holds a name and an address");

bool client_service_record_key(struct client_op *op, const char *name, const char *address,
                               char out[SPACE_KEY_MAX + 1]) {
    if (!address || strlen(address) > CLIENT_ADDRESS_MAX || !strchr(address, ':')) {
        client_op_fail(op, ERR_INVALID, "service %s: invalid address: expected HOST:PORT, in at most %d bytes", name,
                       CLIENT_ADDRESS_MAX);
        return false;
    }
    (void)snprintf(out, SPACE_KEY_MAX + 1, "%s %s", name, address);
    return true;
}

struct client_op *client_service_turn(struct client *client, struct client_op *parent, const char *name) {
    const struct space_step step = {
        .when = SPACE_THEN, .kind = SPACE_ADD, .keys.key = space_text_from(TURN_KEY), .add = 1, .most = INT64_MAX};
    struct client_joined_name space = client_join_name(CLIENT_SERVICE_KNOWN_SPACES, name);
    const struct client_txn_params params = {.space = space.text, .steps = &step, .count = 1, .idempotent = true};
    return client_txn(client, parent, &params);
}

/* ---- deregistering ---------------------------------------------------------------------------------------------- */

/* The order of the removals. A remaining record would register the instance again, and an instance that is known but
 * not listed is reported as lost. */
enum { REMOVE_RECORD, REMOVE_KNOWN, REMOVE_LISTED, REMOVALS };

struct deregistration {
    struct client_op op;
    char spaces[REMOVALS][CLIENT_SPACE_SIZE];
    char address[CLIENT_ADDRESS_MAX + 1], record_key[SPACE_KEY_MAX + 1];
    struct client_op *txn;
    uint32_t started, changes;
};

static void deregistration_step(struct client_op *op) {
    struct deregistration *d = (struct deregistration *)op;
    /* A client whose rights are limited to prefixes cannot remove the record. The instance's keeper then does. */
    const bool has_request = d->txn && !(d->txn->status == ERR_DENIED && d->started == REMOVE_KNOWN);

    if (has_request) {
        if (!client_op_await(op, d->txn)) {
            return;
        }
        d->changes += client_txn_response(d->txn, NULL)->changes;
    }
    if (d->started < REMOVALS) {
        const char *key = d->started == REMOVE_RECORD ? d->record_key : d->address;
        const struct space_step step = {.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys.key = space_text_from(key)};
        const struct client_txn_params params = {.space = d->spaces[d->started], .steps = &step, .count = 1};
        d->started++;
        (void)client_op_replace(op, &d->txn, client_txn(op->client, op, &params));
    } else if (d->changes == 0) {
        client_op_fail(op, ERR_NOT_FOUND, "service %s: no such instance; see 'shoal service ls'", d->record_key);
    } else {
        client_op_finish(op);
    }
}

struct client_op *client_service_deregister(struct client *client, struct client_op *parent, const char *name,
                                            const char *address) {
    static const struct client_op_type type = {.step = deregistration_step};
    struct deregistration *d = client_op_new(client, parent, &type, sizeof(*d));
    if (!d) {
        return NULL;
    }
    if (!client_space_name(&d->op, CLIENT_SERVICE_KNOWN_SPACES, name, d->spaces[REMOVE_KNOWN])) {
        return &d->op;
    }
    if (!client_space_name(&d->op, CLIENT_SERVICE_SPACES, name, d->spaces[REMOVE_LISTED])) {
        return &d->op;
    }
    if (!client_space_name(&d->op, "", CLIENT_SERVICE_RECORDS, d->spaces[REMOVE_RECORD])) {
        return &d->op;
    }
    if (!client_service_record_key(&d->op, name, address, d->record_key)) {
        return &d->op;
    }
    (void)snprintf(d->address, sizeof(d->address), "%s", address);
    return &d->op;
}

/* ---- listing ---------------------------------------------------------------------------------------------------- */

struct instance_rows {
    char space[CLIENT_SPACE_SIZE];
    struct buf encoded;
    uint64_t count;
};

struct service_list {
    struct client_op op;
    struct instance_rows listed, known;
    struct instance_rows *reading;
    struct client_op *keys;
    bool stale;
    struct rows_reader next_listed, next_known;
    struct rows_reader compared; /* the listed rows that are not below the last known one */
};

static struct rows_reader reader_of(const struct instance_rows *rows) {
    return (struct rows_reader){&space_row_schema, rows->encoded.bytes, rows->encoded.size, 0, rows->count};
}

static void read_rows(struct service_list *l, struct instance_rows *rows) {
    const bool is_last_resort = l->stale && rows == &l->listed;
    const struct client_timeouts brief = {.idle_timeout_ms = LEADER_MS, .retry_ms = 1};
    const struct client_keys_params params = {.space = rows->space,
                                              .keys = client_prefix(""),
                                              .stale = l->stale,
                                              .missing = CLIENT_KEYS_NEED_NOTHING,
                                              .timeouts = is_last_resort ? (struct client_timeouts){0} : brief};
    l->reading = rows;
    rows->count = 0;
    buf_clear(&rows->encoded);
    (void)client_op_replace(&l->op, &l->keys, client_keys(l->op.client, &l->op, &params));
}

static void list_step(struct client_op *op) {
    struct service_list *l = (struct service_list *)op;
    struct space_row row;
    while (client_keys_next(l->keys, &row) == 0) {
        space_row_encode(&row, &l->reading->encoded);
        l->reading->count++;
    }
    if (l->reading->encoded.error) {
        client_op_fail_as(op, NULL);
        return;
    }
    if (l->keys->status == CLIENT_PENDING) {
        return;
    }

    if (l->reading == &l->known) { /* the list is useful even if this has failed */
        l->next_listed = l->compared = reader_of(&l->listed);
        l->next_known = reader_of(&l->known);
        client_op_finish(op);
    } else if (client_is_node_failure(l->keys->status) && !l->stale) {
        l->stale = true;
        read_rows(l, &l->listed);
    } else if (client_op_await(op, l->keys)) {
        read_rows(l, &l->known);
    }
}

static void list_release(struct client_op *op) {
    struct service_list *l = (struct service_list *)op;
    buf_release(&l->listed.encoded);
    buf_release(&l->known.encoded);
}

struct client_op *client_service_list(struct client *client, struct client_op *parent, const char *name) {
    static const struct client_op_type type = {.step = list_step, .release = list_release};
    struct service_list *l = client_op_new(client, parent, &type, sizeof(*l));
    if (!l) {
        return NULL;
    }
    if (!client_space_name(&l->op, CLIENT_SERVICE_KNOWN_SPACES, name, l->known.space)) {
        return &l->op;
    }
    if (!client_space_name(&l->op, CLIENT_SERVICE_SPACES, name, l->listed.space)) {
        return &l->op;
    }

    buf_init(&l->listed.encoded, SIZE_MAX);
    buf_init(&l->known.encoded, SIZE_MAX);
    read_rows(l, &l->listed);
    return &l->op;
}

/* Both lists are sorted, so this is a merge. */
static bool is_listed(struct service_list *l, struct space_text address) {
    const struct space_keys same = {.key = address};
    const struct space_keys below = {.span = SPACE_UNTIL, .last = address};
    struct rows_reader rest = l->compared;
    struct space_row row;
    while (rows_next(&rest, &row) == 0) {
        if (!space_keys_contain(&below, row.key)) {
            return space_keys_contain(&same, row.key);
        }
        l->compared = rest;
    }
    return false;
}

int client_service_next(struct client_op *op, struct client_instance *out) {
    struct service_list *l = (struct service_list *)op;
    struct space_row row;
    if (op->status != 0) {
        return op->status;
    }
    if (rows_next(&l->next_listed, &row) == 0) {
        *out = (struct client_instance){.address = row.key, .info = row.value};
        return 0;
    }

    while (rows_next(&l->next_known, &row) == 0) {
        if (!client_row_is(&row, TURN_KEY) && !is_listed(l, row.key)) {
            *out = (struct client_instance){.address = row.key, .info = row.value, .lost = true};
            return 0;
        }
    }
    return CLIENT_DONE;
}

bool client_service_list_is_stale(const struct client_op *op) {
    return ((const struct service_list *)op)->stale;
}

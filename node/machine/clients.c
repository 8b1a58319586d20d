/* Exactly-once execution (I5). Stores each command's result under (client, seq), returns it to a retry, and deletes it
 * once the client has acknowledged it or has been idle for a day. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/apply_internal.h"

#define CLIENT_IDLE_MS (24ull * 60 * 60 * 1000) /* The rows of a client that is idle for longer may be deleted. */
#define RESPONSES_DROP_MAX 1024 /* Limit on the results that one command deletes; later commands delete the rest. */
#define RESPONSES_DROP_EVERY 16 /* Acknowledged results are deleted in batches of this size. */
#define SWEEP_EVERY 8           /* A command sweeps for idle clients if its seq is a multiple of this. */
#define SWEEP_ONCE 4            /* Number of clients that each command of a short-lived client checks. */

/* An unknown client has acknowledged nothing. */
static int client_get(struct apply_context *a, uint64_t client, struct client_value *out) {
    struct row_key key;
    struct slice value;
    *out = (struct client_value){0};
    row_key_client(a->arc, client, &key);
    int rc = apply_get_row(a, row_client_table(a->arc), &key, &value);
    if (rc == ERR_NOT_FOUND) {
        return 0;
    }
    if (rc == 0 && client_value_decode(value, out) != 0) {
        rc = ERR_CORRUPT;
    }
    return rc;
}

static int response_stale(struct buf *result) {
    command_result_encode(&(struct command_result){.status = ERR_STALE}, result);
    return result->error;
}

int machine_client_recall(struct apply_context *a, const struct command *c, struct buf *result, bool *ret_known) {
    struct row_key key;
    struct slice response;
    CHECK(c->client != 0);
    *ret_known = true;
    int rc = client_get(a, c->client, &a->client);
    if (rc != 0) {
        return rc;
    }
    if (c->seq < a->client.ack_below) {
        return response_stale(result);
    }
    row_key_result(a->arc, c->client, c->seq, &key);
    rc = apply_get_row(a, row_client_table(a->arc), &key, &response);
    if (rc == ERR_NOT_FOUND) {
        *ret_known = false;
        return 0;
    }
    if (rc == 0) {
        buf_append(result, response.bytes, response.size);
        rc = result->error;
    }
    return rc;
}

/* Deletes a batch of the client's results with a seq in [0, last]. Sets *ret_left if some may remain. */
static int responses_drop(struct apply_context *a, uint64_t client, uint64_t last, bool *ret_left) {
    struct row_key from, to;
    size_t deleted = 0;
    row_key_result(a->arc, client, 0, &from);
    row_key_result(a->arc, client, last, &to);
    int rc = txn_del_range(a->t, row_client_table(a->arc), row_key_slice(&from), row_key_slice(&to), RESPONSES_DROP_MAX,
                           &deleted);
    CHECK(rc != 0 || deleted <= RESPONSES_DROP_MAX);
    *ret_left = deleted == RESPONSES_DROP_MAX;
    return rc;
}

/* Finds the client after `client`, wrapping around at the end of the table. It may be the same one. */
static int client_after(struct apply_context *a, uint64_t client, uint64_t *ret_client) {
    struct row_key all, last;
    struct slice key;
    enum txn_table table = row_client_table(a->arc);
    row_key_clients(a->arc, &all);
    row_key_result(a->arc, client, UINT64_MAX, &last);
    int rc = txn_next(a->t, table, row_key_slice(&last), &key, NULL);
    if (rc == ERR_NOT_FOUND || (rc == 0 && !slice_starts(key, row_key_slice(&all)))) {
        rc = txn_next(a->t, table, row_key_slice(&all), &key, NULL); /* `all` itself is the key of jumps.h. */
    }
    if (rc != 0) {
        return rc;
    }
    if (!slice_starts(key, row_key_slice(&all)) || key.size < all.size + sizeof(*ret_client)) {
        return ERR_CORRUPT;
    }
    *ret_client = get_u64(key.bytes + all.size);
    return 0;
}

/* Deletes the next client in the table if it is idle; the next sweep then sees the one after it. Idle clients thus
 * disappear without a full scan, and at the same entry on every replica. */
static int client_sweep(struct apply_context *a, uint64_t client, uint64_t *ret_neighbour) {
    uint64_t neighbour = 0;
    struct client_value value;
    bool left = true;
    int rc = client_after(a, client, &neighbour);
    *ret_neighbour = neighbour;
    if (rc != 0 || neighbour == client) {
        return rc;
    }
    rc = client_get(a, neighbour, &value);
    if (rc != 0 || a->stamp_ms <= value.stamp_ms || a->stamp_ms - value.stamp_ms <= CLIENT_IDLE_MS) {
        return rc;
    }
    rc = responses_drop(a, neighbour, UINT64_MAX, &left);
    if (rc == 0 && !left) {
        struct row_key key;
        row_key_client(a->arc, neighbour, &key);
        rc = apply_del_row(a, row_client_table(a->arc), &key);
    }
    return rc;
}

/* Short-lived clients never return to sweep, so each of their commands checks several neighbours. That keeps the idle
 * clients from outnumbering the others. Their ids are digests, so the sweeps cover the whole table. */
static int client_sweep_some(struct apply_context *a, uint64_t client, int count) {
    uint64_t at = client;
    int rc = 0;
    for (int i = 0; i < count && rc == 0; i++) {
        rc = client_sweep(a, at, &at);
    }
    return rc;
}

int machine_client_record(struct apply_context *a, const struct command *c, struct slice response) {
    struct client_value client = a->client;
    uint64_t before = client.ack_below;
    struct row_key key;
    bool left = false;
    CHECK(c->ack_below <= c->seq);
    row_key_result(a->arc, c->client, c->seq, &key);
    int rc = txn_put(a->t, row_client_table(a->arc), row_key_slice(&key), response);
    if (rc != 0) {
        return rc;
    }
    client.ack_below = c->ack_below > client.ack_below ? c->ack_below : client.ack_below;
    client.stamp_ms = a->stamp_ms;
    client_value_encode(&client, &a->row);
    row_key_client(a->arc, c->client, &key);
    rc = apply_put_row(a, row_client_table(a->arc), &key);
    if (rc == 0 && client.ack_below / RESPONSES_DROP_EVERY > before / RESPONSES_DROP_EVERY) {
        rc = responses_drop(a, c->client, client.ack_below - 1, &left);
    }
    bool looks = command_is_once(c) || c->seq % SWEEP_EVERY == 0;
    return rc == 0 && looks ? client_sweep_some(a, c->client, command_is_once(c) ? SWEEP_ONCE : 1) : rc;
}

/* Exactly-once execution (I5). Stores each command's result under (client, seq), returns it to a retry, and deletes it
 * once the client has acknowledged it or has been idle for a day. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/machine/command_row_internal.h"

#define CLIENT_IDLE_MS (24ull * 60 * 60 * 1000) /* The rows of a client that is idle for longer may be deleted. */
#define RESPONSES_DROP_MAX 1024 /* Limit on the results that one command deletes; later commands delete the rest. */
#define RESPONSES_DROP_EVERY 16 /* Acknowledged results are deleted in batches of this size. */
#define SWEEP_EVERY 8           /* A command sweeps for idle clients if its seq is a multiple of this. */
#define SWEEP_ONCE 4            /* Number of clients that each command of a short-lived client checks. */

/* An unknown client has acknowledged nothing. */
static int client_get(struct apply_context *context, uint64_t client, struct client_value *out) {
    struct row_key key;
    struct slice value;
    *out = (struct client_value){0};
    row_key_client(context->arc, client, &key);
    int rc = apply_get_row(context, row_client_table(context->arc), &key, &value);
    if (rc != 0) {
        return ignore_not_found(rc);
    }
    if (client_value_decode(value, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

static int response_stale(struct buf *result) {
    command_result_encode(&(struct command_result){.status = ERR_STALE}, result);
    return result->error;
}

int machine_client_recall(struct apply_context *context, const struct command *command, struct buf *result,
                          bool *ret_known) {
    struct row_key key;
    struct slice response;
    CHECK(command->client != 0);
    *ret_known = true;
    TRY(client_get(context, command->client, &context->client));
    if (command->seq < context->client.ack_below) {
        return response_stale(result);
    }

    row_key_result(context->arc, command->client, command->seq, &key);
    int rc = apply_get_row(context, row_client_table(context->arc), &key, &response);
    if (rc == ERR_NOT_FOUND) {
        *ret_known = false;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    buf_append(result, response.bytes, response.size);
    return result->error;
}

/* Deletes a batch of the client's results with a seq in [0, last]. Sets *ret_left if some may remain. */
static int responses_drop(struct apply_context *context, uint64_t client, uint64_t last, bool *ret_left) {
    struct row_key from, to;
    size_t deleted = 0;
    row_key_result(context->arc, client, 0, &from);
    row_key_result(context->arc, client, last, &to);
    TRY(txn_del_range(context->txn, row_client_table(context->arc), row_key_slice(&from), row_key_slice(&to),
                      RESPONSES_DROP_MAX, &deleted));
    CHECK(deleted <= RESPONSES_DROP_MAX);
    *ret_left = deleted == RESPONSES_DROP_MAX;
    return 0;
}

/* Finds the client after `client`, wrapping around at the end of the table. It may be the same one. */
static int client_after(struct apply_context *context, uint64_t client, uint64_t *ret_client) {
    struct row_key all, last;
    struct slice key;
    enum txn_table table = row_client_table(context->arc);
    row_key_clients(context->arc, &all);
    row_key_result(context->arc, client, UINT64_MAX, &last);
    int rc = txn_next(context->txn, table, row_key_slice(&last), &key, NULL);
    if (rc == ERR_NOT_FOUND || (rc == 0 && !slice_starts(key, row_key_slice(&all)))) {
        rc = txn_next(context->txn, table, row_key_slice(&all), &key, NULL); /* `all` itself is the key of jumps.h. */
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
static int client_sweep(struct apply_context *context, uint64_t client, uint64_t *ret_neighbour) {
    uint64_t neighbour = 0;
    struct client_value value;
    bool left = true;
    struct row_key key;
    TRY(client_after(context, client, &neighbour));
    *ret_neighbour = neighbour;
    if (neighbour == client) {
        return 0;
    }
    TRY(client_get(context, neighbour, &value));
    if (saturating_sub(context->stamp_ms, value.stamp_ms) <= CLIENT_IDLE_MS) {
        return 0;
    }

    TRY(responses_drop(context, neighbour, UINT64_MAX, &left));
    if (left) {
        return 0;
    }
    row_key_client(context->arc, neighbour, &key);
    return apply_del_row(context, row_client_table(context->arc), &key);
}

/* Short-lived clients never return to sweep, so each of their commands checks several neighbours. That keeps the idle
 * clients from outnumbering the others. Their ids are digests, so the sweeps cover the whole table. */
static int client_sweep_some(struct apply_context *context, uint64_t client, int count) {
    uint64_t at = client;
    for (int i = 0; i < count; i++) {
        TRY(client_sweep(context, at, &at));
    }
    return 0;
}

int machine_client_record(struct apply_context *context, const struct command *command, struct slice response) {
    struct client_value client = context->client;
    uint64_t before = client.ack_below;
    struct row_key key;
    bool left = false;
    CHECK(command->ack_below <= command->seq);
    row_key_result(context->arc, command->client, command->seq, &key);
    TRY(txn_put(context->txn, row_client_table(context->arc), row_key_slice(&key), response));

    client.ack_below = MAX(command->ack_below, client.ack_below);
    client.stamp_ms = context->stamp_ms;
    client_value_encode(&client, &context->row);
    row_key_client(context->arc, command->client, &key);
    TRY(apply_put_row(context, row_client_table(context->arc), &key));

    if (client.ack_below / RESPONSES_DROP_EVERY > before / RESPONSES_DROP_EVERY) {
        TRY(responses_drop(context, command->client, client.ack_below - 1, &left));
    }
    if (command_is_once(command)) {
        return client_sweep_some(context, command->client, SWEEP_ONCE);
    }
    if (command->seq % SWEEP_EVERY == 0) {
        return client_sweep_some(context, command->client, 1);
    }
    return 0;
}

/* ---- WITHDRAW ---- */

/* It takes the client and seq of a command that the disks have no space for. If an attempt of that command was applied,
 * this one counts as its retry, and gets its result. Otherwise this refusal becomes the result of all later attempts.
 */
static int withdraw(struct apply_context *context, const struct command *command, struct command_result *result) {
    (void)context;
    (void)command;
    result->status = ERR_NO_SPACE;
    return 0;
}

static bool withdraw_belongs(const struct machine_arc *arc, const struct command *command) {
    return !arc->root && command->client != 0;
}

static const struct field withdraw_fields[] = {F_UINT(struct command, u.withdrawn)};

const struct command_row command_withdraw = {COMMAND_FIELDS(withdraw_fields), .belongs = withdraw_belongs,
                                             .apply = withdraw};

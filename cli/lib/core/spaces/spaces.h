/* Operations on spaces: transactions, paged reads, counters and the spaces themselves. Each constructor copies its
 * arguments and returns NULL if memory runs out. An invalid argument gives an operation that has already failed. */
#ifndef SHOAL_CLIENT_SPACES_H
#define SHOAL_CLIENT_SPACES_H

#include <string.h>

#include "cli/lib/core/link/op.h"

static inline struct space_text space_text_from(const char *text) {
    return (struct space_text){text, strlen(text)};
}

static inline struct space_bytes space_bytes_from(const char *text) {
    return (struct space_bytes){(const uint8_t *)text, strlen(text)};
}

/* As in struct client_call_params. Zero is the default. */
struct client_timeouts {
    uint64_t idle_timeout_ms, failover_ms, retry_ms;
};

/* ---- transactions in one space ---------------------------------------------------------------------------------- */

struct client_txn_params {
    const char *space;
    const struct space_step *steps;
    uint32_t count;
    bool large;        /* see SPACE_LARGE_STEPS_MAX */
    const char *id;    /* an idempotency key that lasts for 24 hours and is valid for any client; NULL: none */
    bool idempotent;   /* the steps may be applied twice */
    const char *unmet; /* unless NULL, a failed condition is ERR_PRECONDITION with this message */
    struct client_timeouts timeouts;
    uint64_t persist_until_ms; /* until then, it is sent again after a node failure, even if it may have been applied */
};

/* Fails with ERR_UNSURE if a change was sent and its outcome is unknown. */
struct client_op *client_txn(struct client *client, struct client_op *parent, const struct client_txn_params *params);
/* The response, or NULL if there is none. The rows last as long as the operation. `ret_rows` may be NULL. */
const struct space_response *client_txn_response(const struct client_op *op, struct rows_reader *ret_rows);
/* Whether `persist_until_ms` has repeated an attempt that may have been applied. */
bool client_txn_was_repeated(const struct client_op *op);
/* Why the steps are no valid transaction, or NULL. The text may lie in `out`. */
const char *client_steps_refusal(const struct space_step *steps, uint32_t count, bool large,
                                 char out[SPACE_REASON_SIZE]);

/* ---- reading keys ----------------------------------------------------------------------------------------------- */

enum client_keys_missing {
    CLIENT_KEYS_NEED_SPACE,   /* ERR_NOT_FOUND if the space does not exist */
    CLIENT_KEYS_NEED_KEY,     /* also if no key matches */
    CLIENT_KEYS_NEED_NOTHING, /* a missing space is empty, and its revision is 0 */
};

struct client_keys_params {
    const char *space;
    struct space_keys keys;
    uint64_t revision;  /* 0: the current one */
    bool stale;         /* reads the node's own replica, without a quorum; for changes, only if it has some */
    uint32_t page_size; /* in keys; 0: the default */
    enum client_keys_missing missing;
    struct client_timeouts timeouts;
    uint64_t limit; /* in keys; 0: all */
    struct space_options options;
};

/* Reads keys in their order. All pages are of one revision. */
struct client_op *client_keys(struct client *client, struct client_op *parent, const struct client_keys_params *params);
/* Returns 0, CLIENT_PENDING, CLIENT_DONE or an error. The row is valid until the next call. */
int client_keys_next(struct client_op *op, struct space_row *out);
/* The latest page's revision and age. It is zeroed before the first page. */
const struct space_response *client_keys_response(const struct client_op *op);
/* The latest page, even a failed one, with the first page's `latest` and the sum of all counts. `more` means that rows
 * were left out. NULL unless a page has arrived. */
const struct space_response *client_keys_summary(const struct client_op *op);

/* These two read one page, and the three functions above apply to them. */
struct client_op *client_changes(struct client *client, struct client_op *parent,
                                 const struct client_keys_params *params);
struct client_op *client_lease_inspect(struct client *client, struct client_op *parent, const char *space,
                                       uint64_t lease, bool keys);

/* ---- counters --------------------------------------------------------------------------------------------------- */

struct client_counter_params {
    const char *name;
    enum space_action kind; /* SPACE_GET, SPACE_ADD or SPACE_PUT */
    int64_t number;         /* to add or to store */
    int64_t least, most;    /* ERR_PRECONDITION if the result would lie outside */
    const char *id;
};

struct client_op *client_counter(struct client *client, struct client_op *parent,
                                 const struct client_counter_params *params);
/* After it has succeeded. */
int64_t client_counter_value(const struct client_op *op, uint64_t *ret_revision);

/* ---- spaces ----------------------------------------------------------------------------------------------------- */

struct client_op *client_spaces(struct client *client, struct client_op *parent);
struct client_op *client_spaces_current(struct client *client,
                                        struct client_op *parent); /* never from a stale replica */
struct client_op *client_space_stat(struct client *client, struct client_op *parent, const char *space);
/* As client_keys_next. */
int client_spaces_next(struct client_op *op, struct client_space *out);

struct client_op *client_space_set_quota(struct client *client, struct client_op *parent, const char *space,
                                         uint64_t bytes_max);
/* A setting of 0 stays as it is. */
struct client_op *client_space_set(struct client *client, struct client_op *parent, const char *space,
                                   uint64_t bytes_max, const struct space_history *history);
struct client_op *client_space_compact(struct client *client, struct client_op *parent, const char *space,
                                       uint64_t revision);
struct client_op *client_space_raise(struct client *client, struct client_op *parent, const char *space);
/* This is a call (call.h), whose response is a SPACE_TERM_REPLY. */
struct client_op *client_space_term(struct client *client, struct client_op *parent, const char *space);
/* ERR_PRECONDITION if the space has keys or leases; the node checks that atomically. Revisions come from the group's
 * log, so they keep rising after a removal. */
struct client_op *client_space_remove(struct client *client, struct client_op *parent, const char *space);
/* Removes the keys first. ERR_PRECONDITION if one has a lease. */
struct client_op *client_space_remove_all(struct client *client, struct client_op *parent, const char *space);

#endif

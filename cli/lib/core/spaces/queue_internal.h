/* The layout of a queue, and the end of a claim. */
#ifndef SHOAL_CLIENT_QUEUE_INTERNAL_H
#define SHOAL_CLIENT_QUEUE_INTERNAL_H

#include "cli/lib/core/spaces/queue.h"
#include "cli/lib/core/spaces/spaces_internal.h"

/* Clients of every release share these keys, so they cannot change. Each prefix is followed by a position. */
#define QUEUE_ITEMS "item/"
#define QUEUE_CLAIMS "taken/"
#define QUEUE_TRIES "tried/"
#define QUEUE_FAILED "failed/"
#define QUEUE_RESERVE "reserve" /* a key that only workers may remove, so that a full queue can be emptied */
#define QUEUE_KEY_SIZE (sizeof(QUEUE_FAILED) + SEQUENTIAL_SUFFIX_SIZE)
#define QUEUE_STEPS_MAX 8

struct queue_position {
    char bytes[SEQUENTIAL_SUFFIX_SIZE];
};

/* Returns false for a key that no queue operation wrote. */
bool queue_position_of(const struct space_row *row, const char *prefix, struct queue_position *out);

/* A transaction on the keys of one position. */
struct queue_steps {
    const struct queue_position *position;
    struct space_step all[QUEUE_STEPS_MAX];
    char keys[QUEUE_STEPS_MAX][QUEUE_KEY_SIZE];
    uint32_t count;
};
struct space_step *queue_add_change(struct queue_steps *steps, enum space_action kind, const char *prefix);
void queue_add_condition(struct queue_steps *steps, enum space_compared kind, const char *prefix, uint64_t number);

struct queue_claim {
    char space[CLIENT_SPACE_SIZE];
    uint64_t receipt;
    struct queue_position position;
    uint64_t ttl_ms, retry_delay_ms;
    uint64_t expires_ms; /* a failed request is retried until then; 0: it is not retried */
};

/* Unless `last_value` is NULL, an outcome other than DONE moves that value to the failed list. The value must outlive
 * the operation. */
struct client_op *queue_end_claim(struct client *client, struct client_op *parent, const struct queue_claim *claim,
                                  enum client_job_outcome outcome, const struct space_bytes *last_value);

/* Reverses a take in the background. `popped_from` is the constant prefix of a popped key, or NULL for a claim. It
 * takes over `value`, and the transaction *claiming; if `claiming` is NULL, the take has succeeded. */
void queue_undo_take(struct client *client, struct client_op **claiming, const struct queue_claim *claim,
                     const char *popped_from, struct buf *value);

#endif

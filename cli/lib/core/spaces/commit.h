/* A transaction over several spaces and files, which the node runs as a two-phase commit.
 *
 * With an idempotency key it gets one more part, which creates a marker key and fails if the marker exists. The marker
 * is named by a digest of the key and the transaction, expires after 24 hours, and holds the result for retries. */
#ifndef SHOAL_CLIENT_COMMIT_H
#define SHOAL_CLIENT_COMMIT_H

#include "cli/lib/core/spaces/spaces.h"

struct client_commit_space {
    const char *name;
    const struct space_step *steps; /* none is SPACE_ELSE */
    uint32_t count;
};

struct client_commit_params {
    const struct client_part *files;
    uint32_t file_count;
    const struct client_commit_space *spaces;
    uint32_t space_count;
    const char *id; /* NULL: none */
};

/* Returns NULL if memory runs out. Fails with ERR_PRECONDITION if a condition does not hold, and with ERR_UNSURE if the
 * outcome is unknown. The other functions need a commit that has succeeded. */
struct client_op *client_commit(struct client *client, struct client_op *parent,
                                const struct client_commit_params *params);
/* The response of the space with this index. It is NULL if an earlier attempt has committed. */
const struct space_response *client_commit_response(const struct client_op *op, uint32_t index,
                                                    struct rows_reader *ret_rows);
/* Whether an earlier attempt with this key has committed. *ret_note is the note that it saved, or is empty. */
bool client_commit_was_repeated(const struct client_op *op, struct space_bytes *ret_note);
/* Saves a note for retries. Fails with ERR_INVALID if the commit has no key or was repeated, or if the note begins with
 * a minus sign or exceeds SPACE_VALUE_MAX. */
struct client_op *client_commit_save_note(struct client_op *op, struct client_op *parent, struct space_bytes note);

#endif

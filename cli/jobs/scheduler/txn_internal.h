/* The requests that submitters and agents share. The builder of transactions copies keys and values, and its error is
 * sticky. */
#ifndef SHOAL_JOBS_TXN_INTERNAL_H
#define SHOAL_JOBS_TXN_INTERNAL_H

#include "cli/lib/core/spaces/spaces.h"
#include "cli/jobs/scheduler/pool.h"
#include "node/base/item_tag.h"

#define JOBS_OPEN_MAX 100 /* task records that one transaction creates */

struct jobs_txn {
    struct space_step steps[SPACE_STEPS_MAX];
    uint32_t count;
    struct buf data; /* the key, the end of the range and the value of each step in turn */
};

void jobs_txn_init(struct jobs_txn *txn);
/* Requires that the key was last changed at this revision, or with 0 that it does not exist. */
void jobs_txn_if(struct jobs_txn *txn, struct jobs_path key, uint64_t revision);
void jobs_txn_if_exists(struct jobs_txn *txn, struct jobs_path key);
void jobs_txn_if_agent(struct jobs_txn *txn, const char *agent, uint64_t lease);
/* Requires that the job has the specification and the progress of the view. */
void jobs_txn_if_job(struct jobs_txn *txn, const struct jobs_job *job);
void jobs_txn_put(struct jobs_txn *txn, struct jobs_path key, const struct schema *schema, const void *record,
                  uint64_t lease);
void jobs_txn_put_bytes(struct jobs_txn *txn, struct jobs_path key, const struct space_bytes *value);
void jobs_txn_put_empty(struct jobs_txn *txn, struct jobs_path key, uint64_t lease);
/* Adds a step without a value. `last` is NULL unless the span is SPACE_UNTIL. */
void jobs_txn_keys(struct jobs_txn *txn, enum space_action kind, enum space_span span, struct jobs_path key,
                   const char *last);
void jobs_txn_lease(struct jobs_txn *txn, enum space_action kind, uint64_t number);
/* Creates the records of the next tasks, and writes the progress. `members` is needed for a job with targets. */
void jobs_txn_open_tasks(struct jobs_txn *txn, const struct jobs_spec *spec, struct jobs_progress progress,
                         const struct jobs_pool *members);
/* Starts the transaction as a child of `parent`, and releases the builder. Returns NULL if memory runs out. */
struct client_op *jobs_txn_send(struct jobs_txn *txn, struct client_op *parent, const char *space);

/* Finds the id of the swarm, if necessary with a request in *slot. Returns 0, CLIENT_PENDING, ERR_NOMEM or the error of
 * that request. */
int jobs_swarm_id(struct client_op *op, struct client_op **slot, uint8_t out[SWARM_ID_SIZE]);
/* Stores a file. The response is a CLIENT_RESULT. */
struct client_op *jobs_put_file(struct client_op *parent, const char *name, const struct buf *content);

/* Requests the key, the name and the rights of the caller. */
struct client_op *jobs_whoami(struct client_op *parent);
/* Takes the result of that request, and clears the slot. Returns whether the slot is clear. A failure fails `op`. */
bool jobs_await_client(struct client_op *op, struct client_op **slot, struct access_record *out);
/* Takes the only row of the RECORDS_REPLY with which a call has succeeded. Returns false if it has none. */
bool jobs_take_client(struct client_op *call, struct access_record *out);
/* Makes the client the owner of the job with these signatures. `fallback` is zeroed if there is none. */
void jobs_txn_put_owner(struct jobs_txn *txn, const struct access_record *client, const struct jobs_signed *job,
                        const struct jobs_signed *fallback);
/* The same for a stored job. */
void jobs_txn_adopt(struct jobs_txn *txn, const struct access_record *client, const struct jobs_job *job);

/* once_file.c: stores a file unless it exists, and reads it if it does. With NULL as `content`, it only reads. */
struct client_op *jobs_once_file(struct client_op *parent, const char *name, const struct buf *content);
/* The stored content, after a success. */
const struct buf *jobs_once_content(const struct client_op *op);

/* output_claim.c */
struct jobs_claimant {
    struct jobs_path files; /* of the job */
    uint64_t task;
    bool has_item;
    bool resumes; /* The job continues the list of an earlier one. */
    struct item_tag tag;
};
/* Reserves the name of an output for a task. ERR_EXISTS, with a message for the user, if another task has it, or if
 * the job resumes a list and another item has stored that file. */
struct client_op *jobs_claim_output(struct client_op *parent, const struct jobs_claimant *claimant, const char *name);

/* disown.c: writes why the job exceeds these rights of its owner, and returns whether it does. `rights` may be NULL. */
bool jobs_explain_excess(const struct jobs_spec *spec, const char *owner, const struct access_rights *rights,
                         char out[JOBS_MESSAGE_SIZE]);
/* Stops a job for that reason, and revokes the grants of its attempts if the caller is an admin. ERR_PRECONDITION if
 * the job, its owner or its stop has changed since this view. */
struct client_op *jobs_disown(struct client_op *parent, const struct jobs_pool *pool, const struct jobs_job *job,
                              const char *reason);

/* cleanup.c: removes the files with this prefix, or only those that sort before `before`. */
struct client_op *jobs_purge(struct client *client, struct client_op *parent, const char *prefix, const char *before);
/* Moves the files with the prefix `from` to the prefix `to`. A repetition moves those that remain. */
struct client_op *jobs_move_files(struct client_op *parent, const char *from, const char *to);
/* Claims the names to which that would move them. */
struct client_op *jobs_claim_files(struct client_op *parent, const struct jobs_claimant *claimant, const char *from,
                                   const char *to);
/* Removes the records and the files of a finished job. ERR_PRECONDITION if the job has changed since this view. */
struct client_op *jobs_erase(struct client_op *parent, const struct jobs_pool *pool, const struct jobs_job *job);
/* The revision of a successful removal's last transaction. An older view still shows a part of the job. */
uint64_t jobs_erase_revision(const struct client_op *op);

#endif

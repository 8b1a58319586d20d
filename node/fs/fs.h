/* Serves the requests for buckets with the layout `fs` (node/wire/fs.h), and frees their removed files.
 *
 * All calls run on the loop. A callback is never made from inside the call that causes it. */
#ifndef SHOAL_NODE_FS_H
#define SHOAL_NODE_FS_H

#include "node/files/files.h"
#include "node/spaces/spaces.h"

struct fs;

/* `files` also gives the ports, the groups and the chunks. ERR_NOMEM. */
int fs_new(const struct files_params *params, struct files *files, struct spaces *spaces, struct fs **ret_fs);
void fs_free(struct fs *fs); /* Call before files_free. Accepts NULL. */

/* For struct groups_hooks. */
void fs_leader(struct fs *fs, uint32_t group, bool leading);
void fs_history_fell(struct fs *fs); /* as the hook of the groups */
void fs_applied(struct fs *fs, uint32_t group, const struct machine_effect *effects, size_t count);
void fs_respond(struct fs *fs, const struct groups_response *response);
bool fs_admits(const struct fs *fs, uint32_t group, uint64_t tree);

/* `status` is 0 if there is a response, which may be a refusal. It is valid during the call. */
typedef void fs_cb(void *ctx, int status, const struct fs_response *response);

struct fs_call_params {
    const struct name *name;          /* from fs_name_of */
    const struct fs_request *request; /* copied; of any operation */
    struct idempotency_key key;       /* of a change */
    bool is_limited;                  /* the client must learn nothing about the chunks of other buckets */
    const char *caller;               /* of a FS_POLL: the client's name in the log; copied */
    struct staleness staleness;       /* of a FS_READ */
    bool skips_corrupt;               /* of a query */
    fs_cb *done;
    void *ctx;
};

/* Returns NULL if memory runs out. The handle is valid until the callback, or until fs_forget. */
struct fs_call *fs_call(struct fs *fs, const struct fs_call_params *params);
/* Cancels the callback. A change may still be applied. */
void fs_forget(struct fs_call *call);

#endif

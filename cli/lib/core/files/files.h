/* Operations on files. Each function that starts one copies its arguments, and returns NULL if memory runs out. With a
 * keyring, they encrypt and decrypt (gate.c). */
#ifndef SHOAL_CLIENT_FILES_H
#define SHOAL_CLIENT_FILES_H

#include "cli/lib/core/link/call.h"
#include "node/base/file_digest.h"

/* ---- one request with one response ---- */

/* STAT, STORED_SIZE, RM, RESTORE, COPY, UPDATE, BUCKET_SET, BUCKET_CHANGE, BUCKET_STORAGE, BUCKET_STORAGE_SET,
 * UPLOAD_BEGIN, UPLOAD_ABORT or GUARD; or PUT, COMPOSE or COMPOSE_PIECES with its whole stream in `body`. */
struct client_op *client_file_request(struct client *client, struct client_op *parent,
                                      const struct client_message *request, const struct buf *body);
/* Takes the response, which is valid until the operation is freed. Returns 0 once, CLIENT_PENDING or an error. */
int client_file_response(struct client_op *op, const struct client_message **ret_response);
/* Makes a file refuse writes with a lower token than this one. `space` is that of the lock. */
struct client_op *client_guard(struct client *client, struct client_op *parent, const char *name,
                               struct space_text space, uint64_t token);

/* ---- a streamed upload ---- */

/* An upload that is not `rewindable` keeps this many bytes, so that it can move to another node by itself. */
#define CLIENT_PUT_KEPT_MAX ((size_t)4 * 1024 * 1024)

/* With `offered` in the request, a rewindable upload skips the chunks that the swarm has. */
struct client_op *client_put(struct client *client, struct client_op *parent, const struct client_message *request,
                             bool rewindable);
/* These three return 0, CLIENT_PENDING or an error. CLIENT_RESTART asks for the content again, from its start. */
int client_put_write(struct client_op *op, const uint8_t *bytes, size_t size, size_t *ret_size);
int client_put_end(struct client_op *op, const struct system_part *system /* or NULL */);
int client_put_result(struct client_op *op, const struct client_message **ret_result);

/* ---- a verified download that resumes on another node ---- */

/* Lets a driver hash on other threads. `finish` is called exactly once after a successful `begin`; `out` may be NULL.
 */
struct client_hasher {
    void *(*begin)(uint64_t size); /* NULL: the core hashes */
    void (*add)(void *state, const uint8_t *bytes, size_t size);
    int (*finish)(void *state, struct digest *out);
};

/* Lets a driver run a task on another thread. `wait` is called exactly once after a successful `start`. */
struct client_worker {
    void *(*start)(void (*run)(void *arg), void *arg); /* NULL: the core runs the task */
    void (*wait)(void *task);
};

struct client_get_params {
    const struct client_message *request; /* a GET */
    bool resumes;                         /* client_get_have supplies the bytes before its offset */
    bool raw;                             /* return the ciphertext of server-side encryption */
    bool trusts_checksums;                /* see shoal_get_options */
    bool hashes_once;                     /* with a small window, rely on the node to verify each chunk */
    const struct client_hasher *hasher;   /* for content that arrives without chunk digests; may be NULL */
    const struct client_worker *worker;   /* for content that arrives with them; may be NULL */
    uint64_t window;                      /* as in client_call_params; 0: 4 MiB */
};

struct client_op *client_get(struct client *client, struct client_op *parent, const struct client_get_params *params);
/* The HEAD, which is valid until the operation is freed. Returns 0, CLIENT_PENDING or an error. */
int client_get_head(struct client_op *op, const struct client_message **ret_head);
int client_get_have(struct client_op *op, const uint8_t *bytes, size_t size);
/* The bytes are valid until the next call. CLIENT_DONE means that the content was complete and matched its digest. */
int client_get_read(struct client_op *op, const uint8_t **ret_bytes, size_t *ret_size);

/* ---- paged listings ---- */

struct client_list_params {
    enum listing_scope scope;
    struct client_text prefix;  /* LISTING_PARTS: the name */
    struct key_bytes delimiter; /* may be empty */
    struct key_bytes after;     /* a key; may be empty */
    uint8_t after_version[16];  /* as in ENTRIES; LISTING_PARTS: the upload */
    uint64_t after_ms;          /* LISTING_VERSIONS: as in struct shoal_list_options */
    uint8_t next_version[16];   /* likewise */
    uint32_t after_part;
    uint32_t page_size; /* 0: the largest */
    bool old_versions;  /* LISTING_FILES: merges all of them in, after the current version of each name */
    bool contents;      /* LISTING_FILES: as in ENTRIES; ignored where the client decrypts names */
    bool any_one;       /* the caller needs only one entry, which need not be the first */
};

struct client_listed {
    struct client_entry entry;
    bool is_folder, is_old;
    const void *content; /* NULL unless the entry has one that matches its digest */
};

struct client_op *client_list(struct client *client, struct client_op *parent, const struct client_list_params *params);
/* The entry is valid until the next call. Returns 0, CLIENT_PENDING, CLIENT_DONE or an error. */
int client_list_next(struct client_op *op, struct client_listed *out);
/* The order of listings. */
int client_name_order(struct client_text a, struct client_text b);

/* ---- buckets.c ---- */

/* `name` selects one bucket, or is NULL. */
struct client_op *client_buckets(struct client *client, struct client_op *parent, const char *name);
/* The record of one bucket, without its counts. */
struct client_op *client_bucket_head(struct client *client, struct client_op *parent, const char *name);
int client_buckets_next(struct client_op *op, struct client_bucket *out);

/* ---- bucket_sse.c ---- */

/* A BUCKET_CHANGE with `sets_sse`. It also updates the gateways' setting (node/base/s3_config.h). */
struct client_op *client_bucket_set_sse(struct client *client, const struct client_message *request);

#endif

/* Shared by the files of this folder only. */
#ifndef SHOAL_FILES_INTERNAL_H
#define SHOAL_FILES_INTERNAL_H

#include <stddef.h>
#include <string.h>

#include <bsd/sys/queue.h>
#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/files/files.h"
#include "node/groups/duty.h"

#define FILES_RETRY_MS 200     /* pause before a node is asked again */
#define FILES_WATCH_MS 500     /* how often an operation looks at its own progress */
#define FILES_CLEANUP_MS 10000 /* for best-effort removal of references of a put that failed */

#define QUOTA_SETS 64
#define QUOTA_WAYS 8

/* What this node knows of a bucket. */
struct known_quota {
    char bucket[NAME_BUCKET_MAX + 1];
    bool bounded;          /* it may hold so much, and no more */
    uint64_t until_ms;     /* then it is time to look again */
    uint64_t names, bytes; /* for which it had room, less what this node has named since; UINT64_MAX: any number */
};

#define POLICIES_CACHED 64

struct cached_policy {
    char bucket[NAME_BUCKET_MAX + 1];
    uint64_t read_ms; /* when its query was sent */
    struct storage_policy policy;
};

struct files {
    struct files_params params;
    bool stopped;
    TAILQ_HEAD(, files_put) puts;
    TAILQ_HEAD(, files_get) gets;
    size_t storing; /* bytes, of all puts */
    void (*spent)(void *ctx);
    void *spent_ctx;
    uint32_t get_chunks;                  /* in the windows of gets, */
    uint32_t get_turns;                   /* and those that may be asked for next */
    TAILQ_HEAD(, files_get) gets_in_line; /* for the chunk that they need next */
    TAILQ_HEAD(, small) smalls;
    TAILQ_HEAD(, list) lists;
    TAILQ_HEAD(, composing) compositions;
    size_t parts;         /* bytes that all of them keep of the names of their parts, */
    size_t parts_kept;    /* and of their content; */
    uint32_t parts_asked; /* and parts that they have asked for before their turn */
    TAILQ_HEAD(, bucket_work) buckets;
    TAILQ_HEAD(, quota_question) quota_questions;
    struct known_quota quotas[QUOTA_SETS][QUOTA_WAYS]; /* each bucket has its set, where it takes another's place */
    TAILQ_HEAD(, stored_size) stored_sizes;
    TAILQ_HEAD(, policy_query) policy_queries;
    struct cached_policy policies[POLICIES_CACHED];
    struct pin *pins; /* by version */
    struct duty *outbox, *past, *upload_sweep, *convert_notice;
    uint64_t notice_due_ms; /* see convert_notice.c */
    struct settle *settle;
    struct convert *convert;
};

/* attributes.c: a copy of attributes, with everything that they point to. It begins as zeros. */
struct kept_attributes {
    struct attributes are;
    uint8_t *bytes;
};
/* `from` may point into the copy. ERR_NOMEM. */
int attributes_keep(struct kept_attributes *k, const struct attributes *from);
void attributes_release(struct kept_attributes *k);

/* settle.c: a version that takes so long to come that its references would be taken for given up. The group of its name
 * is told from time to time that it is still written. */
struct slow_version {
    const struct name *name;
    const struct version *version;
    uint64_t told_ms; /* last; at first, when it began */
    bool kept;
};
typedef void slow_version_cb(void *ctx, int status, const struct raft_config *config,
                             const struct command_result *result);
bool slow_version_due(const struct files *f, const struct slow_version *v);
void slow_version_keep(struct files *f, struct slow_version *v, slow_version_cb *done,
                       void *ctx);                              /* ERR_ABORTED: late */
void slow_version_end(struct files *f, struct slow_version *v); /* it will never be, and nobody wants its chunks */

/* For an answer that nobody waits for. */
void files_unheard(void *ctx, int status, const struct raft_config *config, const struct command_result *result);

/* text.c */
int files_name(const struct files *f, const char *bytes, size_t size, struct name *out, struct files_result *result,
               const char *verb);
void files_fail(struct files_result *result, int status, const char *verb, const char *name, size_t name_size,
                const char *remedy);
/* The same for what was asked of the group of a name. */
void files_fail_at(const struct files *f, const struct name *at, struct files_result *result, int status,
                   const char *verb, const char *name, size_t name_size);
/* What to tell a person about a status that has no better sentence where it occurred. */
const char *files_remedy(int status);

/* put.c, get.c, list.c, small.c (stat and remove) */
void put_release(struct files *f);
void get_release(struct files *f);
void list_release(struct files *f);
void small_release(struct files *f);
void pins_release(struct files *f); /* pin.c */

/* put.c: content that is stored already, in the place of data. It takes the chunks over; files_put_wants is true again
 * when the new version references all of them. */
void put_chunks(struct files_put *p, struct chunk_ref *chunks, uint32_t count);
/* Stored chunks come from another bucket, so they may be shards where this one needs full copies. Before the put ends,
 * the caller must read each chunk that put_unconfirmed returns, and pass it to put_rewrite, which takes it over. */
void put_imports(struct files_put *p);
const struct chunk_ref *put_unconfirmed(const struct files_put *p); /* NULL: none is left */
void put_rewrite(struct files_put *p, uint8_t *stored, size_t size);
void put_describe(struct files_put *p, const struct attributes *attributes);
void put_in_place(struct files_put *p);              /* it renames within its bucket, and adds no file */
void put_frees(struct files_put *p, uint64_t bytes); /* so many bytes leave its bucket when it is named */
void put_completes(struct files_put *p, const struct upload_completion *completion);
bool put_is_over(const struct files_put *p); /* it has failed or succeeded, and is about to report that */
void put_replace(struct files_put *p, const struct version *match); /* this or nothing, unless a condition was given */
/* When it is named, this version gives up its name: both, or none of them. */
void put_moves(struct files_put *p, const struct name *from, const struct version *version);
#define PUT_RACED "the file was replaced or removed during the operation; retry" /* ERR_STALE */
size_t put_keeps(const struct files_put *p); /* bytes of it that are here and not stored */
/* It fails, unless it has already. remedy: what to tell, NULL: as usual. */
void put_fail(struct files_put *p, int status, const char *remedy);
void put_refuse(struct files_put *p, const struct files_result *why); /* the same, for a reason of somebody else */

/* compose.c: files that consist of others; copies */
void compose_release(struct files *f);

/* buckets.c: what there is in all, or in one of them; and settings */
void bucket_count(struct files *f, const struct name *in, uint64_t timeout_ms, files_buckets_cb *done, void *ctx);
void buckets_release(struct files *f);

/* copy_access.c: as put_describe, but an S3 object becomes a private one of the bucket's owner. */
void put_describe_private(struct files_put *p, const struct attributes *source);

/* quota.c: how much a bucket may hold. full: why the file has no room there; NULL: it has. */
typedef void quota_cb(void *ctx, const char *full);
/* Whether the file may be named, as far as is known here. If not, one has to ask. */
bool quota_allows(struct files *f, const struct name *n, uint64_t size, bool renames);
void quota_ask(struct files *f, const struct name *n, uint64_t size, bool renames, quota_cb *done, void *ctx);
/* quota_known.c: what is known of the bucket of a name; of one that is new here, nothing. */
struct known_quota *quota_known(struct files *f, const struct name *n);
void quota_release(struct files *f);

/* policy.c: the storage policy of a name's bucket */
bool policy_known(struct files *f, const struct name *n, struct storage_policy *out); /* false: call policy_ask */
typedef void policy_cb(void *ctx, int status, const struct storage_policy *policy);   /* the defaults after a failure */
void policy_ask(struct files *f, const struct name *n, policy_cb *done, void *ctx);
void policy_forget(struct files *f, const struct name *n);
void policy_release(struct files *f);

void stored_size_release(struct files *f);

/* The version of a name; zeros: what lies under it. */
struct query files_query_of(const struct name *name, const struct version *version);
/* The same in the object view. */
struct query files_object_query(const struct name *name, const struct version *version);
#define FILES_NO_OBJECT_LOCK "the bucket has no object lock; turn it on with 'shoal bucket set BUCKET object-lock=on'"
#define FILES_NO_VERSION "no such version is kept; see 'shoal ls --versions'"
#define FILES_NO_UPLOAD "no such upload: it was completed or aborted, or has expired"

/* outbox.c: removals on their way from names to chunks */
int outbox_new(struct files *f);

/* past.c: versions that were kept long enough */
int past_new(struct files *f);

/* upload_sweep.c */
int upload_sweep_new(struct files *f);

/* settle.c: references whose version may never have come to be */
int settle_new(struct files *f);
void settle_free(struct settle *s); /* NULL is fine */
void settle_due(struct settle *s, uint32_t group);

/* convert.c: codes and decodes the chunks of existing files */
int convert_new(struct files *f);
void convert_due(struct convert *v, uint32_t group);
void convert_free(struct convert *v);

/* convert_notice.c */
int convert_notice_new(struct files *f);
void convert_notice_send(struct files *f, enum peer_op op); /* to all nodes; needs FEATURE_CODED_CHUNKS */

#endif

/* The records of a pool, their keys, and the signatures of jobs. The layout is an interface: see
 * cli/jobs/scheduler/README.md. */
#ifndef SHOAL_JOBS_RECORD_H
#define SHOAL_JOBS_RECORD_H

#include "crypto/identity.h"
#include "node/base/job_feature.h"
#include "node/base/placeholder.h"
#include "node/wire/cron.h"
#include "node/wire/space.h"

#define JOBS_FORMAT 1
#define JOBS_NAME_SIZE 64
#define JOBS_MESSAGE_SIZE 201
#define JOBS_PATH_SIZE 256
#define JOBS_TASKS_MAX 1000000
#define JOBS_INSTANCES_MAX 1000
#define JOBS_FILES_MAX 64
#define JOBS_KEYS_MAX 256
#define JOBS_FAILURES_MAX 1000 /* unsuccessful tasks of a batch, after which it opens no more */
#define JOBS_EVICTIONS_MAX 20  /* of a task whose agents are lost, because it may be the cause */
#define JOBS_ATTEMPTS_KEPT 4
#define JOBS_RESULTS_KEPT 256 /* a larger batch keeps no records of successful tasks */
#define JOBS_RUNS_KEPT 10
#define JOBS_SPEC_MAX (24 * 1024)
#define JOBS_INLINE_LIST_MAX 4096
#define JOBS_LIST_MAX (256 * 1024 * 1024)
#define JOBS_PIN_SIZE 48 /* a version and a digest */
#define JOBS_MEMORY_MAX ((uint64_t)1 << 52)
#define JOBS_DURATION_MAX_MS ((uint64_t)366 * 24 * 3600 * 1000)

/* ---- names and lists of strings ---- */

bool jobs_name_is_valid(const char *name);
#define JOBS_NAME_RULE "a name has 1 to 63 letters, digits, '.', '_' and '-', and starts with a letter or a digit"

/* A list is a sequence of terminated strings. This returns the first one if `previous` is NULL, and NULL at the end. */
const char *jobs_string_next(struct space_bytes list, const char *previous);
const char *jobs_string_at(struct space_bytes list, uint64_t index); /* NULL past the end */
uint32_t jobs_string_count(struct space_bytes list);
bool jobs_strings_contain(struct space_bytes list, const char *text);
/* Copies the lists into an empty buffer, and points them there. Errors are those of the buffer. */
void jobs_copy_lists(struct space_bytes *const *lists, size_t count, struct buf *out);

/* A key or a file name. */
struct jobs_path {
    char text[JOBS_PATH_SIZE];
};
struct jobs_path jobs_path(const char *format, ...) __attribute__((format(printf, 1, 2)));
struct jobs_path jobs_key(const char *job, const char *leaf);
struct jobs_path jobs_task_key(const char *job, uint64_t task);
struct jobs_path jobs_files(const char *pool, const char *job, uint64_t id);

/* ---- job/NAME/spec ---- */

enum jobs_kind { JOBS_BATCH, JOBS_SERVICE, JOBS_PERIODIC, JOBS_KINDS };

struct jobs_resources {
    uint64_t cpu_milli, memory_bytes;
};

struct jobs_spec {
    uint8_t swarm[32];
    char pool[JOBS_NAME_SIZE], name[JOBS_NAME_SIZE];
    uint64_t id, generation;
    uint64_t submitted_ms, expires_ms; /* since 1970; only a batch expires */
    uint8_t kind;
    struct space_bytes command, environment, settings, needs, selector, inputs, outputs; /* lists of strings */
    struct space_bytes targets;  /* a list with the agent of each task, or an empty one */
    struct space_bytes schedule; /* a list of the schedule, the name of its zone and the rules of that zone */
    struct jobs_resources reserves;
    uint64_t grace_ms;
    uint32_t tries;
    uint32_t count; /* of tasks; 0 for a periodic job */
    bool movable, exclusive, attached, has_items;
    /* Each entry of the task list is a terminated item, followed by one pin for each input. Without `has_items`, all
     * tasks share one entry. A list above JOBS_INLINE_LIST_MAX is stored in a file, and `list` is empty. */
    struct space_bytes list;
    uint64_t list_size;
    struct digest list_digest;
};

struct jobs_signed {
    struct jobs_spec spec;
    struct space_bytes body; /* the encoded specification */
    uint8_t key[IDENTITY_PUBLIC_SIZE], signature[IDENTITY_SIGNATURE_SIZE];
};

/* Why no agent could run this specification, or NULL. */
const char *jobs_spec_refusal(const struct jobs_spec *spec);
/* Appends the record. Errors are those of the buffer. */
void jobs_spec_sign(const struct jobs_spec *spec, const struct identity *signer, struct buf *out);
/* The result points into the record, and its signature has not been verified. ERR_PROTOCOL. */
int jobs_signed_decode(struct space_bytes record, struct jobs_signed *out);
/* Appends the record with only the names of its variables. It omits the signature, which would confirm a guessed value.
 * Errors are those of the buffer. */
void jobs_encode_without_values(const struct jobs_signed *job, struct buf *out);
bool jobs_signature_is_valid(const struct jobs_signed *job);
/* Whether two submissions of a service or a periodic job differ at most in their generation and their time. */
bool jobs_is_same_job(const struct jobs_signed *a, const struct jobs_signed *b);
/* The value of the first setting with this name after the value `previous`, which may be NULL; or NULL. */
const char *jobs_setting(const struct jobs_spec *spec, const char *name, const char *previous);
/* Whether the job has all placeholders of node/base/placeholder.h. */
static inline bool jobs_is_template(const struct jobs_spec *spec) {
    return jobs_setting(spec, "template", NULL) != NULL;
}
/* Whether two tasks may give their outputs the same name, although their items differ. */
bool jobs_outputs_may_collide(const struct jobs_spec *spec);
bool jobs_parse_schedule(const struct jobs_spec *periodic, struct cron *out, char error[CRON_ERROR_MAX]);
struct jobs_path jobs_list_file(const struct jobs_spec *spec);
struct jobs_path jobs_attempt_files(const struct jobs_spec *spec, const char *folder, uint64_t task, uint64_t token);

/* The message that is signed for a segment of standard input. */
#define JOBS_SIGNED_SIZE (16 + DIGEST_SIZE)
void jobs_input_message(const char *files, uint64_t sequence, struct space_bytes segment,
                        uint8_t out[JOBS_SIGNED_SIZE]);

/* ---- job/NAME/progress ---- */

struct jobs_progress {
    uint64_t id;
    uint64_t opened; /* the tasks below this number have had a record; those without one have succeeded */
    bool expired;
    uint64_t generation, tick_ms; /* the schedule of this generation has been served up to this time */
    uint64_t skipped;
};

/* ---- job/NAME/update ---- */

struct jobs_update_record {
    uint64_t generation;             /* of the new specification; that of its fallback is one higher */
    uint64_t healthy_ms;             /* for which each new instance must stay ready */
    char failure[JOBS_MESSAGE_SIZE]; /* "" until one has failed */
};

/* ---- job/NAME/task/NUMBER ---- */

/*   WAITING ──claim──▶ RUNNING ──success with outputs──▶ PUBLISHING ──▶ SUCCEEDED, FAILED
 *      ▲                  │
 *      └─retry, move──────┴──▶ SUCCEEDED, FAILED, LOST, STOPPED
 *
 * A claim lasts while the key of its agent has its lease. The end of a claim is not written: see derive.c. */
enum jobs_phase {
    JOBS_WAITING,
    JOBS_RUNNING,
    JOBS_PUBLISHING,
    JOBS_SUCCEEDED,
    JOBS_FAILED,
    JOBS_LOST,
    JOBS_STOPPED,
    JOBS_PHASES
};

enum jobs_move {
    JOBS_MOVE_NONE,
    JOBS_MOVE_REQUESTED,
    JOBS_MOVE_STOPPING, /* the attempt stops before the next one starts */
    JOBS_MOVE_HANDOVER, /* another agent may claim the task, and the attempt stops when its successor is ready */
    JOBS_MOVES
};

struct jobs_task_record {
    uint8_t phase, move;
    char agent[JOBS_NAME_SIZE];
    uint64_t lease;
    uint64_t token;      /* a claim writes 0, which stands for the revision of that write */
    uint64_t generation; /* a restart writes 0, which makes the instance outdated */
    struct jobs_resources reserves;
    bool ready;
    char previous[JOBS_NAME_SIZE];  /* the agent of a handover, until this attempt is ready */
    char preferred[JOBS_NAME_SIZE]; /* for the next attempt */
    bool avoids;                    /* the next attempt should not run on `agent` */
    uint64_t delay_ms;              /* before the next attempt */
    uint32_t attempts, failures, quick_failures, evictions;
    uint64_t state_token; /* of the attempt that stored the state directory */
    uint64_t kept_token;  /* the files of earlier attempts are the next to be removed */
    uint64_t tick_ms;     /* 0 for a run outside the schedule */
    uint64_t started_ms, ended_ms;
    int64_t exit_status;
    uint8_t signal;
    uint64_t log_size;
    char message[JOBS_MESSAGE_SIZE];
};

/* ---- job/NAME/refusal/AGENT, job/NAME/stop, agent/NAME and drain/NAME ---- */

struct jobs_refusal_record {
    uint64_t revision; /* of the specification */
    char reason[JOBS_MESSAGE_SIZE];
};

struct jobs_agent_record {
    char host[JOBS_NAME_SIZE], zone[JOBS_NAME_SIZE];
    struct space_bytes labels, features; /* lists of strings */
    struct space_bytes keys;             /* the trusted public keys, one after the other */
    struct jobs_resources capacity;
    bool leaving;
};

enum jobs_drain { JOBS_DRAIN_NONE, JOBS_DRAIN_MOVE, JOBS_DRAIN_EVICT, JOBS_DRAINS };
struct jobs_drain_record {
    uint8_t drain;
};

extern const struct schema jobs_progress_schema, jobs_task_schema, jobs_refusal_schema, jobs_agent_schema,
    jobs_drain_schema, jobs_update_schema;

/* A record is the CBOR array [JOBS_FORMAT, [fields]]. Decoding gives ERR_PROTOCOL and a zeroed result for any other. */
void jobs_record_encode(const struct schema *schema, const void *record, struct buf *out);
int jobs_record_decode(const struct schema *schema, struct space_bytes bytes, void *out);
/* Copies as much of a text as fits, and replaces control characters and invalid UTF-8 with '?'. */
void jobs_copy_text(char *out, size_t size, const char *text);

#endif

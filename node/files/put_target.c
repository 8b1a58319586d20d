/* Keeps a put with `protects_sse` from replacing an object with server-side encryption, before any of its content is
 * stored or logged. An inline file is checked by the leader that receives it. Chunks and trees wait for a stat. */
#include "crypto/s3_master_keys.h"
#include "node/files/put_internal.h"

void put_refuse_replacing(struct files_put *p) {
    if (p->state == PUT_NAMING && p->params.key.retry) {
        p->lookup = LOOKUP_OUTCOME; /* The object may be newer than an earlier attempt that succeeded. */
    }
    put_fail(p, ERR_DENIED,
             "plain text would replace an object with server-side encryption; set " S3_KEYS_FILE_VARIABLE
             " to the gateways' key file, or remove the object first");
}

/* After these failures of a stat, the put replaces no readable object, or reports the cause itself. */
static bool shows_no_object(int status) {
    return status == ERR_NOT_FOUND || status == ERR_NO_BUCKET || status == ERR_DAMAGED || status == ERR_CORRUPT ||
           status == ERR_LAYOUT || status == ERR_INVALID || status == ERR_TOO_LARGE;
}

static void target_read(void *ctx, const struct files_stat *stat) {
    struct files_put *p = ctx;
    const int status = stat->result.status;
    CHECK(p->magic == PUT_MAGIC && p->target == TARGET_READING);
    p->target = TARGET_CHECKED;
    if (status == 0 && bucket_file_of(&stat->attributes.system, stat->result.size).form == FORM_SSE) {
        put_refuse_replacing(p);
    } else if (status != 0 && !shows_no_object(status)) {
        put_fail(p, status, NULL);
    }
    p->target_checked(p);
}

void put_check_target(struct files_put *p, void (*checked)(struct files_put *p)) {
    static const struct version current;
    CHECK(p->target == TARGET_UNCHECKED);
    p->target = TARGET_READING;
    p->target_checked = checked;
    p->refs++;
    files_stat(p->files, p->text, p->text_size, &current, false, p->params.plain_only, NULL, target_read, p);
}

static void kind_cached(void *ctx, int status) {
    struct files_put *p = ctx;
    (void)status; /* The guard decides. */
    p->awaits_kind = false;
    if (p->state == PUT_OVER && !p->reported && p->lookup == LOOKUP_NOTHING) {
        timer_start(p->files->params.timers, &p->timer, clock_now_ms(p->files->params.clock));
    }
    put_unref(p);
}

static bool leader_knows(struct groups *g, enum bucket_operation operation) {
    return operation <= BUCKET_OP_PUT_PLAIN || groups_has_feature(g, FEATURE_SSE_GUARD);
}

/* A leader confirms one round of reads at a time. So the guard goes first, and one query serves both the cache and
 * the quota. That query then ends no later than the command. */
void put_send_guarded(struct files_put *p, struct command *command, groups_command_cb *done) {
    struct groups *g = p->files->params.groups;
    const enum bucket_operation operation = put_operation(p);
    const enum bucket_operation guarded = leader_knows(g, operation) ? operation : BUCKET_OP_PUT_PLAIN;
    const struct query guard = {.kind = QUERY_PUT_GUARD, .name = p->name, .u.operation = (uint8_t)guarded};
    const bool is_allowed = files_knows_allowed(p->files, &p->name, operation);
    CHECK(p->target == TARGET_UNCHECKED && !p->cut);
    struct group_call *call = groups_command_once(g, groups_of(g, name_position(&p->name)), command, &p->params.key,
                                                  FILES_TIMEOUT_MS, done, p);
    groups_call_guard(call, &guard, !is_allowed);
    if (is_allowed) {
        return;
    }
    if (guarded != operation) {
        groups_call_hold(call);
        files_check_allowed(p->files, &p->name, operation, groups_call_resume, call);
    }
    p->awaits_kind = true;
    p->refs++;
    policy_refresh(p->files, &p->name, kind_cached, p);
}

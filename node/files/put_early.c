/* Fails a large put before its upload if its commit would be refused. */
#include <string.h>

#include "node/files/put_internal.h"

/* Returns the outcome of a read of the name. A delete marker counts as no file. */
static int version_of_response(int status, const uint8_t *response, size_t size, struct version *out) {
    struct name_row row;
    struct sequence chunks;
    TRY(sequence_of_response(status, response, size, &chunks, &row));
    sequence_release(&chunks);
    if (row.attributes.system.flags & SYSTEM_MARKER) {
        return ERR_NOT_FOUND;
    }
    *out = row.version;
    return 0;
}

static void send_query(struct files_put *p, const struct query *query, groups_cb *done) {
    struct groups *groups = p->files->params.groups;
    p->refs++;
    groups_query(groups, groups_of(groups, name_position(&p->name)), query, FILES_TIMEOUT_MS, done, p);
}

/* `status` is that of the read of the name. */
static bool breaks_condition(const struct files_put *p, int status, const struct version *current) {
    if (p->params.condition == CONDITION_ANY) {
        return false;
    }
    if (p->params.condition == CONDITION_ABSENT) {
        return status == 0;
    }
    if (status) {
        return status == ERR_NOT_FOUND;
    }
    return !version_equal(current, &p->params.match);
}

static void condition_checked(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                              size_t size) {
    struct files_put *p = ctx;
    struct version current = {0};
    (void)config;
    const int rc = version_of_response(status, result, size, &current);
    if (p->state != PUT_NAMING) {
        if (rc == ERR_NO_BUCKET) {
            put_fail(p, rc, NULL);
        } else if (breaks_condition(p, rc, &current)) {
            put_fail(p, ERR_PRECONDITION, NULL);
        }
    }
    put_unref(p);
}

/* Fails the put if its condition is already false, or its object has no bucket. The commit makes the final check. */
static void check_condition(struct files_put *p) {
    if (p->params.condition == CONDITION_ANY && !p->params.as_object) {
        return;
    }
    const struct query query = {
        .kind = p->params.as_object ? QUERY_OBJECT : QUERY_NAME, .name = p->name, .plain_only = p->params.plain_only};
    send_query(p, &query, condition_checked);
}

/* Fails the put if its size is known and exceeds the quota. */
static void check_space(struct files_put *p) {
    const uint64_t size = p->params.size_hint;
    if (size == UINT64_MAX) {
        return;
    }
    if (!quota_allows(p->files, &p->name, size, QUOTA_ADDS)) {
        p->refs++;
        quota_fetch(p->files, &p->name, size, QUOTA_ADDS, put_quota_checked, p);
    }
}

static void upload_checked(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                           size_t size) {
    struct files_put *p = ctx;
    struct version upload;
    (void)config;
    const int rc = version_of_response(status, result, size, &upload);
    if (status == 0 && rc == ERR_NOT_FOUND && p->state != PUT_NAMING) {
        put_fail(p, ERR_NOT_FOUND, FILES_NO_UPLOAD);
    }
    put_unref(p);
}

/* Fails a part if its upload has ended. */
static void check_upload(struct files_put *p) {
    struct query query = {.kind = QUERY_NAME, .name = p->name};
    query.name.part = 0;
    send_query(p, &query, upload_checked);
}

void put_check_early(struct files_put *p) {
    if (p->params.size_hint <= INLINE_MAX) {
        return;
    }
    if (p->name.part > 0) {
        check_upload(p);
    } else {
        check_condition(p);
    }
    check_space(p);
}

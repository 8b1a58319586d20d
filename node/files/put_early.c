/* Fails a large put before its upload if its commit would be refused. */
#include <string.h>

#include "node/files/put_internal.h"

/* `status` is that of the read of the name. */
static bool breaks_condition(const struct files_put *p, int status, const struct name_row *row) {
    if (p->params.condition == CONDITION_ANY) {
        return false;
    }
    if (p->params.condition == CONDITION_ABSENT) {
        return status == 0;
    }
    if (status) {
        return status == ERR_NOT_FOUND;
    }
    return memcmp(&row->version, &p->params.match, sizeof(row->version)) != 0;
}

static void condition_checked(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                              size_t size) {
    struct files_put *p = ctx;
    struct name_row row;
    struct sequence chunks = {0};
    (void)config;
    int rc = sequence_of_response(status, result, size, &chunks, &row);
    if (rc == 0 && (row.attributes.system.flags & SYSTEM_MARKER)) {
        rc = ERR_NOT_FOUND;
    }
    if (p->state != PUT_NAMING) {
        if (rc == ERR_NO_BUCKET) {
            put_fail(p, rc, NULL);
        } else if (breaks_condition(p, rc, &row)) {
            put_fail(p, ERR_PRECONDITION, NULL);
        }
    }
    sequence_release(&chunks);
    put_unref(p);
}

/* Fails a large put early if its condition is already false, to save the upload. The name_put makes the final check. */
static void check_condition(struct files_put *p) {
    struct groups *g = p->files->params.groups;
    struct query q = {
        .kind = p->params.as_object ? QUERY_OBJECT : QUERY_NAME, .name = p->name, .plain_only = p->params.plain_only};
    if ((p->params.condition == CONDITION_ANY && !p->params.as_object) || p->params.size_hint <= INLINE_MAX) {
        return;
    }
    p->refs++;
    groups_query(g, groups_of(g, name_position(&p->name)), &q, FILES_TIMEOUT_MS, condition_checked, p);
}

/* Fails a large put early if its size is known and exceeds the quota. */
static void check_space(struct files_put *p) {
    uint64_t size = p->params.size_hint;
    if (size <= INLINE_MAX || size == UINT64_MAX) {
        return;
    }
    if (!quota_allows(p->files, &p->name, size, false)) {
        p->refs++;
        quota_fetch(p->files, &p->name, size, false, put_quota_checked, p);
    }
}

static void upload_checked(void *ctx, int status, const struct raft_config *config, const uint8_t *result,
                           size_t size) {
    struct files_put *p = ctx;
    struct name_row row;
    struct sequence chunks = {0};
    (void)config;
    int rc = sequence_of_response(status, result, size, &chunks, &row);
    if (status == 0 && rc == ERR_NOT_FOUND && p->state != PUT_NAMING) {
        put_fail(p, ERR_NOT_FOUND, FILES_NO_UPLOAD);
    }
    sequence_release(&chunks);
    put_unref(p);
}

/* Fails a large part early if its upload has ended. */
static void check_upload(struct files_put *p) {
    struct groups *g = p->files->params.groups;
    struct query q = {.kind = QUERY_NAME, .name = p->name};
    if (p->params.size_hint > INLINE_MAX) {
        q.name.part = 0;
        p->refs++;
        groups_query(g, groups_of(g, name_position(&p->name)), &q, FILES_TIMEOUT_MS, upload_checked, p);
    }
}

void put_check_early(struct files_put *p) {
    if (p->name.part > 0) {
        check_upload(p);
    } else {
        check_condition(p);
    }
    check_space(p);
}

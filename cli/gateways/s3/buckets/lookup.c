/* The steps in which a request reads a bucket, or reads or changes the configuration space. */
#include "cli/gateways/s3/buckets/lookup.h"

#include <string.h>

#include "cli/gateways/s3/auth/access.h"
#include "cli/gateways/s3/auth/grant_sweep.h"
#include "cli/gateways/s3/buckets/config.h"
#include "cli/lib/shoal_encryption.h"
#include "crypto/check.h"

#define CATCH_UP_TIMEOUT_MS 10000
#define CATCH_UP_PAUSE_MAX_MS 50

struct s3_lookup {
    s3_step *after_catch_up;
    uint64_t revision, waited_ms;
    unsigned status;

    s3_step *after_load;
    const char *name;
    const struct s3_bucket **ret_bucket;
    uint64_t changes;
    bool adopted, has_swept;
    enum s3_grants_state grants;
    struct s3_grant_sweep *sweep;
    struct s3_bucket *bucket; /* while its kind is read; the request holds the reference */
};

static struct s3_lookup *lookup_of(struct s3_request *r) {
    if (!r->lookup) {
        r->lookup = s3_alloc(r, sizeof(*r->lookup));
    }
    return r->lookup;
}

/* ---- the configuration space ------------------------------------------------------------------------------------ */

static void catch_up(struct s3_request *r) {
    struct s3_lookup *l = r->lookup;
    if (s3_config_includes(r->config, l->revision)) {
        l->waited_ms = 0;
        l->after_catch_up(r);
    } else if (l->waited_ms >= CATCH_UP_TIMEOUT_MS) {
        s3_failf(r, S3_ServiceUnavailable, "The gateway cannot confirm its access keys with the swarm; retry.");
    } else {
        uint64_t pause_ms = CATCH_UP_PAUSE_MAX_MS;
        if (l->waited_ms < CATCH_UP_PAUSE_MAX_MS) {
            pause_ms = l->waited_ms / 2 + 1;
        }
        l->waited_ms += pause_ms;
        s3_sleep(r, pause_ms, catch_up);
    }
}

static void revision_read(struct s3_request *r, struct shoal_op *op, int status) {
    r->lookup->revision = 0;
    status = shoal_kv_revision(op, &r->lookup->revision, NULL);
    if (status < 0 && status != SHOAL_ERR_NOT_FOUND) {
        s3_failf(r, S3_ServiceUnavailable, "The gateway cannot read its access keys: %s", shoal_op_error(op));
    } else if (status != SHOAL_PENDING) {
        s3_drop(r, op);
        catch_up(r);
    }
}

/* No row begins with a dash, so this reads only the revision. */
void s3_refresh_config(struct s3_request *r, s3_step *next) {
    lookup_of(r)->after_catch_up = next;
    s3_follow(r, shoal_kv_list(r->shoal, S3_CONFIG_SPACE, "-", NULL), revision_read);
}

static void config_changed(struct s3_request *r, struct shoal_op *op, int status) {
    const struct shoal_txn_result *result;
    if (status >= 0) {
        status = shoal_txn_result(op, &result);
    }
    if (status != 0) {
        s3_fail_op(r, op, status);
        return;
    }
    r->lookup->revision = result->changes > 0 ? result->revision : 0;
    catch_up(r);
}

void s3_change_config(struct s3_request *r, const struct shoal_step *steps, size_t count, s3_step *next) {
    lookup_of(r)->after_catch_up = next;
    s3_await(r, shoal_txn(r->shoal, S3_CONFIG_SPACE, steps, count, NULL), config_changed);
}

struct shoal_step s3_bucket_row_step(struct s3_request *r, uint64_t created_ms, const char *row, const char *value) {
    struct shoal_step step = {.kind = SHOAL_STEP_REMOVE,
                              .key = s3_printf(r, S3_BUCKET_ROW_FORMAT, r->bucket, created_ms, row),
                              .prefix = row[0] == '\0'};
    if (value) {
        step.kind = SHOAL_STEP_PUT;
        step.value = value;
        step.value_size = strlen(value);
    }
    return step;
}

static void setting_stored(struct s3_request *r) {
    s3_send(r, r->lookup->status);
}

void s3_store_setting(struct s3_request *r, enum s3_setting setting, const char *document, unsigned status) {
    const struct shoal_step step =
        s3_bucket_row_step(r, r->settings->record.created_ms, s3_setting_name(setting), document);
    lookup_of(r)->status = status;
    s3_change_config(r, &step, 1, setting_stored);
}

const char *s3_user_name(struct s3_request *r, const char *id) {
    return s3_config_user_name(r->config, &r->arena, id);
}

/* ---- buckets ---------------------------------------------------------------------------------------------------- */

/* The request holds the bucket's reference. Its key may have lost its rights on an earlier bucket since it was read. */
static void deliver(struct s3_request *r, const struct s3_bucket *bucket, const struct s3_bucket **ret_bucket,
                    s3_step *next) {
    *ret_bucket = bucket;
    if (!bucket || !r->caller || s3_renew_caller(r)) {
        next(r);
    }
}

static void request_record(struct s3_request *r);

static void bucket_adopted(struct s3_request *r, struct shoal_op *op, int status) {
    if (status < 0 && status != SHOAL_ERR_EXISTS) {
        s3_fail_op(r, op, status);
    } else {
        r->lookup->adopted = true;
        request_record(r);
    }
}

static void files_counted(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_lookup *l = r->lookup;
    const struct shoal_bucket *found;
    status = shoal_bucket_next(op, &found);
    if (status == SHOAL_PENDING) {
        return;
    }
    if (status < 0 && status != SHOAL_ERR_NOT_FOUND) {
        s3_fail_op(r, op, status);
        return;
    }
    bool in_use = status == 0 && s3_bucket_is_visible(found);
    s3_drop(r, op);
    if (in_use) {
        s3_await(r, shoal_bucket_create(r->shoal, l->name, SHOAL_OPTIONS(shoal_bucket_options, .adopt = true)),
                 bucket_adopted);
    } else {
        deliver(r, NULL, l->ret_bucket, l->after_load);
    }
}

static void kind_read(struct s3_request *r, struct shoal_op *op, int status) {
    const struct s3_lookup *l = r->lookup;
    struct s3_bucket *b = l->bucket;
    struct shoal_key_id id;
    struct s3_refusal why;
    int sse, layout;
    status = shoal_bucket_sse_result(op, &sse);
    if (status != 0) {
        s3_fail_op(r, op, status);
        return;
    }
    CHECK(shoal_bucket_key_id_result(op, &id) == 0);
    CHECK(shoal_bucket_layout_result(op, &layout) == 0);
    b->is_fs = layout == SHOAL_LAYOUT_FS;
    b->is_encrypted = memcmp(&id, &(const struct shoal_key_id){0}, sizeof(id)) != 0;
    if (sse != SHOAL_SSE_OFF && !b->encrypts) {
        CHECK(s3_bucket_apply(b, S3_SETTING_ENCRYPTION, S3_ENCRYPTION_DOCUMENT, strlen(S3_ENCRYPTION_DOCUMENT), &why));
    }
    s3_config_add_bucket(r->config, b, l->changes);
    deliver(r, b, l->ret_bucket, l->after_load);
}

/* Rights that await the bucket are valid without their date, so that a full swarm still serves it. */
static void grants_swept(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_lookup *l = r->lookup;
    status = s3_grant_sweep_step(l->sweep, op);
    if (status == SHOAL_PENDING) {
        return;
    }
    if (status < 0 && l->grants == S3_GRANTS_ENDED) {
        s3_fail_op(r, op, status);
        return;
    }
    s3_drop(r, op);
    if (status == 0) {
        s3_follow(r, l->sweep->next, grants_swept);
    } else {
        l->has_swept = true;
        s3_refresh_config(r, request_record);
    }
}

static void sweep_grants(struct s3_request *r) {
    struct s3_lookup *l = r->lookup;
    l->sweep = s3_alloc(r, sizeof(*l->sweep));
    s3_follow(r, s3_grant_sweep_start(l->sweep, r->shoal, l->name, S3_SWEEP_BEFORE_USE), grants_swept);
}

static void record_read(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_lookup *l = r->lookup;
    const struct shoal_bucket *found;
    status = shoal_bucket_next(op, &found);
    if (status == SHOAL_PENDING) {
        return;
    }
    if (status < 0 && status != SHOAL_ERR_NO_BUCKET) {
        s3_fail_op(r, op, status);
        return;
    }
    /* Without its rows the bucket would lack its policy. */
    bool current = s3_config_is_current(r->config);
    struct s3_bucket *bucket = NULL;
    if (status == 0 && current) {
        bucket = s3_config_new_bucket(r->config, found);
        s3_bucket_keep(r, bucket);
        l->grants = s3_config_grants_state(r->config, found);
    }
    s3_drop(r, op);
    if (!current) {
        s3_refresh_config(r, request_record);
    } else if (bucket && l->grants == S3_GRANTS_ENDED && l->has_swept) {
        s3_fail(r, S3_OperationAborted);
    } else if (bucket && l->grants != S3_GRANTS_CURRENT && !l->has_swept) {
        sweep_grants(r);
    } else if (bucket) {
        l->bucket = bucket;
        s3_await(r, shoal_bucket_key_id(r->shoal, s3_printf(r, "%s/", l->name)), kind_read);
    } else if (l->adopted) {
        deliver(r, NULL, l->ret_bucket, l->after_load);
    } else {
        s3_config_note_missing(r->config, l->name);
        s3_follow(r, shoal_bucket_list(r->shoal, l->name), files_counted);
    }
}

static void request_record(struct s3_request *r) {
    r->lookup->changes = s3_config_changes(r->config, r->lookup->name);
    s3_follow(r, shoal_bucket_head(r->shoal, r->lookup->name), record_read);
}

void s3_load_bucket(struct s3_request *r, const char *name, const struct s3_bucket **ret_bucket, s3_step *next) {
    struct s3_bucket *cached = s3_config_bucket(r->config, name);
    if (cached) {
        s3_bucket_keep(r, cached);
        deliver(r, cached, ret_bucket, next);
        return;
    }
    const char *probe = s3_printf(r, "%s/x", name);
    if (name[0] == '\0' || strchr(name, '/') || shoal_check_name(probe, strlen(probe), NULL) != 0) {
        deliver(r, NULL, ret_bucket, next);
        return;
    }
    *lookup_of(r) = (struct s3_lookup){.after_load = next, .name = name, .ret_bucket = ret_bucket};
    s3_refresh_config(r, request_record);
}

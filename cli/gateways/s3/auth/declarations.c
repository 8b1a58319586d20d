/* The rows of the members' declarations; see declarations.h. */
#include "cli/gateways/s3/auth/declarations.h"

#include <stdlib.h>
#include <string.h>

#include "cli/gateways/http/encoding.h"
#include "cli/gateways/s3/auth/key_admin.h"
#include "cli/gateways/s3/buckets/rule_change.h"
#include "cli/term/command.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"

/* Each new declaration changes this row, which is listed first. An end requires that it is unchanged. */
#define GUARD_ROW "declarer"
#define MEMBER_ROW GUARD_ROW "/" /* and the member's id, a slash and the subject */
#define ID_SIZE 32
#define ID_DIGITS ((size_t)2 * ID_SIZE)
#define RECORDING_PROTOCOL 16 /* The programs that support it record their declarations. */
#define ADOPTER "an upgrade or a restore, from a declared key"
#define ATTEMPTS_MAX 20

struct declarations {
    struct shoal *shoal;
    struct http_arena arena;
    uint64_t guard_revision;
    json_t *rows; /* their values by their keys */
    struct shoal_op *status;
    const struct shoal_swarm *swarm; /* NULL until read_members */
    char swarm_id[HEX_SIZE(ID_SIZE)];
    const char *subject; /* for s3_declare */
    const json_t *kept;  /* for s3_withdraw_others */
    bool waits;
};

static const char *subject_of(const char *row) {
    return row + strlen(MEMBER_ROW) + ID_DIGITS + 1;
}

static int end_listing(struct shoal_op *op, int status) {
    shoal_op_free(op);
    return status == SHOAL_DONE || status == SHOAL_ERR_NOT_FOUND ? 0 : status;
}

static int read_rows(struct declarations *d) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(d->shoal, S3_CONFIG_SPACE, GUARD_ROW, NULL);
    int status;
    while ((status = shoal_key_next(op, &row)) == 0) {
        if (strcmp(row->key, GUARD_ROW) == 0) {
            d->guard_revision = row->revision;
        } else if (row->key_size > strlen(MEMBER_ROW) + ID_DIGITS + 1) {
            CHECK(json_object_set_new_nocheck(d->rows, row->key, json_string_nocheck(row->value)) == 0);
        }
    }
    return end_listing(op, status);
}

static int read_members(struct declarations *d) {
    d->status = shoal_status_get(d->shoal, false);
    TRY(shoal_status_result(d->status, &d->swarm));
    hex_encode(d->swarm->id, ID_SIZE, d->swarm_id);
    return 0;
}

static const char *prefix_of(struct declarations *d, const struct shoal_node *node) {
    char digits[HEX_SIZE(ID_SIZE)];
    hex_encode(node->id, ID_SIZE, digits);
    return http_arena_printf(&d->arena, MEMBER_ROW "%s/", digits);
}

/* A failed condition repeats the action on fresh rows. */
static int run(struct declarations *given, int (*action)(struct declarations *d)) {
    int rc = SHOAL_ERR_PRECONDITION;
    for (int attempt = 0; rc == SHOAL_ERR_PRECONDITION && attempt < ATTEMPTS_MAX; attempt++) {
        struct declarations d = *given;
        d.rows = json_object();
        rc = read_rows(&d);
        if (rc == 0) {
            rc = action(&d);
        }
        given->waits = d.waits;
        shoal_op_free(d.status);
        json_decref(d.rows);
        http_arena_release(&d.arena);
    }
    return rc;
}

/* ---- one member ------------------------------------------------------------------------------------------------- */

static int find_own_prefix(struct declarations *d, const char **out) {
    TRY(read_members(d));
    for (size_t i = 0; i < d->swarm->node_count; i++) {
        if (d->swarm->nodes[i]->number == d->swarm->self) {
            *out = prefix_of(d, d->swarm->nodes[i]);
            return 0;
        }
    }
    return SHOAL_ERR_UNAVAILABLE;
}

static int declare(struct declarations *d) {
    const char *prefix;
    TRY(find_own_prefix(d, &prefix));
    const char *row = http_arena_printf(&d->arena, "%s%s", prefix, d->subject);
    const char *value = json_string_value(json_object_get(d->rows, row));
    if (value && strcmp(value, d->swarm_id) == 0) {
        return 0;
    }
    const struct shoal_step steps[] = {
        {.kind = SHOAL_STEP_PUT, .key = GUARD_ROW},
        {.kind = SHOAL_STEP_PUT, .key = row, .value = d->swarm_id, .value_size = ID_DIGITS}};
    return shoal_finish(shoal_txn(d->shoal, S3_CONFIG_SPACE, steps, COUNT_OF(steps), NULL));
}

int s3_declare(struct shoal *shoal, const char *subject) {
    return run(&(struct declarations){.shoal = shoal, .subject = subject}, declare);
}

static int withdraw_others(struct declarations *d) {
    const char *prefix, *row;
    json_t *value;
    TRY(find_own_prefix(d, &prefix));
    json_object_foreach(d->rows, row, value) {
        if (http_starts_with(row, prefix) && json_string_length(value) > 0 &&
            !json_object_get(d->kept, subject_of(row))) {
            TRY(shoal_finish(shoal_kv_put(d->shoal, S3_CONFIG_SPACE, row, "", 0, NULL)));
        }
    }
    return 0;
}

int s3_withdraw_others(struct shoal *shoal, const json_t *subjects) {
    return run(&(struct declarations){.shoal = shoal, .kept = subjects}, withdraw_others);
}

/* ---- all members ------------------------------------------------------------------------------------------------ */

static int check_releases(struct declarations *d) {
    const struct shoal_upgrade *upgrade;
    struct shoal_op *op = shoal_upgrade(d->shoal, SHOAL_UPGRADE_SHOW);
    const int rc = shoal_upgrade_result(op, &upgrade);
    for (size_t i = 0; rc == 0 && upgrade->active < RECORDING_PROTOCOL && i < upgrade->node_count; i++) {
        d->waits |= upgrade->nodes[i]->newest < RECORDING_PROTOCOL;
    }
    shoal_op_free(op);
    return rc;
}

static bool is_foreign(const struct declarations *d, const json_t *value) {
    return json_string_length(value) > 0 && strcmp(json_string_value(value), d->swarm_id) != 0;
}

/* A member that the responding node does not know yet has just joined. */
static bool is_in_force(struct declarations *d, const char *row, const json_t *value) {
    for (size_t i = 0; i < d->swarm->node_count; i++) {
        const struct shoal_node *node = d->swarm->nodes[i];
        if (node->state == SHOAL_NODE_GONE && http_starts_with(row, prefix_of(d, node))) {
            return false;
        }
    }
    return strcmp(json_string_value(value), d->swarm_id) == 0;
}

static int remove_row(const struct declarations *d, const char *row) {
    const struct shoal_step steps[] = {{.kind = SHOAL_IF_REVISION, .key = GUARD_ROW, .number = d->guard_revision},
                                       {.kind = SHOAL_STEP_REMOVE, .key = row}};
    return shoal_finish(shoal_txn(d->shoal, S3_CONFIG_SPACE, steps, COUNT_OF(steps), NULL));
}

/* Without the mark of its credentials, the key returns when a member declares them again. */
static int remove_key(struct declarations *d, const struct s3_key *key, uint64_t revision) {
    char used_row[S3_KEY_USED_ROW_SIZE];
    const char *row = http_arena_printf(&d->arena, S3_KEY_ROW "%s", key->name);
    s3_key_used_row(key->access_key, key->secret_key, used_row);
    const struct shoal_step steps[] = {
        {.kind = SHOAL_IF_REVISION, .key = GUARD_ROW, .number = d->guard_revision},
        {.kind = SHOAL_IF_REVISION, .key = row, .number = revision},
        {.kind = SHOAL_STEP_REMOVE, .key = row},
        {.kind = SHOAL_STEP_REMOVE, .key = used_row},
        {.kind = SHOAL_STEP_REMOVE, .key = http_arena_printf(&d->arena, S3_KEY_CHANGE_ROW "%s", key->name)},
        {.kind = SHOAL_STEP_REMOVE, .key = http_arena_printf(&d->arena, S3_KEY_CREATOR_ROW "%s", key->name)}};
    TRY(shoal_finish(shoal_txn(d->shoal, S3_CONFIG_SPACE, steps, COUNT_OF(steps), NULL)));
    cli_note("the key %s is removed, because no member declares it any more", key->name);
    return 0;
}

static int end_key(struct declarations *d, const char *access_key) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(d->shoal, S3_CONFIG_SPACE, S3_KEY_ROW, NULL);
    int status = 0, rc = 0;
    while (rc == 0 && (status = shoal_key_next(op, &row)) == 0) {
        struct s3_key key;
        if (s3_key_decode(row->value, row->value_size, &key) && strcmp(key.access_key, access_key) == 0) {
            rc = remove_key(d, &key, row->revision);
        }
        s3_key_release(&key);
    }
    TRY(end_listing(op, status));
    return rc;
}

static int end_publication(struct declarations *d, const char *words) {
    const size_t size = strcspn(words, " ");
    const char *name = http_arena_copy(&d->arena, words, size);
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_head(d->shoal, name);
    int rc = shoal_bucket_next(op, &bucket);
    const bool is_same = rc == 0 && bucket->record.created_ms == strtoull(words + size, NULL, 10);
    shoal_op_free(op);
    if (!is_same) {
        return rc == SHOAL_ERR_NO_BUCKET ? 0 : rc;
    }

    struct s3_rule_change change = {
        .shoal = d->shoal, .name = name, .wanted = {.sets_public = true}, .mode = S3_RULES_APPLY};
    rc = s3_rule_change_run(&change);
    if (rc == SHOAL_ERR_REFUSED) {
        cli_warning("bucket %s: no member declares public=yes any more, but %s", name, change.error);
        rc = 0;
    } else if (rc == 0 && change.changes[S3_SETTING_POLICY]) {
        cli_note("bucket %s is private again, because no member declares public=yes any more", name);
    }
    s3_rule_change_release(&change);
    return rc;
}

static int end_subject(struct declarations *d, const char *subject) {
    if (http_starts_with(subject, S3_DECLARED_KEY)) {
        return end_key(d, subject + strlen(S3_DECLARED_KEY));
    }
    if (http_starts_with(subject, S3_DECLARED_PUBLIC)) {
        return end_publication(d, subject + strlen(S3_DECLARED_PUBLIC));
    }
    return 0;
}

static bool is_declared(struct declarations *d, const char *subject) {
    const char *row;
    json_t *value;
    json_object_foreach(d->rows, row, value) {
        if (strcmp(subject_of(row), subject) == 0 && is_in_force(d, row, value)) {
            return true;
        }
    }
    return false;
}

/* A row is removed only after its subject has ended, so an interrupted end is repeated. */
static int settle_row(struct declarations *d, const char *row, const json_t *value) {
    if (is_in_force(d, row, value)) {
        return 0;
    }
    if (!is_foreign(d, value) && !is_declared(d, subject_of(row))) {
        TRY(check_releases(d));
        if (d->waits) {
            return 0;
        }
        TRY(end_subject(d, subject_of(row)));
    }
    return remove_row(d, row);
}

static int end_undeclared(struct declarations *d) {
    const char *row;
    json_t *value;
    TRY(read_members(d));
    json_object_foreach(d->rows, row, value) {
        TRY(settle_row(d, row, value));
    }
    return 0;
}

int s3_end_undeclared(struct shoal *shoal, bool *ret_waits) {
    struct declarations d = {.shoal = shoal};
    const int rc = run(&d, end_undeclared);
    *ret_waits = d.waits;
    return rc;
}

/* ---- adoption --------------------------------------------------------------------------------------------------- */

static bool is_recorded(struct declarations *d, const char *access_key) {
    const char *subject = http_arena_printf(&d->arena, S3_DECLARED_KEY "%s", access_key), *row;
    json_t *value;
    json_object_foreach(d->rows, row, value) {
        if (strcmp(subject_of(row), subject) == 0) {
            return true;
        }
    }
    return false;
}

/* The row of a creator has the access key, and then the creator. */
static int adopt_if_unrecorded(struct declarations *d, const struct shoal_key *row) {
    const size_t size = row->value_size - strlen(S3_KEY_DECLARER);
    if (row->value_size <= strlen(S3_KEY_DECLARER) || strcmp(row->value + size, S3_KEY_DECLARER) != 0) {
        return 0;
    }
    const char *access_key = http_arena_copy(&d->arena, row->value, size);
    if (is_recorded(d, access_key)) {
        return 0;
    }
    TRY(check_releases(d));
    if (d->waits) {
        return 0;
    }
    const char *value = http_arena_printf(&d->arena, "%s" ADOPTER, access_key);
    const struct shoal_step steps[] = {
        {.kind = SHOAL_IF_REVISION, .key = GUARD_ROW, .number = d->guard_revision},
        {.kind = SHOAL_IF_REVISION, .key = row->key, .number = row->revision},
        {.kind = SHOAL_STEP_PUT, .key = row->key, .value = value, .value_size = strlen(value)}};
    TRY(shoal_finish(shoal_txn(d->shoal, S3_CONFIG_SPACE, steps, COUNT_OF(steps), NULL)));
    const char *name = row->key + strlen(S3_KEY_CREATOR_ROW);
    cli_warning("adopted the key %s, which no member declares; it keeps working until you run 'shoal key rm %s'", name,
                name);
    return 0;
}

static int adopt_unrecorded(struct declarations *d) {
    const struct shoal_key *row;
    struct shoal_op *op = shoal_kv_list(d->shoal, S3_CONFIG_SPACE, S3_KEY_CREATOR_ROW, NULL);
    int status = 0, rc = 0;
    while (rc == 0 && (status = shoal_key_next(op, &row)) == 0) {
        rc = adopt_if_unrecorded(d, row);
    }
    TRY(end_listing(op, status));
    return rc;
}

int s3_adopt_unrecorded(struct shoal *shoal, bool *ret_waits) {
    struct declarations d = {.shoal = shoal};
    const int rc = run(&d, adopt_unrecorded);
    *ret_waits = d.waits;
    return rc;
}

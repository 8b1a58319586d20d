/* The root group's settings and member rows, and the command that founds a swarm. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/wire/peer.h"

#define FOUNDER 1 /* The first member number. */

int machine_root_get(struct apply_context *context, struct root_value *out) {
    struct row_key key;
    struct slice value;
    CHECK(context->arc->root);
    row_key_root(ROOT_SETTINGS, NULL, 0, &key);
    TRY(apply_get_row(context, TABLE_ROOT, &key, &value));
    if (root_value_decode(value, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

int machine_root_begin(struct apply_context *context, struct root_value *out, struct command_result *result) {
    CHECK(result->status == 0);
    int rc = machine_root_get(context, out);
    if (rc == ERR_NOT_FOUND) {
        result->status = ERR_NOT_FOUND;
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    result->epoch = out->epoch;
    return 0;
}

int machine_root_put(struct apply_context *context, const struct root_value *root) {
    struct row_key key;
    CHECK(context->arc->root);
    row_key_root(ROOT_SETTINGS, NULL, 0, &key);
    root_value_encode(root, &context->row);
    return apply_put_row(context, TABLE_ROOT, &key);
}

int machine_member_get(struct apply_context *context, uint32_t node, struct member *out) {
    struct row_key key;
    struct slice value;
    uint8_t number[4];
    put_u32(number, node);
    row_key_root(ROOT_MEMBER, number, sizeof(number), &key);
    TRY(apply_get_row(context, TABLE_ROOT, &key, &value));
    if (member_row_decode(value.bytes, value.size, out) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

int machine_members_walk(struct apply_context *context, bool (*goes_on)(void *ctx, const struct member *row),
                         void *ctx) {
    struct row_key tag;
    struct slice key, value;
    struct member row;
    bool more = true;
    row_key_root(ROOT_MEMBER, NULL, 0, &tag);
    int rc = txn_seek(context->txn, TABLE_ROOT, row_key_slice(&tag), &key, &value);
    while (rc == 0 && more && slice_starts(key, row_key_slice(&tag))) {
        if (member_row_decode(value.bytes, value.size, &row) != 0) {
            return ERR_CORRUPT;
        }
        more = goes_on(ctx, &row);
        rc = txn_next(context->txn, TABLE_ROOT, key, &key, &value);
    }
    return ignore_not_found(rc);
}

int machine_member_put(struct apply_context *context, struct root_value *root, struct member *row) {
    struct row_key key;
    uint8_t number[4];
    CHECK(row->node > 0 && row->node < root->next_node);
    root->epoch++;
    row->changed = root->epoch;
    put_u32(number, row->node);
    row_key_root(ROOT_MEMBER, number, sizeof(number), &key);
    member_row_encode(row, &context->row);
    TRY(apply_put_row(context, TABLE_ROOT, &key));
    TRY(machine_root_put(context, root));
    if (row->state != MEMBER_JOINING) {
        row_key_root(ROOT_JOINED, number, sizeof(number), &key);
        TRY(apply_del_row(context, TABLE_ROOT, &key));
    }
    return apply_add_effect(context, EFFECT_ROOT, NULL, NULL);
}

int machine_joined_put(struct apply_context *context, uint32_t node) {
    struct row_key key;
    uint8_t number[4];
    put_u32(number, node);
    row_key_root(ROOT_JOINED, number, sizeof(number), &key);
    stamp_value_encode(context->stamp_ms, &context->row);
    return apply_put_row(context, TABLE_ROOT, &key);
}

int machine_joined_get(struct apply_context *context, uint32_t node, uint64_t *ret_stamp_ms) {
    struct row_key key;
    struct slice value;
    uint8_t number[4];
    put_u32(number, node);
    row_key_root(ROOT_JOINED, number, sizeof(number), &key);
    TRY(apply_get_row(context, TABLE_ROOT, &key, &value));
    if (stamp_value_decode(value, ret_stamp_ms) != 0) {
        return ERR_CORRUPT;
    }
    return 0;
}

static int root_init(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct root_value root;
    struct member founder = command->u.init.founder;
    CHECK(command->kind == COMMAND_ROOT_INIT);
    int rc = machine_root_get(context, &root);
    if (rc == 0) {
        result->status = ERR_EXISTS;
        result->epoch = root.epoch;
        return 0;
    }
    if (rc != ERR_NOT_FOUND) {
        return rc;
    }
    if (founder.node != FOUNDER || founder.state == MEMBER_GONE || member_check(&founder) != 0) {
        result->status = ERR_INVALID;
        return 0;
    }

    root = (struct root_value){.settings = command->u.init.settings, .next_node = FOUNDER + 1};
    TRY(machine_place_assign(context, &root, &founder));
    TRY(machine_member_put(context, &root, &founder));
    result->node = founder.node;
    result->epoch = root.epoch;
    return 0;
}

/* ---- encoding and command row ---- */

static const struct field init_fields[] = {F_PART(struct command, u.init.settings, swarm_settings_schema),
                                           F_STRUCT(struct command, u.init.founder, member_row_schema)};

static const struct command_optional init_later[] = {{F_PROTOCOL(struct command, u.init.settings.protocol), NULL},
                                                     COMMAND_LATER_END};

const struct command_row command_root_init = {COMMAND_FIELDS(init_fields), .later = init_later, .apply = root_init};

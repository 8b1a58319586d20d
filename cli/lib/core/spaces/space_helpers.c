/* The checks and small steps that the operations on spaces share. */
#include <stdio.h>
#include <stdlib.h>

#include "crypto/errors.h"
#include "cli/lib/core/spaces/spaces_internal.h"
#include "crypto/minmax.h"

bool client_space_name(struct client_op *op, const char *prefix, const char *name, char out[CLIENT_SPACE_SIZE]) {
    if (!name || name[0] == '\0') {
        client_op_fail(op, ERR_INVALID, "the name is empty");
        return false;
    }
    int size = snprintf(out, CLIENT_SPACE_SIZE, "%s%s", prefix, name);
    if (size < 0 || size > SPACE_NAME_MAX) {
        client_op_fail(op, ERR_INVALID,
                       "space name '%.40s...' is too long: it has %d bytes, and at most %d are allowed", out, size,
                       SPACE_NAME_MAX);
        return false;
    }
    return true;
}

struct client_joined_name client_join_name(const char *prefix, const char *name) {
    struct client_joined_name joined = {""};
    if (name && name[0] != '\0') {
        (void)snprintf(joined.text, sizeof(joined.text), "%s%s", prefix, name);
    }
    return joined;
}

static struct space_text copy_text(struct space_text text, char *out) {
    if (text.size > 0) {
        memcpy(out, text.bytes, text.size);
    }
    return (struct space_text){out, text.size};
}

bool client_range_init(struct client_op *op, const char *space, const struct space_keys *keys,
                       struct client_range *out) {
    if (!client_space_name(op, "", space, out->space)) {
        return false;
    }
    const bool is_out_of_bounds =
        keys->span >= SPACE_SPANS || keys->key.size > SPACE_KEY_MAX || keys->last.size > SPACE_KEY_MAX;
    if (is_out_of_bounds || !space_keys_valid(keys)) {
        client_op_fail(op, ERR_INVALID,
                       "%s: invalid key or range: a key has 1 to %d bytes, and the end of a range must sort after its "
                       "start",
                       space, SPACE_KEY_MAX);
        return false;
    }

    out->keys.span = keys->span;
    out->keys.key = copy_text(keys->key, out->key);
    out->keys.last = copy_text(keys->last, out->last);
    return true;
}

bool client_row_is(const struct space_row *row, const char *key) {
    return row->key.size == strlen(key) && memcmp(row->key.bytes, key, row->key.size) == 0;
}

uint64_t client_row_number(const struct space_row *row) {
    char text[24] = "";
    if (row->value.size > 0) {
        memcpy(text, row->value.bytes, MIN(row->value.size, sizeof(text) - 1));
    }
    return strtoull(text, NULL, 10);
}

uint64_t client_grace_due_ms(struct client_grace *grace, uint64_t now_ms, uint64_t wait_until_ms) {
    if (grace->duration_ms == 0) {
        return CLIENT_NEVER;
    }
    if (now_ms < wait_until_ms) {
        return wait_until_ms;
    }
    if (!grace->until_ms) {
        grace->until_ms = client_after(now_ms, grace->duration_ms);
    }
    return grace->until_ms;
}

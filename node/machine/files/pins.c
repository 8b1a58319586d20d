/* Pins: a node that is reading a version keeps its chunks from being released. A pin does not keep the version under
 * its name. It only makes the leader postpone the version's row in the outbox, until the pin is released or expires.
 *
 * A pin is a row in ABORTED, after the row of its version. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/old_versions_internal.h"

static void pin_key(uint64_t position, const struct version *v, uint64_t reader, struct row_key *out) {
    row_key_version(position, v, out);
    put_u64(out->bytes + out->size, reader);
    out->size += PIN_READER_SIZE;
}

int machine_pinned_until(struct txn *t, uint64_t position, const struct version *v, uint64_t *ret_stamp_ms) {
    struct row_key version;
    struct slice key = {0}, value;
    struct version_value pin;
    *ret_stamp_ms = 0;
    row_key_version(position, v, &version);
    int rc = txn_next(t, TABLE_ABORTED, row_key_slice(&version), &key, &value);
    while ((rc == 0 || rc == ERR_DAMAGED) && slice_starts(key, row_key_slice(&version))) {
        if (rc == 0 && version_value_decode(value, &pin) == 0 && pin.stamp_ms > *ret_stamp_ms) {
            *ret_stamp_ms = pin.stamp_ms;
        }
        rc = txn_next(t, TABLE_ABORTED, key, &key, &value);
    }
    return rc == ERR_NOT_FOUND || rc == ERR_DAMAGED ? 0 : rc;
}

int machine_pins_clear(struct apply_context *a, uint64_t position, const struct version *v) {
    struct row_key first, last;
    size_t deleted = 0;
    pin_key(position, v, 0, &first);
    pin_key(position, v, UINT64_MAX, &last);
    return txn_del_range(a->t, TABLE_ABORTED, row_key_slice(&first), row_key_slice(&last), SIZE_MAX, &deleted);
}

/* The outbox has not touched a version that is stored, or that has a pin which has not expired. */
static int is_intact(struct apply_context *a, const struct command *c, const struct row_key *key, bool *ret_intact) {
    struct slice value;
    struct version_value pin;
    int rc = apply_get_row(a, TABLE_ABORTED, key, &value);
    if (rc == 0 && version_value_decode(value, &pin) != 0) {
        return ERR_CORRUPT;
    }
    if (rc == ERR_NOT_FOUND || (rc == 0 && pin.stamp_ms <= a->stamp_ms)) {
        rc = machine_version_find(a->t, &c->u.pin.name, &c->u.pin.version, &value);
    }
    *ret_intact = rc == 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int version_pin(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct row_key key;
    bool intact = false;
    CHECK(c->kind == COMMAND_VERSION_PIN);
    pin_key(name_position(&c->u.pin.name), &c->u.pin.version, c->u.pin.reader, &key);
    if (c->u.pin.lasts_ms == 0) {
        return apply_del_row(a, TABLE_ABORTED, &key);
    }
    int rc = is_intact(a, c, &key, &intact);
    if (rc != 0 || !intact) {
        r->status = ERR_NOT_FOUND;
        return rc;
    }
    version_value_encode(&(const struct version_value){.kept = true, .stamp_ms = a->stamp_ms + c->u.pin.lasts_ms},
                         &a->row);
    return apply_put_row(a, TABLE_ABORTED, &key);
}

static const struct field pin_fields[] = {F_OWN(struct command, u.pin.name, field_name),
                                          F_FIXED(struct command, u.pin.version), F_UINT(struct command, u.pin.reader),
                                          F_RANGE(struct command, u.pin.lasts_ms, 0, PIN_LASTS_MAX_MS)};

static bool pin_valid(const struct command *c) {
    return !version_is_zero(&c->u.pin.version) && !version_equal(&c->u.pin.version, &VERSION_NULL);
}

static bool pin_belongs(const struct machine_arc *arc, const struct command *c) {
    return machine_arc_holds(arc, name_position(&c->u.pin.name));
}

const struct command_row command_version_pin = {COMMAND_FIELDS(pin_fields), .valid = pin_valid, .belongs = pin_belongs,
                                                .apply = version_pin, .traits = COMMAND_KEEPS_PRECEDENTS};

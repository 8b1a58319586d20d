/* Pins: a node that is reading a version keeps its chunks from being released. A pin does not keep the version under
 * its name. It only makes the leader postpone the version's row in the outbox, until the pin is released or expires.
 *
 * A pin is a row in ABORTED, after the row of its version. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/command_row_internal.h"
#include "node/machine/files/old_versions_internal.h"

static void pin_key(uint64_t position, const struct version *version, uint64_t reader, struct row_key *out) {
    row_key_version(position, version, out);
    put_u64(out->bytes + out->size, reader);
    out->size += PIN_READER_SIZE;
}

int machine_pinned_until(struct txn *txn, uint64_t position, const struct version *id, uint64_t *ret_stamp_ms) {
    struct row_key version;
    struct slice key = {0}, value;
    struct version_value pin;
    *ret_stamp_ms = 0;
    row_key_version(position, id, &version);
    int rc = txn_next(txn, TABLE_ABORTED, row_key_slice(&version), &key, &value);
    while (seek_has_row(rc) && slice_starts(key, row_key_slice(&version))) {
        if (rc == 0 && version_value_decode(value, &pin) == 0 && pin.stamp_ms > *ret_stamp_ms) {
            *ret_stamp_ms = pin.stamp_ms;
        }
        rc = txn_next(txn, TABLE_ABORTED, key, &key, &value);
    }
    return scan_end(rc);
}

int machine_pins_clear(struct apply_context *context, uint64_t position, const struct version *version) {
    struct row_key first, last;
    size_t deleted = 0;
    pin_key(position, version, 0, &first);
    pin_key(position, version, UINT64_MAX, &last);
    return txn_del_range(context->txn, TABLE_ABORTED, row_key_slice(&first), row_key_slice(&last), SIZE_MAX, &deleted);
}

/* The outbox has not touched a version that is stored, or that has a pin which has not expired. */
static int is_intact(struct apply_context *context, const struct command *command, const struct row_key *key,
                     bool *ret_intact) {
    struct slice value;
    struct version_value pin;
    int rc = apply_get_row(context, TABLE_ABORTED, key, &value);
    if (rc == 0 && version_value_decode(value, &pin) != 0) {
        return ERR_CORRUPT;
    }
    if (rc == ERR_NOT_FOUND || (rc == 0 && pin.stamp_ms <= context->stamp_ms)) {
        rc = machine_version_find(context->txn, &command->u.pin.name, &command->u.pin.version, &value);
    }
    *ret_intact = rc == 0;
    return ignore_not_found(rc);
}

static int version_pin(struct apply_context *context, const struct command *command, struct command_result *result) {
    struct row_key key;
    bool intact = false;
    CHECK(command->kind == COMMAND_VERSION_PIN);
    pin_key(name_position(&command->u.pin.name), &command->u.pin.version, command->u.pin.reader, &key);
    if (command->u.pin.lasts_ms == 0) {
        return apply_del_row(context, TABLE_ABORTED, &key);
    }
    TRY(is_intact(context, command, &key, &intact));
    if (!intact) {
        result->status = ERR_NOT_FOUND;
        return 0;
    }
    version_value_encode(
        &(const struct version_value){.kept = true, .stamp_ms = context->stamp_ms + command->u.pin.lasts_ms},
        &context->row);
    return apply_put_row(context, TABLE_ABORTED, &key);
}

static const struct field pin_fields[] = {F_OWN(struct command, u.pin.name, field_name),
                                          F_FIXED(struct command, u.pin.version), F_UINT(struct command, u.pin.reader),
                                          F_RANGE(struct command, u.pin.lasts_ms, 0, PIN_LASTS_MAX_MS)};

static bool pin_valid(const struct command *command) {
    return !version_is_zero(&command->u.pin.version) && !version_equal(&command->u.pin.version, &VERSION_NULL);
}

static bool pin_belongs(const struct machine_arc *arc, const struct command *command) {
    return machine_arc_holds(arc, name_position(&command->u.pin.name));
}

const struct command_row command_version_pin = {COMMAND_FIELDS(pin_fields), .valid = pin_valid, .belongs = pin_belongs,
                                                .apply = version_pin, .traits = COMMAND_KEEPS_PRECEDENTS};

/* Writes keys, spaces and the entries of locks as JSON. */
#include "cli/coord/key_format.h"

#include <inttypes.h>
#include <string.h>

#include "cli/term/format.h"
#include "node/base/codec.h"

struct json_member key_format_value(const char *value, size_t size) {
    if (cbor_is_text((const uint8_t *)value, size)) {
        return json_sized_text("value", value, size);
    }
    return json_hex("hex", value, size);
}

void key_format_json(struct json_writer *w, const struct shoal_key *key) {
    const struct json_member name = json_sized_text("key", key->key, key->key_size);
    if (key->version == 0) {
        JSON_PUT_OBJECT(w, NULL, name, json_bool("removed", true), json_big_uint("revision", key->revision));
    } else {
        JSON_PUT_OBJECT(w, NULL, name, key_format_value(key->value, key->value_size),
                        json_big_uint("revision", key->revision), json_big_uint("created", key->created),
                        json_big_uint("version", key->version),
                        json_if(key->lease != 0, json_big_uint("lease", key->lease)));
    }
}

static struct json_member json_limit(const char *key, uint64_t limit) {
    return json_or_null(limit != SHOAL_FOREVER, json_big_uint(key, limit));
}

void space_format_json(struct json_writer *w, const struct shoal_space *space) {
    JSON_PUT_OBJECT(w, NULL, json_text("name", space->name), json_uint("keys", space->keys),
                    json_uint("size", space->bytes), json_big_uint("size_max", space->quota_bytes),
                    json_big_uint("revision", space->revision), json_big_uint("incarnation", space->incarnation),
                    json_big_uint("oldest", space->oldest_revision), json_uint("changes", space->history_changes),
                    json_uint("changes_size", space->history_bytes), json_uint("leases", space->leases),
                    json_uint("late_ends", space->late_expiries), json_uint("watchers", space->watchers),
                    json_limit("history_ms_max", space->history_ms_max),
                    json_limit("history_changes_max", space->history_changes_max),
                    json_limit("history_size_max", space->history_bytes_max));
}

void lock_format_json(struct json_writer *w, const struct shoal_lock_entry *entry) {
    JSON_PUT_OBJECT(w, NULL, json_text("name", entry->name), json_big_uint("token", entry->token),
                    json_bool("holds", entry->holds), json_bool("shared", entry->shared),
                    json_sized_text("who", entry->holder, entry->holder_size));
}

#include "cli/coord/key_format.h"

#include <inttypes.h>
#include <string.h>

#include "cli/term/format.h"
#include "node/base/codec.h"

struct json_member key_format_value(const char *value, size_t size) {
    return cbor_is_text((const uint8_t *)value, size) ? json_sized_text("value", value, size)
                                                      : json_hex("hex", value, size);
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

void space_format_json(struct json_writer *w, const struct shoal_space *s) {
    JSON_PUT_OBJECT(w, NULL, json_text("name", s->name), json_uint("keys", s->keys), json_uint("size", s->bytes),
                    json_big_uint("size_max", s->quota_bytes), json_big_uint("revision", s->revision),
                    json_big_uint("incarnation", s->incarnation), json_big_uint("oldest", s->oldest_revision),
                    json_uint("changes", s->history_changes), json_uint("changes_size", s->history_bytes),
                    json_uint("leases", s->leases), json_uint("late_ends", s->late_expiries),
                    json_uint("watchers", s->watchers));
}

void lock_format_json(struct json_writer *w, const struct shoal_lock_entry *e) {
    JSON_PUT_OBJECT(w, NULL, json_text("name", e->name), json_big_uint("token", e->token), json_bool("holds", e->holds),
                    json_bool("shared", e->shared), json_sized_text("who", e->holder, e->holder_size));
}

#include "cli/coord/key_format.h"

#include <inttypes.h>
#include <string.h>

#include "cli/term/format.h"
#include "node/base/codec.h"

void key_format_value(FILE *out, const char *value, size_t size) {
    if (cbor_is_text((const uint8_t *)value, size)) {
        format_json_pair(out, "value", value, size);
        return;
    }
    fputs("\"hex\":\"", out);
    for (size_t i = 0; i < size; i++) {
        fprintf(out, "%02x", (unsigned char)value[i]);
    }
    putc('"', out);
}

void key_format_json(FILE *out, const struct shoal_key *key) {
    putc('{', out);
    format_json_pair(out, "key", key->key, key->key_size);
    if (key->version == 0) {
        fprintf(out, ",\"removed\":true,\"revision\":%s}", format_json_uint(key->revision).text);
        return;
    }
    putc(',', out);
    key_format_value(out, key->value, key->value_size);
    fprintf(out, ",\"revision\":%s,\"created\":%s,\"version\":%s", format_json_uint(key->revision).text,
            format_json_uint(key->created).text, format_json_uint(key->version).text);
    if (key->lease != 0) {
        fprintf(out, ",\"lease\":%s", format_json_uint(key->lease).text);
    }
    putc('}', out);
}

void space_format_json(FILE *out, const struct shoal_space *s) {
    putc('{', out);
    format_json_pair(out, "name", s->name, strlen(s->name));
    fprintf(out, ",\"keys\":%" PRIu64 ",\"size\":%" PRIu64 ",\"size_max\":%s", s->keys, s->bytes,
            format_json_uint(s->quota_bytes).text);
    fprintf(out, ",\"revision\":%s,\"incarnation\":%s,\"oldest\":%s", format_json_uint(s->revision).text,
            format_json_uint(s->incarnation).text, format_json_uint(s->oldest_revision).text);
    fprintf(out, ",\"changes\":%" PRIu64 ",\"changes_size\":%" PRIu64, s->history_changes, s->history_bytes);
    fprintf(out, ",\"leases\":%" PRIu64 ",\"late_ends\":%" PRIu64 ",\"watchers\":%" PRIu32 "}", s->leases,
            s->late_expiries, s->watchers);
}

void lock_format_json(FILE *out, const struct shoal_lock_entry *e) {
    putc('{', out);
    format_json_pair(out, "name", e->name, strlen(e->name));
    fprintf(out, ",\"token\":%s,\"holds\":%s,\"shared\":%s,", format_json_uint(e->token).text,
            e->holds ? "true" : "false", e->shared ? "true" : "false");
    format_json_pair(out, "who", e->holder, e->holder_size);
    putc('}', out);
}

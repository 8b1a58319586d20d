#include "cli/coord/key_format.h"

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

/* Reads --meta KEY=VALUE options into the attributes of a file. */
#include "cli/term/meta_args.h"

#include <ctype.h>
#include <string.h>

#define KEY_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

static bool meta_has(const struct metadata *m, const char *key, size_t key_size) {
    struct cbor_reader reader;
    size_t size = 0, value_size;
    cbor_reader_init(&reader, m->pairs.bytes, m->pairs.size);
    for (uint32_t i = 0; i < m->count && !reader.error; i++) {
        const char *given = cbor_get_text(&reader, SHOAL_ATTRIBUTES_MAX, &size);
        if (!reader.error && size == key_size && memcmp(given, key, key_size) == 0) {
            return true;
        }
        (void)cbor_get_text(&reader, SHOAL_ATTRIBUTES_MAX, &value_size);
    }
    return false;
}

/* Returns the value that follows a key, or NULL. In "KEY=VALUE" every byte after the sign belongs to the value; in
 * "KEY = VALUE" and in an HTTP header, "KEY: VALUE", the leading spaces do not. */
static const char *value_after(const char *key_end) {
    if (key_end[0] == '=') {
        return key_end + 1;
    }
    const char *sign = key_end + strspn(key_end, " ");
    if (sign[0] != '=' && strncmp(sign, ": ", 2) != 0) {
        return NULL;
    }
    return sign + 1 + strspn(sign + 1, " ");
}

static int refuse_too_large(struct cli_args *args) {
    return cli_refuse(args, "%s: --meta: the keys and values take more than %d bytes in total; shorten them",
                      args->command->name, SHOAL_ATTRIBUTES_MAX);
}

int meta_read(const struct cli_value *v) {
    struct metadata *m = v->field;
    char key[SHOAL_ATTRIBUTES_MAX];
    size_t key_size = strspn(v->text, KEY_CHARACTERS);
    const char *value = value_after(v->text + key_size);
    if (key_size == 0 || !value) {
        return cli_refuse(v->args,
                          "%s: --meta %s: expected KEY=VALUE, with a KEY of ASCII letters, digits, '-', '_' and '.'",
                          v->args->command->name, v->text);
    }
    if (key_size > sizeof(key)) {
        return refuse_too_large(v->args);
    }

    for (size_t i = 0; i < key_size; i++) {
        key[i] = (char)tolower((unsigned char)v->text[i]);
    }

    if (m->count == 0) {
        buf_init(&m->pairs, SHOAL_ATTRIBUTES_MAX);
        buf_init(&m->whole, SHOAL_ATTRIBUTES_MAX);
    }
    if (meta_has(m, key, key_size)) {
        return cli_refuse(v->args, "%s: --meta sets the key '%.*s' twice; give each key once (case is ignored)",
                          v->args->command->name, (int)key_size, key);
    }
    cbor_put_text(&m->pairs, key, key_size);
    cbor_put_text(&m->pairs, value, strlen(value));
    m->count++;
    return CLI_END;
}

int meta_attach(struct cli_args *args, struct metadata *m, struct shoal_attributes *out) {
    if (m->count == 0) {
        return CLI_END;
    }
    cbor_put_array(&m->whole, 2 * (uint64_t)m->count);
    buf_append(&m->whole, m->pairs.bytes, m->pairs.size);
    if (m->pairs.error || m->whole.error) {
        return refuse_too_large(args);
    }
    out->user = m->whole.bytes;
    out->user_size = m->whole.size;

    /* Decoding the pairs checks that they are UTF-8. */
    struct cbor_reader reader;
    size_t size;
    cbor_reader_init(&reader, m->pairs.bytes, m->pairs.size);
    for (uint32_t i = 0; i < 2 * m->count; i++) {
        (void)cbor_get_text(&reader, SHOAL_ATTRIBUTES_MAX, &size);
    }
    if (reader.error) {
        return cli_refuse(args, "%s: --meta: a value is not valid UTF-8; convert it, for example with iconv",
                          args->command->name);
    }
    return CLI_END;
}

void meta_release(struct metadata *m) {
    if (m->count > 0) {
        buf_release(&m->pairs);
        buf_release(&m->whole);
    }
    m->count = 0;
}

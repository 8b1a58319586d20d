#include "cli/meta.h"

#include <string.h>

#define KEY_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-_."
#define PAIRS_MAX (ATTRIBUTES_USER_MAX / 2)

static bool meta_has(const struct metadata *m, const char *key, size_t key_size) {
    struct meta_reader r = {.left = m->count};
    struct client_text given, value;
    cbor_reader_init(&r.r, m->pairs.bytes, m->pairs.size);
    while (meta_next(&r, &given, &value)) {
        if (given.size == key_size && memcmp(given.bytes, key, key_size) == 0) {
            return true;
        }
    }
    return false;
}

int meta_add(struct cli_args *args, struct metadata *m, const char *pair) {
    size_t key = strspn(pair, KEY_CHARACTERS), size = strlen(pair);
    if (key == 0 || pair[key] != '=') {
        return cli_refuse(args, "%s: --meta %s: give KEY=VALUE, with a KEY of a-z, 0-9, '-', '_' and '.'",
                          args->command->name, pair);
    }
    if (m->count == 0) {
        buf_init(&m->pairs, ATTRIBUTES_USER_MAX);
        buf_init(&m->whole, ATTRIBUTES_USER_MAX);
    }
    if (meta_has(m, pair, key)) {
        return cli_refuse(args, "%s: --meta gives '%.*s' twice", args->command->name, (int)key, pair);
    }
    cbor_put_text(&m->pairs, pair, key);
    cbor_put_text(&m->pairs, pair + key + 1, size - key - 1);
    m->count++;
    return CLI_END;
}

int meta_attach(struct cli_args *args, struct metadata *m, struct attributes *out) {
    if (m->count == 0) {
        return CLI_END;
    }
    cbor_put_array(&m->whole, 2 * (uint64_t)m->count);
    buf_append(&m->whole, m->pairs.bytes, m->pairs.size);
    if (m->pairs.error || m->whole.error) {
        return cli_refuse(args, "%s: what --meta attaches has more than %d bytes in all", args->command->name,
                          ATTRIBUTES_USER_MAX);
    }
    out->user = m->whole.bytes;
    out->user_size = m->whole.size;
    struct meta_reader r;
    struct client_text key, value;
    meta_read(&r, out);
    while (meta_next(&r, &key, &value)) {
    }
    return r.left == 0 ? CLI_END : cli_refuse(args, "%s: a value of --meta is no UTF-8", args->command->name);
}

void meta_release(struct metadata *m) {
    if (m->count > 0) {
        buf_release(&m->pairs);
        buf_release(&m->whole);
    }
    m->count = 0;
}

void meta_read(struct meta_reader *r, const struct attributes *a) {
    cbor_reader_init(&r->r, a->user, a->user_size);
    r->left = a->user_size > 0 ? cbor_get_array(&r->r, 2 * PAIRS_MAX) / 2 : 0;
}

bool meta_next(struct meta_reader *r, struct client_text *ret_key, struct client_text *ret_value) {
    if (r->left == 0 || r->r.error) {
        return false;
    }
    ret_key->bytes = cbor_get_text(&r->r, ATTRIBUTES_USER_MAX, &ret_key->size);
    ret_value->bytes = cbor_get_text(&r->r, ATTRIBUTES_USER_MAX, &ret_value->size);
    r->left -= !r->r.error;
    return !r->r.error;
}

/* Decrypts the names, descriptions and content of saved files; see keys.h. */
#include "cli/backup/format/keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "crypto/name_cipher.h"

struct saved_key {
    struct saved_key *next;
    char folder[SHOAL_BUCKET_MAX + 2]; /* the bucket and a slash */
    bool is_used;                      /* by that bucket in the present catalogue */
    struct bucket_key key;
};

/* ---- keys and names ---------------------------------------------------------------------------------------------- */

static struct saved_key *find(const struct saved_keys *k, const char *name) {
    struct saved_key *at = k->first;
    while (at && strncmp(name, at->folder, strlen(at->folder)) != 0) {
        at = at->next;
    }
    return at;
}

/* Leaves `out` unchanged without a key. */
static void read_key(const char *bucket, struct bucket_key *out) {
    char text[SHOAL_RECOVERY_KEY_SIZE];
    uint8_t secret[BUCKET_SECRET_SIZE];
    const int rc = shoal_bucket_key_export(bucket, text);
    if (rc == 0 && bucket_key_parse_recovery(text, strlen(text), secret)) {
        CHECK(bucket_key_derive(secret, out) == 0);
    } else if (rc != SHOAL_ERR_NOT_FOUND) {
        cli_warning("%s", shoal_error());
    }
    explicit_bzero(text, sizeof(text));
    explicit_bzero(secret, sizeof(secret));
}

void saved_keys_add(struct saved_keys *k, const char *bucket, const struct shoal_key_id *id) {
    struct saved_key blank = {.next = k->first};
    (void)snprintf(blank.folder, sizeof(blank.folder), "%.*s/", SHOAL_BUCKET_MAX, bucket);
    struct saved_key *key = find(k, blank.folder);
    if (!key) {
        k->first = key = malloc(sizeof(*key));
        CHECK(key);
        *key = blank;
        read_key(bucket, &key->key);
    }
    key->is_used = bucket_key_id_is_set(id->bytes) && memcmp(key->key.id, id->bytes, sizeof(id->bytes)) == 0;
}

void saved_keys_load(struct saved_keys *k, struct catalog *catalog) {
    struct catalog_cursor *cursor = catalog_scan(catalog, CATALOG_KIND("bucket"));
    for (struct saved_key *at = k->first; at; at = at->next) {
        at->is_used = false;
    }
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item bucket;
        struct shoal_key_id id;
        catalog_item_init(&bucket, entry);
        if (catalog_get_key_id(bucket.value, &id)) {
            saved_keys_add(k, bucket.name, &id);
        }
        catalog_item_release(&bucket);
    }
    catalog_cursor_free(cursor);
}

void saved_keys_release(struct saved_keys *k) {
    while (k->first) {
        struct saved_key *key = k->first;
        k->first = key->next;
        bucket_key_release(&key->key);
        free(key);
    }
}

bool saved_keys_are_used(const struct saved_keys *k) {
    const struct saved_key *at = k->first;
    while (at && !at->is_used) {
        at = at->next;
    }
    return at != NULL;
}

const struct bucket_key *saved_keys_find(const struct saved_keys *k, const char *name) {
    const struct saved_key *key = find(k, name);
    return key && key->is_used ? &key->key : NULL;
}

static const char *translate(const struct saved_keys *k, const char *name,
                             int (*cipher)(const struct bucket_key *, const char *, size_t, char *), char *out) {
    const struct bucket_key *key = saved_keys_find(k, name);
    const size_t key_at = strcspn(name, "/") + 1;
    if (!key) {
        return name;
    }
    memcpy(out, name, key_at);
    if (cipher(key, name + key_at, strlen(name + key_at), out + key_at) != 0) {
        return name;
    }
    return shoal_check_name(out, strlen(out), NULL) == 0 ? out : name;
}

const char *saved_keys_plain_name(const struct saved_keys *k, const char *name, char out[SHOAL_NAME_MAX + 1]) {
    return translate(k, name, name_cipher_decrypt, out);
}

const char *saved_keys_stored_name(const struct saved_keys *k, const char *name, char out[SHOAL_NAME_MAX + 1]) {
    return translate(k, name, name_cipher_encrypt, out);
}

const char *saved_keys_show_name(struct saved_keys *k, struct catalog *catalog, const char *name,
                                 char out[SHOAL_NAME_MAX + 1]) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    struct shoal_key_id id;
    const size_t size = strcspn(name, "/");
    if (size >= sizeof(bucket)) {
        return name;
    }
    (void)snprintf(bucket, sizeof(bucket), "%.*s", (int)size, name);
    char *key = catalog_key("bucket", bucket, NULL);
    json_t *value = catalog_get_value(catalog, key);
    if (catalog_get_key_id(value, &id)) {
        saved_keys_add(k, bucket, &id);
    }
    json_decref(value);
    free(key);
    return saved_keys_plain_name(k, name, out);
}

/* ---- versions ---------------------------------------------------------------------------------------------------- */

bool version_unseal(const struct bucket_key *key, const char *name, struct saved_version *version,
                    struct seal *ret_seal) {
    size_t user_size;
    if (!seal_open(key, version->system.summary, version->system.summary_size, strchr(name, '/') + 1, ret_seal)) {
        return false;
    }
    if (!seal_has_stored_size(ret_seal, version->size) || version->inode || version->extents) {
        return false;
    }
    if (!seal_open_metadata(key, ret_seal, version->system.details, version->system.details_size, sizeof(version->user),
                            version->user, &user_size)) {
        return false;
    }
    version->size = ret_seal->size;
    version->digest = ret_seal->content;
    const bool has_time = ret_seal->mode != 0 || ret_seal->changed_ns != 0; /* See sealed_describe. */
    const uint64_t mtime_ns = has_time ? ret_seal->changed_ns : version->attributes.mtime_ns;
    version->attributes = (struct shoal_attributes){ret_seal->mode, mtime_ns, version->user, user_size};
    version->system = (struct shoal_system){0};
    return true;
}

struct unsealing {
    const char *name;
    const struct bucket_key *key;
    const struct seal *seal;
    content_sink *sink;
    void *ctx;
    uint64_t offset; /* of the next block in the plain content */
    size_t used;     /* of `stored` */
    uint8_t stored[SEALED_BLOCK_STORED], plain[SEALED_BLOCK_PLAIN];
};

static int pass_block(struct unsealing *u, size_t size) {
    const uint64_t offset = u->offset;
    if (!sealed_block_decrypt(u->key, u->seal, offset / SEALED_BLOCK_PLAIN, u->stored, size, u->plain)) {
        cli_error("cannot restore %s: its content does not decrypt, so it was changed without the key", u->name);
        return CLI_FAILED;
    }
    u->offset += size;
    u->used = 0;
    return u->sink(u->ctx, offset, u->plain, size);
}

/* The header only repeats the nonce of the seal. */
static int take_ciphertext(void *ctx, uint64_t offset, const uint8_t *bytes, size_t size) {
    struct unsealing *u = ctx;
    for (size_t at = offset < SEALED_HEADER_SIZE ? (size_t)(SEALED_HEADER_SIZE - offset) : 0; at < size;) {
        const size_t plain_size = (size_t)MIN(u->seal->size - u->offset, SEALED_BLOCK_PLAIN);
        const size_t part = MIN(size - at, plain_size + SEALED_TAG_SIZE - u->used);
        memcpy(u->stored + u->used, bytes + at, part);
        u->used += part;
        at += part;
        if (u->used == plain_size + SEALED_TAG_SIZE) {
            TRY(pass_block(u, plain_size));
        }
    }
    return CLI_DONE;
}

int version_read_sealed(const struct archive *archive, const char *name, const struct saved_version *version,
                        const struct bucket_key *key, const struct seal *seal, content_sink *sink, void *ctx) {
    const struct saved_version stored = {
        .size = version->data_size, .data_size = version->data_size, .blocks = version->blocks};
    struct unsealing *u = malloc(sizeof(*u));
    CHECK(u);
    *u = (struct unsealing){.name = name, .key = key, .seal = seal, .sink = sink, .ctx = ctx};
    const int rc = version_read(archive, name, &stored, take_ciphertext, u, &(bool){false});
    free(u);
    return rc;
}

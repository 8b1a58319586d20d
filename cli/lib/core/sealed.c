/* Names, descriptions and errors of the operations in an encrypted bucket. */
#include <stdio.h>
#include <string.h>

#include "cli/lib/core/sealed_internal.h"
#include "crypto/errors.h"
#include "crypto/name_cipher.h"

#define STORED_CHARACTERS "0123456789abcdefghijklmnopqrstuv/"
#define SHORTENED "..."

_Static_assert(NAME_CIPHER_MAX == NAME_KEY_MAX, "an encrypted name is a valid key");

bool sealed_fail(struct sealed *s, int status, const char *cause) {
    char shown[NAME_SHOWN_SIZE];
    name_show(s->name.plain, strlen(s->name.plain), shown);
    client_op_fail(&s->op, status, "%s %s: %s", s->verb, shown, cause);
    return false;
}

bool sealed_fail_for_name(struct sealed *s, int status) {
    return sealed_fail(
        s, status,
        status == ERR_TOO_LARGE
            ? "the name is too long: encrypted, a key may have 1024 bytes, and each part takes 1.6 times "
              "its size and at least 26; shorten it"
        : status == ERR_IO ? "encrypted names need AES from libcrypto.so.3; install OpenSSL 3"
                           : err_text(status));
}

/* A node shortens a long name, which then cannot be decrypted. It is most likely that of the operation. */
bool sealed_fail_as_child(struct sealed *s) {
    char bucket[NAME_BUCKET_MAX + 3], plain[NAME_TEXT_MAX + 1], shown[NAME_SHOWN_SIZE];
    const size_t key_at = s->name.key_at;
    const char *message = s->child ? client_op_error(s->child) : "";
    (void)snprintf(bucket, sizeof(bucket), " %.*s", (int)key_at, s->name.plain);
    const char *found = strstr(message, bucket);
    if (!found) {
        client_op_fail_as(&s->op, s->child);
        return false;
    }
    const char *key = found + strlen(bucket), *rest = key + strspn(key, STORED_CHARACTERS);
    memcpy(plain, s->name.plain, key_at);
    const bool is_whole = name_cipher_decrypt(s->key, key, (size_t)(rest - key), plain + key_at) == 0;
    const char *name = is_whole ? plain : s->name.plain;
    name_show(name, strlen(name), shown);
    rest += strncmp(rest, SHORTENED, strlen(SHORTENED)) == 0 ? strlen(SHORTENED) : 0;
    client_op_fail(&s->op, s->child->status, "%.*s %s%s", (int)(found - message), message, shown, rest);
    return false;
}

bool sealed_set_name(struct sealed *s, struct client_text name, struct sealed_name *out) {
    (void)snprintf(out->plain, sizeof(out->plain), "%.*s", (int)name.size, name.bytes);
    out->key_at = strcspn(out->plain, "/") + 1;
    memcpy(out->stored, out->plain, out->key_at);
    const int rc =
        name_cipher_encrypt(s->key, name.bytes + out->key_at, name.size - out->key_at, out->stored + out->key_at);
    return rc == 0 || sealed_fail_for_name(s, rc);
}

bool sealed_set_child(struct sealed *s, struct client_op *child) {
    client_op_free(s->child);
    s->child = child;
    return (child && child->status >= 0) || sealed_fail_as_child(s);
}

static bool open_metadata(const struct bucket_key *key, const struct seal *seal, const struct system_part *system,
                          uint8_t out[ATTRIBUTES_USER_MAX]) {
    struct digest digest;
    digest_of(system->details_size > 0 ? system->details : out, system->details_size, &digest);
    return digest_equal(&digest, &seal->metadata) &&
           system->details_size <= ATTRIBUTES_USER_MAX + SEALED_METADATA_OVERHEAD &&
           (system->details_size == 0 || sealed_metadata_decrypt(key, system->details, system->details_size, out));
}

bool sealed_describe(const struct bucket_key *key, const char *name, struct sealed_description d,
                     uint8_t user[ATTRIBUTES_USER_MAX], struct seal *ret_seal) {
    const struct system_part stored = d.attributes->system;
    if (!seal_open(key, stored.summary, stored.summary_size, name, ret_seal) ||
        (user && !open_metadata(key, ret_seal, &stored, user)) ||
        (*d.size != sealed_stored_size(ret_seal->size) && (*d.size > 0 || ret_seal->size > 0))) {
        return false;
    }
    const bool has_user = user && stored.details_size > 0;
    *d.size = ret_seal->size;
    memcpy(d.digest, ret_seal->content.bytes, sizeof(ret_seal->content.bytes));
    *d.attributes = (struct attributes){
        .mode = ret_seal->mode,
        .changed_ns = ret_seal->changed_ns,
        .user = has_user ? user : NULL,
        .user_size = has_user ? stored.details_size - SEALED_METADATA_OVERHEAD : 0,
        .system = {.lock = stored.lock, .flags = stored.flags & SYSTEM_VERSIONED, .revision = stored.revision}};
    return true;
}

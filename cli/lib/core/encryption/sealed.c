/* Names, descriptions and errors of the operations in an encrypted bucket. */
#include <stdio.h>
#include <string.h>

#include "cli/lib/core/encryption/sealed_internal.h"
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
    if (status == ERR_TOO_LARGE) {
        return sealed_fail(s, status,
                           "the name is too long: encrypted, a key may have 1024 bytes, and each part takes 1.6 times "
                           "its size and at least 26; shorten it");
    }
    if (status == ERR_IO) {
        return sealed_fail(s, status, "encrypted names need AES from libcrypto.so.3; install OpenSSL 3");
    }
    return sealed_fail(s, status, err_text(status));
}

/* Fails with the child's error, and replaces the encrypted name in its message with the plain one. A name that the node
 * has shortened cannot be decrypted, so the operation's own name is shown instead. Returns false. */
bool sealed_fail_as_child(struct sealed *s) {
    char bucket[NAME_BUCKET_MAX + 3], plain[NAME_TEXT_MAX + 1], shown[NAME_SHOWN_SIZE];
    const size_t key_at = s->name.key_at;
    const char *message = "";
    if (s->child) {
        message = client_op_error(s->child);
    }

    (void)snprintf(bucket, sizeof(bucket), " %.*s", (int)key_at, s->name.plain);
    const char *found = strstr(message, bucket);
    if (!found) {
        client_op_fail_as(&s->op, s->child);
        return false;
    }

    const char *key = found + strlen(bucket);
    const char *rest = key + strspn(key, STORED_CHARACTERS);
    memcpy(plain, s->name.plain, key_at);
    const bool is_whole = name_cipher_decrypt(s->key, key, (size_t)(rest - key), plain + key_at) == 0;
    const char *name = is_whole ? plain : s->name.plain;
    name_show(name, strlen(name), shown);
    if (strncmp(rest, SHORTENED, strlen(SHORTENED)) == 0) {
        rest += strlen(SHORTENED);
    }
    client_op_fail(&s->op, s->child->status, "%.*s %s%s", (int)(found - message), message, shown, rest);
    return false;
}

bool sealed_set_name(struct sealed *s, struct client_text name, struct sealed_name *out) {
    (void)snprintf(out->plain, sizeof(out->plain), "%.*s", (int)name.size, name.bytes);
    out->key_at = strcspn(out->plain, "/") + 1;
    memcpy(out->stored, out->plain, out->key_at);
    const int rc =
        name_cipher_encrypt(s->key, name.bytes + out->key_at, name.size - out->key_at, out->stored + out->key_at);
    if (rc != 0) {
        return sealed_fail_for_name(s, rc);
    }
    return true;
}

bool sealed_set_child(struct sealed *s, struct client_op *child) {
    client_op_free(s->child);
    s->child = child;
    if (!child || child->status < 0) {
        return sealed_fail_as_child(s);
    }
    return true;
}

bool sealed_describe(const struct bucket_key *key, const char *name, struct sealed_description description,
                     uint8_t user[ATTRIBUTES_USER_MAX], struct seal *ret_seal) {
    const struct system_part stored = description.attributes->system;
    size_t user_size = 0;
    if (!seal_open(key, stored.summary, stored.summary_size, name, ret_seal)) {
        return false;
    }
    if (user && !seal_open_metadata(key, ret_seal, stored.details, stored.details_size, ATTRIBUTES_USER_MAX, user,
                                    &user_size)) {
        return false;
    }
    if (!seal_has_stored_size(ret_seal, *description.size)) {
        return false;
    }

    /* A copy that was made without the key records outside the seal when its original was stored. */
    const bool has_time = ret_seal->mode != 0 || ret_seal->changed_ns != 0;
    const uint64_t changed_ns = has_time ? ret_seal->changed_ns : description.attributes->changed_ns;
    *description.size = ret_seal->size;
    memcpy(description.digest, ret_seal->content.bytes, sizeof(ret_seal->content.bytes));
    *description.attributes = (struct attributes){
        .mode = ret_seal->mode,
        .changed_ns = changed_ns,
        .system = {.lock = stored.lock, .flags = stored.flags & SYSTEM_VERSIONED, .revision = stored.revision}};
    if (user_size > 0) {
        description.attributes->user = user;
        description.attributes->user_size = user_size;
    }
    return true;
}

/* Recognizes the clients of earlier releases, so that a node can refuse a bucket that they would misread.
 *
 * A client states its version only from socket protocol 6 on. One of release 0.4.0 shows it by sending a field or a
 * request that 0.3.0 lacks. Until then its connection counts as one of 0.3.0, which knows no encryption. */
#include <string.h>

#include "crypto/errors.h"
#include "crypto/name_cipher.h"
#include "node/service/operation_internal.h"

#define FIRST_REQUEST_OF_0_4 CLIENT_LOST
#define LAST_STATUS_OF_0_3 ERR_NO_BUCKET

void client_profile_learn(struct client_profile *client, const struct multiplex_open *open,
                          const struct client_message *message) {
    uint32_t shown = open->protocol;
    if (shown == 0 && (open->plain_only || message->kind >= FIRST_REQUEST_OF_0_4)) {
        shown = SOCKET_PROTOCOL_PLAIN_ONLY;
    }
    if (shown > client->protocol) {
        client->protocol = shown;
    }

    if (message->kind == CLIENT_ERA) {
        client->makes_backup = true;
    }
    if (message->kind == CLIENT_WATCH && space_is_s3_config(message->u.space.name)) {
        client->is_s3_gateway = true;
    }
}

static bool knows_encryption(const struct client_profile *client) {
    return client->protocol >= SOCKET_PROTOCOL_PLAIN_ONLY;
}

static bool is_plain_name(struct client_text name) {
    const char *slash = NULL;
    if (name.size > 0) {
        slash = memchr(name.bytes, '/', name.size);
    }
    return !slash || !name_cipher_has_form(slash + 1, name.size - (size_t)(slash + 1 - name.bytes));
}

static bool has_plain_names(const struct operation *op, const struct client_message *message) {
    switch (op->rule.names) {
    case NAMES_GET:
        return is_plain_name(message->u.get.name);
    case NAMES_PUT:
        return is_plain_name(message->u.put.name);
    case NAMES_UPDATE:
        return is_plain_name(message->u.update.name);
    case NAMES_COPY:
        return is_plain_name(message->u.copy.to);
    case NAMES_LISTING:
        return is_plain_name(message->u.ls.prefix);
    case NAMES_COMPOSE:
    case NAMES_PIECES:
    case NAMES_COMMIT:
        return true;
    default:
        return message->kind == CLIENT_STORED_SIZE && is_plain_name(message->u.get.name);
    }
}

/* The workers of a backup of 0.4.0 show no version, but use only encrypted names. A client of 0.3.0 cannot learn such a
 * name, because its listing of the bucket is refused. */
bool client_misreads_encryption(const struct client_profile *client, const struct operation *op,
                                const struct client_message *message) {
    if (knows_encryption(client)) {
        return false;
    }
    if ((client->is_s3_gateway || client->makes_backup) && op->rule.access == ACCESS_READ) {
        return false; /* both expect ciphertext; see also client_misreads_in_backup */
    }
    return has_plain_names(op, message);
}

/* A gateway reads objects, and a backup reads by version. Both expect ciphertext. */
bool client_misreads_sse(const struct client_profile *client, const struct client_message *get) {
    static const uint8_t current[VERSION_SIZE];
    return !knows_encryption(client) && !get->u.get.as_object &&
           memcmp(get->u.get.version, current, sizeof(current)) == 0;
}

bool client_misreads_tree(const struct client_profile *client, const struct client_message *listing) {
    return listing->kind == CLIENT_LS_TIMES && client->protocol < SOCKET_PROTOCOL_KINDS;
}

bool client_misreads_in_backup(const struct client_profile *client, const struct bucket_kind *kind) {
    if (!client->makes_backup || client->protocol >= SOCKET_PROTOCOL_KINDS) {
        return false;
    }
    return bucket_kind_refusal(kind, knows_encryption(client) ? BUCKET_OP_BACKUP_0_4 : BUCKET_OP_BACKUP_0_3) != 0;
}

int client_status_for(const struct client_profile *client, int status) {
    if (status < LAST_STATUS_OF_0_3 && !knows_encryption(client)) {
        return ERR_REFUSED;
    }
    return status;
}

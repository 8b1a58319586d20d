/* Logging in and out, and keeping a login's list of nodes current. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/credentials_internal.h"
#include "cli/lib/internal.h"
#include "cli/lib/shoal_gateway.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"
#include "node/system/entropy.h"

#define DEFAULT_LOGIN "default"

static void default_client_name(char out[HOST_NAME_MAX + 1]) {
    if (gethostname(out, HOST_NAME_MAX + 1) != 0) {
        out[0] = '\0';
    }
    out[strcspn(out, ".")] = '\0';
    out[ACCESS_NAME_MAX] = '\0';
    if (!access_name_valid(out)) {
        (void)snprintf(out, HOST_NAME_MAX + 1, "client");
    }
}

static int target_from_ticket(const char *text, const char *client_name, struct lib_target *out) {
    char host[HOST_NAME_MAX + 1];
    uint8_t seed[IDENTITY_SEED_SIZE];
    struct ticket ticket = {0};
    int rc = ERR_INVALID;

    if (text) {
        rc = ticket_decode(text, strlen(text), &ticket);
    }
    default_client_name(host);
    entropy_fill(seed, sizeof(seed));
    if (rc != 0) {
        (void)lib_set_error(rc, "login: invalid ticket; copy the whole output of 'shoal invite --client'");
    } else if (!ticket.for_client) {
        rc = lib_set_error(ERR_INVALID,
                           "login: this ticket is for a node; create one for a client with 'shoal invite --client'");
    } else if (client_credentials_from_ticket(&ticket, seed, client_name ? client_name : host, &out->credentials,
                                              out->endpoints) != 0) {
        rc = lib_set_error(
            ERR_INVALID,
            "login: invalid name: use 1 to 48 characters from [A-Za-z0-9._@-], starting with a letter or digit");
    }
    out->remote = true;
    out->endpoint_count = ticket.host_count;
    explicit_bzero(seed, sizeof(seed));
    ticket_release(&ticket);
    return rc;
}

/* The directory is checked first, so that a login that cannot be stored does not use up the ticket. The caller closes
 * *ret_handle after a failure. */
static int log_in(const char *ticket, const struct shoal_login_options *options, struct lib_target *target,
                  struct shoal **ret_handle) {
    const char *name = options->name ? options->name : DEFAULT_LOGIN;
    TRY(target_from_ticket(ticket, options->client_name, target));
    TRY(lib_set_peer(target, options->peer));
    if (!options->no_store) {
        TRY(login_prepare(name));
    }
    TRY(lib_open(&(const struct shoal_open_options){.retry_ms = options->retry_ms}, target, ret_handle));
    struct shoal *s = *ret_handle;
    TRY(shoal_finish(shoal_connect(s)));
    if (options->no_store) {
        return 0;
    }

    credentials_of_client(s->core, target);
    memcpy(target->login, name, strlen(name) + 1);
    memcpy(s->login, target->login, sizeof(s->login));
    s->stored_revision = client_endpoints_revision(s->core);
    return login_create(target);
}

int shoal_login(const char *ticket, const struct shoal_login_options *options, struct shoal **ret_handle) {
    struct shoal_login_options given;
    *ret_handle = NULL;
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_set_error(ERR_INVALID, "shoal_login: " LIB_BAD_OPTIONS);
    }
    struct lib_target *target = NULL;
    if (crypto_init() == 0) {
        target = calloc(1, sizeof(*target));
    }
    if (!target) {
        return lib_set_error(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }

    struct shoal *s = NULL;
    const int rc = log_in(ticket, &given, target, &s);
    lib_target_free(target);
    if (rc != 0) {
        shoal_close(s);
        return rc;
    }
    *ret_handle = s;
    return 0;
}

bool shoal_is_remote(const struct shoal *s) {
    return client_credentials(s->core) != NULL;
}

int shoal_swarm_id(struct shoal *s, struct shoal_digest *out) {
    _Static_assert(sizeof(out->bytes) == SWARM_ID_SIZE, "a swarm's id has the size of a digest");
    if (shoal_is_remote(s)) {
        memcpy(out->bytes, client_credentials(s->core)->swarm, SWARM_ID_SIZE);
        return 0;
    }

    const struct shoal_swarm *swarm;
    struct shoal_op *op = shoal_status_get(s, false);
    const int rc = shoal_status_result(op, &swarm);
    if (rc == 0) {
        memcpy(out->bytes, swarm->id, SWARM_ID_SIZE);
    } else {
        (void)lib_set_error(rc, "%s", shoal_op_error(op));
    }
    shoal_op_free(op);
    return rc;
}

const char *shoal_login_name(const struct shoal *s) {
    return s->login[0] != '\0' ? s->login : NULL;
}

int shoal_export_credentials(struct shoal *s, char *out, size_t size) {
    if (!shoal_is_remote(s) || size < SHOAL_CREDENTIALS_SIZE) {
        return lib_set_error(ERR_INVALID, "credentials need a remote handle, and a buffer of SHOAL_CREDENTIALS_SIZE");
    }
    _Static_assert(CREDENTIALS_TEXT_SIZE <= SHOAL_CREDENTIALS_SIZE, "the caller's buffer holds any credentials");
    struct lib_target *target = calloc(1, sizeof(*target));
    if (!target) {
        return lib_set_error(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }

    pthread_mutex_lock(&s->mutex);
    credentials_of_client(s->core, target);
    pthread_mutex_unlock(&s->mutex);
    credentials_format(target, ' ', out);
    lib_target_free(target);
    return 0;
}

/* The node may disconnect the client before it responds, and a retry then finds the key revoked. */
int shoal_logout(struct shoal *s) {
    const struct client_call_params call = {.request = &(const struct client_message){.kind = CLIENT_LOGOUT},
                                            .verb = "logout",
                                            .effect = CLIENT_EFFECT_IDEMPOTENT};
    if (!shoal_is_remote(s)) {
        return lib_set_error(ERR_INVALID, "logout: this handle uses a local node, and has no login");
    }

    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (op) {
        (void)lib_started(op, client_call(s->core, NULL, &call));
    }
    const int rc = shoal_finish(op);
    if (rc != 0 && rc != ERR_AUTH && rc != ERR_NOT_FOUND) {
        return rc;
    }
    if (s->login[0] == '\0') {
        return 0;
    }
    return shoal_forget_login(s->login);
}

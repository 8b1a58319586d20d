/* Tickets and the administration of remote clients. */
#include <stdio.h>
#include <string.h>

#include "cli/lib/internal.h"
#include "cli/lib/shoal_gateway.h"
#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"
#include "cli/lib/core/link/remote.h"

#define TICKET_DEFAULT_MS ((uint64_t)3600 * 1000)
#define TOO_LONG "too long: the limits are 255 bytes for a prefix, and 1 KiB for all"
#define PREFIXES_MAX (ACCESS_PREFIXES_SIZE / 3) /* the shortest line is "a/\n" */

_Static_assert(SHOAL_ACCESS_READ == ACCESS_READ + 1 && SHOAL_ACCESS_WRITE == ACCESS_WRITE + 1 &&
                   SHOAL_ACCESS_ADMIN == ACCESS_ADMIN + 1,
               "the library reserves 0 for the default");

/* The storage behind the current result. */
struct access_op {
    struct shoal_op op;
    struct access_record record;
    struct client_ticket row;
    const char *prefixes[PREFIXES_MAX];
    char key[HEX_SIZE(ACCESS_KEY_SIZE)], ticket_id[HEX_SIZE(TICKET_ID_SIZE)];
    struct shoal_client client;
    struct shoal_ticket ticket;
};

static const struct lib_family invite_family = {.size = sizeof(struct shoal_op)};
static const struct lib_family tickets_family = {.size = sizeof(struct access_op)};
static const struct lib_family clients_family = {.size = sizeof(struct access_op)};
static const struct lib_family whoami_family = {.size = sizeof(struct access_op)};
static const struct lib_family rights_family = {.size = sizeof(struct access_op)};

const char *shoal_access_name(enum shoal_access access) {
    if (access == SHOAL_ACCESS_MONITOR) {
        return "monitor";
    }
    if (access < SHOAL_ACCESS_READ || access > SHOAL_ACCESS_ADMIN) {
        return "unknown";
    }
    return access_class_name((enum access_class)(access - 1));
}

static struct shoal_op *start_call(struct shoal_op *op, const struct client_message *request, const char *verb,
                                   enum client_effect effect) {
    const struct client_call_params call = {.request = request, .verb = verb, .effect = effect};
    return lib_started(op, client_call(op->handle->core, NULL, &call));
}

/* Points a->client into a->record, whose prefixes it cuts into strings. */
static void describe_record(struct access_op *a, uint64_t expires_ms) {
    struct access_grant *grant = &a->record.grant;
    const bool monitor = access_is_monitor(&grant->rights);
    size_t count = 0, writable = 0;

    for (char *line = grant->rights.prefixes, *end; count < PREFIXES_MAX; line = end + 1) {
        end = strchr(line, '\n');
        if (!end) {
            break;
        }
        *end = '\0';
        if (strncmp(line, ACCESS_WRITE_MARK, strlen(ACCESS_WRITE_MARK)) == 0) {
            line += strlen(ACCESS_WRITE_MARK);
            writable++;
        }
        a->prefixes[count++] = line;
    }

    hex_encode(a->record.key, ACCESS_KEY_SIZE, a->key);
    hex_encode(a->record.ticket, TICKET_ID_SIZE, a->ticket_id);
    a->client = (struct shoal_client){.name = grant->name,
                                      .key = a->key,
                                      .access = (enum shoal_access)(grant->rights.access + 1),
                                      .prefixes = a->prefixes,
                                      .prefix_count = count - writable,
                                      .created_by = grant->created_by,
                                      .ticket_id = a->ticket_id,
                                      .created_ms = a->record.created_ms,
                                      .expires_ms = expires_ms,
                                      .monitor = monitor,
                                      .write_prefixes = a->prefixes + count - writable,
                                      .write_prefix_count = writable,
                                      .connected_ms = a->record.connected_ms};
}

/* ---- tickets ---------------------------------------------------------------------------------------------------- */

/* Returns a prefix as the user gave it. `index` runs through the prefixes, and then through the write prefixes. */
static const char *typed_prefix(const struct shoal_invite_options *options, size_t index) {
    const char *const *list = options->prefixes;
    if (index >= options->prefix_count) {
        list = options->write_prefixes;
        index -= options->prefix_count;
    }
    return list && list[index] ? list[index] : "";
}

/* Whether the prefix names one pool or the like, and would swallow another prefix that it does not cover. */
static bool hides_another(const struct shoal_invite_options *options, struct access_prefix prefix) {
    if (!access_prefix_is_name(prefix)) {
        return false;
    }
    for (size_t i = 0; i < options->prefix_count + options->write_prefix_count; i++) {
        char other[ACCESS_TYPED_SIZE];
        access_strip_scheme(typed_prefix(options, i), other);
        if (strncmp(other, prefix.bytes, prefix.size) == 0 && !strchr("/", other[prefix.size])) {
            return true;
        }
    }
    return false;
}

/* Accepts "s3://", as the commands do in names. Returns NULL, or the problem. */
static const char *add_typed_prefix(struct access_rights *rights, const struct shoal_invite_options *options,
                                    size_t index) {
    char prefix[ACCESS_TYPED_SIZE];
    access_strip_scheme(typed_prefix(options, index), prefix);
    size_t size = strlen(prefix);
    int rc = 0;
    if (size > 0 && prefix[size - 1] == '*') {
        return "a prefix is not a pattern; leave out the '*'";
    }

    if (hides_another(options, (struct access_prefix){prefix, size})) {
        prefix[size++] = ACCESS_NAME_END;
        rc = access_add_prefix(rights, prefix, size);
        prefix[size - 1] = '/';
    }
    if (rc == 0) {
        rc = access_add_prefix(rights, prefix, size);
    }
    if (rc == ERR_TOO_LARGE) {
        return TOO_LONG;
    }
    if (rc != 0) {
        return "invalid: use BUCKET/, BUCKET/KEY... or KEY..., with a bucket name from [a-z0-9.-]";
    }
    return NULL;
}

static const char *access_problem(const struct shoal_invite_options *options, enum shoal_access access) {
    if ((unsigned)access > SHOAL_ACCESS_MONITOR) {
        return "the access class is unknown";
    }
    if (access != SHOAL_ACCESS_READ && options->write_prefix_count > 0) {
        return "write prefixes extend read access; grant read access with them";
    }
    if (access == SHOAL_ACCESS_ADMIN && options->prefix_count > 0) {
        return "an admin can create other clients, so prefixes cannot limit it; grant write access instead";
    }
    if (access == SHOAL_ACCESS_MONITOR && options->prefix_count > 0) {
        return "a monitor uses no names, so it takes no prefixes";
    }
    return NULL;
}

/* Returns false after refusing the operation. */
static bool take_options(struct shoal_op *op, const char *verb, const struct shoal_invite_options *options,
                         struct access_rights *out) {
    enum shoal_access access = options->access;
    if (!access) {
        access = options->write_prefix_count > 0 ? SHOAL_ACCESS_READ : SHOAL_ACCESS_WRITE;
    }
    const char *problem = access_problem(options, access);
    if (problem) {
        (void)lib_refuse(op, ERR_INVALID, "%s: %s", verb, problem);
        return false;
    }

    if (access == SHOAL_ACCESS_MONITOR) {
        *out = (struct access_rights){ACCESS_READ, ACCESS_MONITOR_PREFIXES};
    } else {
        *out = (struct access_rights){.access = (uint8_t)(access - 1)};
    }

    /* A write prefix is also readable. Without prefixes, everything is readable already. */
    struct access_rights writer = {0};
    for (size_t i = 0; i < options->prefix_count + options->write_prefix_count; i++) {
        if (options->prefix_count > 0) {
            problem = add_typed_prefix(out, options, i);
        }
        if (!problem && i >= options->prefix_count) {
            problem = add_typed_prefix(&writer, options, i);
        }
        if (problem) {
            (void)lib_refuse(op, ERR_INVALID, "%s: prefix '%.100s': %s", verb, typed_prefix(options, i), problem);
            return false;
        }
    }
    if (access_set_write_prefixes(out, &writer) != 0) {
        (void)lib_refuse(op, ERR_INVALID, "%s: the prefixes are " TOO_LONG, verb);
        return false;
    }
    return true;
}

static struct shoal_op *invite_client(struct shoal_op *op, const struct shoal_invite_options *options) {
    struct access_rights rights;
    if (options->client_lifetime_ms > ACCESS_LIFETIME_MAX_MS) {
        return lib_refuse(op, ERR_INVALID, "invite: the lifetime exceeds 10 years");
    }
    if (options->client_name && !access_name_valid(options->client_name)) {
        return lib_refuse(op, ERR_INVALID,
                          "invite: invalid client name: use 1 to 48 characters from [A-Za-z0-9._@-], starting with a "
                          "letter or digit");
    }
    if (!take_options(op, "invite", options, &rights)) {
        return op;
    }

    const struct client_message request = {.kind = CLIENT_INVITE_CLIENT,
                                           .u.grant = {.expires_ms = options->lifetime_ms,
                                                       .uses = options->uses,
                                                       .name = client_text_of(lib_or_empty(options->client_name)),
                                                       .access = rights.access,
                                                       .prefixes = client_text_of(rights.prefixes),
                                                       .lifetime_ms = options->client_lifetime_ms}};
    return start_call(op, &request, "invite", CLIENT_EFFECT_IDEMPOTENT);
}

/* A repeated request leaves a ticket whose secret nobody has, which is harmless. */
struct shoal_op *shoal_invite(struct shoal *s, const struct shoal_invite_options *options) {
    struct shoal_invite_options given;
    struct shoal_op *op = lib_begin(s, &invite_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "shoal_invite: " LIB_BAD_OPTIONS);
    }

    if (!given.lifetime_ms) {
        given.lifetime_ms = TICKET_DEFAULT_MS;
    }
    if (!given.uses) {
        given.uses = 1;
    }
    if (given.client) {
        return invite_client(op, &given);
    }

    const bool has_client_options = given.client_name || given.access ||
                                    given.prefix_count + given.write_prefix_count > 0 || given.client_lifetime_ms > 0;
    if (has_client_options) {
        return lib_refuse(op, ERR_INVALID, "invite: a node has all rights; set `client` to limit a ticket");
    }
    const struct client_message request = {.kind = CLIENT_INVITE, .u.invite = {given.lifetime_ms, given.uses}};
    return start_call(op, &request, "invite", CLIENT_EFFECT_IDEMPOTENT);
}

static int keep_ticket_text(struct shoal_op *op) {
    const struct client_message *message;
    if (op->scratch.size > 0) {
        return 0;
    }
    TRY(client_call_next(op->core, &message, NULL));
    TRY(lib_scratch_reset(op, message->u.text.size + 1));
    (void)lib_scratch_text(op, message->u.text.bytes, message->u.text.size);
    return 0;
}

static int take_ticket_text(struct shoal_op *op, void *arg) {
    const int rc = keep_ticket_text(op);
    *(const char **)arg = (const char *)op->scratch.bytes;
    return rc;
}

int shoal_invite_result(struct shoal_op *op, const char **ret_ticket) {
    return lib_wait(op, &invite_family, take_ticket_text, ret_ticket);
}

struct shoal_op *shoal_ticket_list(struct shoal *s) {
    struct shoal_op *op = lib_begin(s, &tickets_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_list_access(s->core, NULL, CLIENT_INVITES));
}

static int take_ticket(struct shoal_op *op, void *arg) {
    struct access_op *a = (struct access_op *)op;
    TRY(client_list_access_next(op->core, &a->row));
    a->record = (struct access_record){.grant = a->row.grant};
    memcpy(a->record.ticket, a->row.id, TICKET_ID_SIZE);
    describe_record(a, 0);
    a->client.key = "";
    a->ticket = (struct shoal_ticket){.id = a->ticket_id,
                                      .node = a->row.by,
                                      .node_name = a->row.by_name,
                                      .created_ms = a->row.made_ms,
                                      .expires_ms = a->row.expires_ms,
                                      .uses = a->row.uses,
                                      .usable = !a->row.over,
                                      .client = a->row.for_client ? &a->client : NULL};
    *(const struct shoal_ticket **)arg = &a->ticket;
    return 0;
}

int shoal_ticket_next(struct shoal_op *op, const struct shoal_ticket **ret_ticket) {
    return lib_wait(op, &tickets_family, take_ticket, ret_ticket);
}

struct shoal_op *shoal_ticket_revoke(struct shoal *s, const char *id) {
    struct client_message request = {.kind = CLIENT_REVOKE};
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    if (!id || hex_decode(id, TICKET_ID_SIZE, request.u.tickets.id) != 0) {
        return lib_refuse(op, ERR_INVALID, "invite: a ticket id is 32 hexadecimal digits");
    }
    return start_call(op, &request, "invite", CLIENT_EFFECT_ONCE);
}

/* ---- clients ---------------------------------------------------------------------------------------------------- */

struct shoal_op *shoal_client_list(struct shoal *s) {
    struct shoal_op *op = lib_begin(s, &clients_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_list_access(s->core, NULL, CLIENT_RECORDS));
}

static int take_client(struct shoal_op *op, void *arg) {
    struct access_op *a = (struct access_op *)op;
    TRY(client_list_access_next(op->core, &a->record));
    describe_record(a, access_expires_ms(&a->record));
    *(const struct shoal_client **)arg = &a->client;
    return 0;
}

int shoal_client_next(struct shoal_op *op, const struct shoal_client **ret_client) {
    return lib_wait(op, &clients_family, take_client, ret_client);
}

struct shoal_op *shoal_client_revoke(struct shoal *s, const char *name) {
    const struct client_message request = {.kind = CLIENT_REVOKE_CLIENT,
                                           .u.grant.name = client_text_of(lib_or_empty(name))};
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    return start_call(op, &request, "client revoke", CLIENT_EFFECT_ONCE);
}

struct shoal_op *shoal_client_set(struct shoal *s, const char *name, const struct shoal_invite_options *options) {
    struct shoal_invite_options given;
    struct access_rights rights;
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    if (!options || !lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "shoal_client_set: " LIB_BAD_OPTIONS);
    }
    if (!take_options(op, "client set", &given, &rights)) {
        return op;
    }

    const struct client_message request = {.kind = CLIENT_SET_CLIENT,
                                           .u.grant = {.name = client_text_of(lib_or_empty(name)),
                                                       .access = rights.access,
                                                       .prefixes = client_text_of(rights.prefixes)}};
    return start_call(op, &request, "client set", CLIENT_EFFECT_ONCE);
}

struct shoal_op *shoal_whoami(struct shoal *s) {
    struct shoal_op *op = lib_begin(s, &whoami_family);
    if (!op) {
        return NULL;
    }
    if (!client_credentials(s->core)) {
        return lib_refuse(op, ERR_INVALID, "this handle uses a local node, which grants all rights without a login");
    }
    return start_call(op, NULL, "connect", CLIENT_EFFECT_NONE);
}

static int take_own_record(struct shoal_op *op, void *arg) {
    struct access_op *a = (struct access_op *)op;
    uint64_t expires_ms;
    TRY(op->core->status);
    a->record = *client_own_record(op->handle->core, &expires_ms);
    describe_record(a, expires_ms);
    a->client.ticket_id = "";
    *(const struct shoal_client **)arg = &a->client;
    return 0;
}

int shoal_whoami_result(struct shoal_op *op, const struct shoal_client **ret_client) {
    return lib_wait(op, &whoami_family, take_own_record, ret_client);
}

struct shoal_op *shoal_rights(struct shoal *s) {
    struct shoal_op *op = lib_begin(s, &rights_family);
    if (!op) {
        return NULL;
    }
    return start_call(op, &(const struct client_message){.kind = CLIENT_WHOAMI}, "whoami", CLIENT_EFFECT_NONE);
}

static int take_rights(struct shoal_op *op, void *arg) {
    struct access_op *a = (struct access_op *)op;
    const struct client_message *message;
    struct rows_reader rows;

    if (!a->client.name) {
        int rc = client_call_next(op->core, &message, &rows);
        if (rc < 0 || rc == CLIENT_PENDING) {
            return rc;
        }
        if (rc != 0 || message->kind != CLIENT_RECORDS_REPLY) {
            return lib_fail(op, ERR_PROTOCOL, "whoami: the response is malformed");
        }
        if (rows_next(&rows, &a->record) != 0) {
            return lib_fail(op, ERR_PROTOCOL, "whoami: the response is malformed");
        }
        describe_record(a, 0);
        a->client.ticket_id = "";
    }
    *(const struct shoal_client **)arg = &a->client;
    return 0;
}

int shoal_rights_result(struct shoal_op *op, const struct shoal_client **ret_client) {
    return lib_wait(op, &rights_family, take_rights, ret_client);
}

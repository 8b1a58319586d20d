/* The routes of tickets, clients and S3 keys. */
#include <stdlib.h>

#include "cli/gateways/s3/auth/grant_sweep.h"
#include "cli/gateways/s3/auth/key_admin.h"
#include "cli/term/client_print.h"
#include "cli/term/job_findings.h"
#include "cli/gateways/web/parameters.h"
#include "node/system/system.h"

#define TICKET_DEFAULT_MS ((uint64_t)3600 * 1000)
#define TICKET_MAX_MS (30 * WEB_DAY_MS)
#define TICKET_USES_MAX 10000
#define SUMMARY_MAX 1024 /* bytes; an audit event has fewer */
#define OWNERS_TIMEOUT_MS 3000
#define CLIENT_MAX_MS (3650 * WEB_DAY_MS)

/* ---- tickets ---------------------------------------------------------------------------------------------------- */

static const char *describe_ticket(struct web_request *r, const struct shoal_invite_options *options) {
    char span[FORMAT_DURATION_MAX];
    format_duration(options->lifetime_ms, span);
    const char *plural = options->uses == 1 ? "" : "s";
    if (options->client) {
        return http_arena_printf(&r->arena, "the ticket admits %" PRIu32 " client%s within %s", options->uses, plural,
                                 span);
    }
    return http_arena_printf(&r->arena,
                             "the ticket admits %" PRIu32 " node%s within %s; a node can read and change all data",
                             options->uses, plural, span);
}

static void ticket_created(struct web_request *r) {
    const struct shoal_invite_options *options = r->state;
    const char *ticket;
    const int rc = shoal_invite_result(r->op, &ticket);
    if (web_has_result(r, rc)) {
        const char *command =
            http_arena_printf(&r->arena, "%s %s", options->client ? "shoal login" : "sudo shoal setup --join", ticket);
        WEB_SEND(r, json_text("message", describe_ticket(r, options)), json_text("ticket", ticket),
                 json_text("command", command), json_time("expires", sys_wall_ms() + options->lifetime_ms));
    }
}

static struct shoal_invite_options *read_invitation(struct web_request *r) {
    struct shoal_invite_options *options = web_new_state(r, sizeof(*options));
    options->size = sizeof(*options);
    options->lifetime_ms = web_duration(r, "expires", TICKET_DEFAULT_MS, TICKET_MAX_MS);
    options->uses = (uint32_t)web_count(r, "uses", 1, 1, TICKET_USES_MAX);
    return options;
}

void web_route_invite_node(struct web_request *r) {
    const struct shoal_invite_options *options = read_invitation(r);
    if (web_flag(r, "dry_run")) {
        WEB_SEND(r, json_text("message", describe_ticket(r, options)), json_bool("safe", true));
    } else if (!r->over) {
        web_follow(r, shoal_invite(r->shoal, options), ticket_created);
    }
}

/* The swarm would put a prefix without a slash into the bucket "default", although it looks like a bucket's name. */
static const char *const *read_prefixes(struct web_request *r, const char *parameter, size_t *ret_count) {
    const char *const *prefixes = web_texts(r, parameter, ret_count);
    for (size_t i = 0; i < *ret_count; i++) {
        const char *text = prefixes[i];
        if (!strchr(text, '/')) {
            web_fail(
                r, SHOAL_ERR_INVALID,
                "%s: write '%.64s/' for the bucket of that name, or 'default/%.64s' for names in the default bucket",
                parameter, text, text);
        }
    }
    return prefixes;
}

static void read_client_rights(struct web_request *r, struct shoal_invite_options *options) {
    options->prefixes = read_prefixes(r, "prefixes", &options->prefix_count);
    options->write_prefixes = read_prefixes(r, "write_prefixes", &options->write_prefix_count);
    const char *access = web_text(r, "access", options->write_prefix_count > 0 ? "read" : "write");
    for (enum shoal_access a = SHOAL_ACCESS_READ; a <= SHOAL_ACCESS_MONITOR; a++) {
        if (strcmp(access, shoal_access_name(a)) == 0) {
            options->access = a;
        }
    }
    if (options->access == 0) {
        web_fail(r, SHOAL_ERR_INVALID, "access: expected monitor, read, write or admin");
    }
}

void web_route_invite_client(struct web_request *r) {
    struct shoal_invite_options *options = read_invitation(r);
    const char *name = web_text(r, "name", "");
    options->client = true;
    options->client_name = name[0] != '\0' ? name : NULL;
    options->client_lifetime_ms = web_duration(r, "valid_for", 0, CLIENT_MAX_MS);
    read_client_rights(r, options);
    if (!r->over) {
        web_follow(r, shoal_invite(r->shoal, options), ticket_created);
    }
}

static void tickets_arrived(struct web_request *r) {
    const struct shoal_ticket *ticket;
    int rc;
    while ((rc = shoal_ticket_next(r->op, &ticket)) == 0) {
        ticket_print_json(&r->json, ticket);
    }
    if (web_has_result(r, rc)) {
        web_send(r);
    }
}

void web_route_tickets(struct web_request *r) {
    json_open_array(&r->json, "tickets");
    web_follow(r, shoal_ticket_list(r->shoal), tickets_arrived);
}

void web_route_revoke_ticket(struct web_request *r) {
    web_finish(r, shoal_ticket_revoke(r->shoal, web_text(r, "id", "")));
}

/* ---- clients ---------------------------------------------------------------------------------------------------- */

static void clients_arrived(struct web_request *r) {
    const struct shoal_client *client;
    int rc;
    while ((rc = shoal_client_next(r->op, &client)) == 0) {
        client_print_json(&r->json, client);
    }
    if (web_has_result(r, rc)) {
        web_send(r);
    }
}

void web_route_clients(struct web_request *r) {
    json_open_array(&r->json, "clients");
    web_follow(r, shoal_client_list(r->shoal), clients_arrived);
}

/* The client has been changed, and agents stop its jobs too, so a failure only makes the list incomplete. */
static void findings_arrived(struct web_request *r) {
    const struct shoal_job_finding *finding;
    int rc;
    while ((rc = shoal_job_finding_next(r->op, &finding)) == 0) {
        job_finding_print_json(&r->json, finding);
    }
    if (rc != SHOAL_PENDING) {
        json_close(&r->json);
        WEB_SEND(r, json_bool("jobs_complete", rc == SHOAL_DONE));
    }
}

static void client_changed(struct web_request *r) {
    if (web_has_result(r, shoal_wait(r->op))) {
        json_open_array(&r->json, "jobs");
        web_follow(r, shoal_job_review(r->shoal, web_text(r, "name", "")), findings_arrived);
    }
}

void web_route_set_client(struct web_request *r) {
    struct shoal_invite_options options = {.size = sizeof(options)};
    const char *name = web_text(r, "name", "");
    read_client_rights(r, &options);
    if (!r->over) {
        web_follow(r, shoal_client_set(r->shoal, name, &options), client_changed);
    }
}

void web_route_revoke_client(struct web_request *r) {
    web_follow(r, shoal_client_revoke(r->shoal, web_text(r, "name", "")), client_changed);
}

/* ---- S3 keys ---------------------------------------------------------------------------------------------------- */

/* The buckets are in all arcs. The keys must be listed, and revoked, while one of those is unavailable. */
static void owners_arrived(struct web_request *r) {
    const struct shoal_bucket *bucket;
    int rc;
    while ((rc = shoal_bucket_next(r->op, &bucket)) == 0) {
        if (bucket->record.created_ms != 0) {
            JSON_PUT_OBJECT(&r->json, NULL, json_text("bucket", bucket->name), json_text("id", bucket->record.owner));
        }
    }
    if (rc != SHOAL_PENDING) {
        json_close(&r->json);
        WEB_SEND(r, json_bool("owners_complete", rc == SHOAL_DONE));
    }
}

/* A record that this release cannot read is still listed, so that it can be removed. */
static void s3_keys_arrived(struct web_request *r) {
    const struct shoal_key *row;
    int rc;

    while ((rc = shoal_key_next(r->op, &row)) == 0) {
        struct s3_key key;
        if (s3_key_note_creator(r->state, row)) {
            continue;
        }
        if (s3_key_decode(row->value, row->value_size, &key)) {
            s3_key_print_json(&r->json, &key, s3_key_creator(r->state, &key), false);
        } else {
            JSON_PUT_OBJECT(&r->json, NULL, json_text("name", row->key + strlen(S3_KEY_ROW)),
                            json_text("access_key", NULL), json_text("created", NULL), json_text("created_by", NULL),
                            json_bool("create_buckets", false), json_texts("rights", NULL, 0));
        }
        s3_key_release(&key);
    }

    if (rc == SHOAL_ERR_NOT_FOUND || web_has_result(r, rc)) {
        json_close(&r->json);
        json_open_array(&r->json, "owners");
        web_follow_stream(r, shoal_op_set_timeout(shoal_bucket_list(r->shoal, NULL), OWNERS_TIMEOUT_MS),
                          owners_arrived);
    }
}

static void release_creators(struct web_request *r) {
    json_decref(r->state);
}

void web_route_s3_keys(struct web_request *r) {
    r->state = json_object();
    r->release = release_creators;
    json_open_array(&r->json, "keys");
    web_follow(r, shoal_kv_list(r->shoal, S3_CONFIG_SPACE, S3_KEY_ROWS, NULL), s3_keys_arrived);
}

static const char *s3_key_name(struct web_request *r) {
    const char *name = web_text(r, "name", "");
    if (!s3_user_is_valid(name) || strcmp(name, S3_SWARM_USER) == 0) {
        web_fail(r, SHOAL_ERR_INVALID, "name: use up to %d letters, digits and . _ @ -, other than '%s'", S3_USER_MAX,
                 S3_SWARM_USER);
    }
    return name;
}

static void s3_key_stored(struct web_request *r) {
    const int rc = shoal_wait(r->op);
    if (rc == SHOAL_ERR_PRECONDITION) {
        web_fail(r, SHOAL_ERR_EXISTS, "a key named %s exists; remove it first, or choose another name", s3_key_name(r));
    } else if (web_has_result(r, rc)) {
        web_send(r);
    }
}

/* Returns 0 for an unknown name. */
static unsigned rights_named(const char *name) {
    if (strcmp(name, "read") == 0) {
        return S3_RIGHT_READ;
    }
    if (strcmp(name, "write") == 0) {
        return S3_RIGHT_READ | S3_RIGHT_WRITE;
    }
    if (strcmp(name, "owner") == 0) {
        return S3_RIGHTS_ALL;
    }
    return 0;
}

static void read_rights(struct web_request *r, struct s3_key_change *out) {
    const char *target = web_text(r, "bucket", "");
    const char *allow = web_text(r, "allow", "write");
    const char *prefix;
    const unsigned rights = rights_named(allow);
    char bucket[SHOAL_BUCKET_MAX + 1], why[S3_TARGET_ERROR_SIZE];

    if (rights == 0) {
        web_fail(r, SHOAL_ERR_INVALID, "allow: expected read, write or owner");
    } else if (target[0] == '\0') {
        if (web_text(r, "allow", NULL)) {
            web_fail(r, SHOAL_ERR_INVALID, "allow: give the bucket to which it applies, or \"*\" for all");
        }
    } else if (!s3_key_read_target(target, bucket, &prefix, why)) {
        web_fail(r, SHOAL_ERR_INVALID, "bucket: %s", why);
    } else if (prefix[0] != '\0' && (rights & S3_RIGHT_OWNER)) {
        web_fail(r, SHOAL_ERR_INVALID, "allow: owner applies to a whole bucket; leave out the prefix");
    } else {
        out->rights = rights;
        out->bucket = http_arena_copy(&r->arena, bucket, strlen(bucket));
        out->prefix = prefix;
    }
}

/* The buckets of a request's grants are swept one after another. */
struct web_grant_sweeps {
    const char *buckets[S3_KEY_RULES_MAX];
    size_t count;
    struct s3_grant_sweep sweep;
    web_step *next;
};

static void sweep_next_bucket(struct web_request *r);

static void granted_bucket_swept(struct web_request *r) {
    struct web_grant_sweeps *sweeps = r->state;
    const int rc = s3_grant_sweep_step(&sweeps->sweep, r->op);
    if (rc == 0) {
        web_follow(r, sweeps->sweep.next, granted_bucket_swept);
    } else if (web_has_result(r, rc)) {
        sweep_next_bucket(r);
    }
}

static void sweep_next_bucket(struct web_request *r) {
    struct web_grant_sweeps *sweeps = r->state;
    if (sweeps->count == 0) {
        sweeps->next(r);
        return;
    }
    const char *bucket = sweeps->buckets[--sweeps->count];
    web_follow(r, s3_grant_sweep_start(&sweeps->sweep, r->shoal, bucket, S3_SWEEP_BEFORE_GRANT), granted_bucket_swept);
}

/* An invalid grant is reported when it is applied. */
static void add_granted_bucket(struct web_request *r, const char *target, const char *level) {
    struct web_grant_sweeps *sweeps = r->state;
    const char *prefix;
    char bucket[SHOAL_BUCKET_MAX + 1], why[S3_TARGET_ERROR_SIZE];
    if (level && rights_named(level) != 0 && sweeps->count < S3_KEY_RULES_MAX &&
        s3_key_read_target(target, bucket, &prefix, why)) {
        sweeps->buckets[sweeps->count++] = http_arena_printf(&r->arena, "%s", bucket);
    }
}

static void create_s3_key(struct web_request *r, bool needs_id) {
    const char *name = s3_key_name(r);
    const char *creator = "local dashboard user";

    if (r->handle) {
        creator = http_arena_printf(&r->arena, "client %s", r->user->name);
    }
    struct s3_key_change change = {.allows = true, .creates_buckets = web_flag(r, "create_buckets")};
    struct s3_key key;
    s3_key_generate(name, &key);
    if (needs_id) {
        s3_key_derive_id(&key);
    }
    read_rights(r, &change);
    s3_key_apply(&key, &change);

    char *json = s3_key_encode(&key);
    if (!json) {
        web_fail(r, SHOAL_ERR_NOMEM, "cannot encode the key");
    } else if (!r->over) {
        r->json = (struct json_writer){.out = r->out}; /* The key is the whole response. */
        s3_key_print_json(&r->json, &key, creator, true);
        web_follow(r, s3_key_create(r->shoal, &key, json, &change, creator), s3_key_stored);
    }
    free(json);
    s3_key_release(&key);
}

static void holder_found(struct web_request *r) {
    const struct shoal_key *row;
    const int rc = shoal_key_next(r->op, &row);
    if (rc == SHOAL_ERR_NOT_FOUND || web_has_result(r, rc)) {
        create_s3_key(r, rc == 0);
    }
}

static void find_holder(struct web_request *r) {
    web_follow(r, s3_key_find_holder(r->shoal, s3_key_name(r)), holder_found);
}

void web_route_create_s3_key(struct web_request *r) {
    struct web_grant_sweeps *sweeps = web_new_state(r, sizeof(*sweeps));
    (void)s3_key_name(r);
    sweeps->next = find_holder;
    add_granted_bucket(r, web_text(r, "bucket", ""), web_text(r, "allow", "write"));
    if (!r->over) {
        sweep_next_bucket(r);
    }
}

/* Returns the text for the audit event. */
static const char *set_rule(struct web_request *r, struct s3_key *key, const char *target, const char *level) {
    const char *prefix;
    const unsigned allowed = rights_named(level);
    const bool denies = strcmp(level, "deny") == 0;
    char bucket[SHOAL_BUCKET_MAX + 1], why[S3_TARGET_ERROR_SIZE];
    if (allowed == 0 && !denies && strcmp(level, "none") != 0) {
        web_fail(r, SHOAL_ERR_INVALID, "rights: expected read, write, owner, deny or none");
    } else if (!s3_key_read_target(target, bucket, &prefix, why)) {
        web_fail(r, SHOAL_ERR_INVALID, "rights: %s", why);
    } else if (prefix[0] != '\0' && (allowed & S3_RIGHT_OWNER)) {
        web_fail(r, SHOAL_ERR_INVALID, "rights: owner applies to a whole bucket; leave out the prefix");
    } else {
        const unsigned possible = prefix[0] != '\0' ? S3_RIGHT_READ | S3_RIGHT_WRITE : S3_RIGHTS_ALL;
        s3_key_set_rule(key, bucket, prefix, allowed, denies ? possible : 0);
    }
    return http_arena_printf(&r->arena, "%s on %s", level, target);
}

/* Returns the text for the audit event, or "" if the request names no change. */
static const char *edit_s3_key(struct web_request *r, struct s3_key *key) {
    json_t *rights = json_object_get(r->parameters, "rights"), *level;
    const char *target, *text = "";
    if (rights && (!json_is_object(rights) || json_object_size(rights) > S3_KEY_RULES_MAX)) {
        web_fail(r, SHOAL_ERR_INVALID, "rights: expected an object such as {\"photos\": \"read\"}");
        return text;
    }
    json_object_foreach(rights, target, level) {
        const char *rule = set_rule(r, key, target, json_is_string(level) ? json_string_value(level) : "");
        text = http_arena_printf(&r->arena, "%.*s%s%s", SUMMARY_MAX, text, text[0] ? ", " : "set ", rule);
    }
    if (web_text(r, "create_buckets", NULL)) {
        key->creates_buckets = web_flag(r, "create_buckets");
        text = http_arena_printf(&r->arena, "%s%s%s creating buckets", text, text[0] ? ", " : "",
                                 key->creates_buckets ? "allow" : "deny");
    }
    return text;
}

static void s3_key_updated(struct web_request *r) {
    const int rc = shoal_wait(r->op);
    if (rc == SHOAL_ERR_PRECONDITION) {
        web_fail(r, rc, "another client has changed the key meanwhile; retry");
    } else if (web_has_result(r, rc)) {
        web_send(r);
    }
}

static void update_s3_key(struct web_request *r, struct s3_key *key, uint64_t revision) {
    const struct s3_key_change change = {.summary = edit_s3_key(r, key)};
    char *json = s3_key_encode(key);
    if (change.summary[0] == '\0') {
        web_fail(r, SHOAL_ERR_INVALID, "expected rights or create_buckets");
    } else if (!json || strlen(json) > SHOAL_VALUE_MAX || key->rule_count > S3_KEY_RULES_MAX) {
        web_fail(r, SHOAL_ERR_TOO_LARGE, "a key can have %d rules in 32 KiB; use another key", S3_KEY_RULES_MAX);
    } else if (!r->over) {
        web_follow(r, s3_key_update(r->shoal, key, json, &change, revision), s3_key_updated);
    }
    free(json);
}

static void s3_key_found(struct web_request *r) {
    const struct shoal_key *row;
    struct s3_key key = {0};
    const int rc = shoal_key_next(r->op, &row);
    if (rc == SHOAL_ERR_NOT_FOUND) {
        web_fail(r, rc, "there is no key named %s", s3_key_name(r));
    } else if (rc == 0 && !s3_key_decode(row->value, row->value_size, &key)) {
        web_fail(r, SHOAL_ERR_VERSION, "the key's record is corrupt or from a later release; upgrade, or revoke it");
    } else if (web_has_result(r, rc)) {
        update_s3_key(r, &key, row->revision);
    }
    s3_key_release(&key);
}

static void find_s3_key(struct web_request *r) {
    const char *row = http_arena_printf(&r->arena, S3_KEY_ROW "%s", s3_key_name(r));
    web_follow(r, shoal_kv_get(r->shoal, S3_CONFIG_SPACE, row, NULL), s3_key_found);
}

void web_route_set_s3_key(struct web_request *r) {
    struct web_grant_sweeps *sweeps = web_new_state(r, sizeof(*sweeps));
    json_t *rights = json_object_get(r->parameters, "rights"), *level;
    const char *target;
    (void)s3_key_name(r);
    sweeps->next = find_s3_key;
    json_object_foreach(rights, target, level) {
        add_granted_bucket(r, target, json_string_value(level));
    }
    if (!r->over) {
        sweep_next_bucket(r);
    }
}

static void s3_key_removed(struct web_request *r) {
    const int rc = shoal_wait(r->op);
    if (rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_PRECONDITION) {
        web_fail(r, SHOAL_ERR_NOT_FOUND, "there is no key named %s", s3_key_name(r));
    } else if (web_has_result(r, rc)) {
        web_send(r);
    }
}

void web_route_remove_s3_key(struct web_request *r) {
    const char *name = s3_key_name(r);
    if (!r->over) {
        web_follow(r, s3_key_remove(r->shoal, name), s3_key_removed);
    }
}

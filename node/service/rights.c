/* Checks a request, and the names in its body, against the access class and the prefixes of its client. */
#include "node/service/rights_internal.h"

#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/job_copy.h"
#include "node/wire/job_owner.h"

/* One check in progress. The functions below return false after writing the reason. */
struct rights_check {
    const struct access_rights *rights; /* for the names that the request reads */
    const struct access_rights *target; /* for its other names: those of access_for_changes if it is a change */
    char *why;
    bool may_change, malformed;
    bool hidden; /* the denial is ERR_NOT_FOUND, after which an agent reads the original */
};

static bool deny_name(struct rights_check *c, const char *name, size_t size) {
    char shown[NAME_SHOWN_SIZE];
    name_show(name, size, shown);
    (void)snprintf(c->why, CLIENT_MESSAGE_MAX,
                   "permission denied: '%s' is outside this client's %sprefixes; see 'shoal login --status'", shown,
                   c->target->access != c->rights->access ? "write " : "");
    return false;
}

static bool has_class(struct rights_check *c, enum access_class needed) {
    if (c->target->access < needed) {
        (void)snprintf(c->why, CLIENT_MESSAGE_MAX,
                       "permission denied: this needs %s access, and this client has %s access; log in with a ticket "
                       "from 'shoal invite --client --allow %s'",
                       access_class_name(needed), access_class_name(c->rights->access), access_class_name(needed));
        return false;
    }
    return true;
}

/* ---- names ------------------------------------------------------------------------------------------------------ */

static bool begins_with(struct space_text name, const char *start) {
    return name.size >= strlen(start) && memcmp(name.bytes, start, strlen(start)) == 0;
}

/* Returns NAME for the space lock/NAME and its like, or the whole name of any other space. */
static struct space_text without_recipe(struct space_text name) {
    const size_t size = access_recipe_size(name.bytes, name.size);
    if (size == 0) {
        return name;
    }
    return (struct space_text){name.bytes + size, name.size - size};
}

/* The S3 gateways keep secret keys and bucket policies in these spaces. */
static bool is_admin_space(struct space_text name) {
    return begins_with(without_recipe(name), "s3-system/");
}

/* `scope` is `rights`, or its part for changes. */
static bool scope_covers_space(const struct access_rights *rights, const struct access_rights *scope,
                               struct space_text name) {
    const struct space_text inner = without_recipe(name);
    char txn_ids[ACCESS_TXN_IDS_SIZE];
    if (rights->access < ACCESS_ADMIN && is_admin_space(name)) {
        return false;
    }
    if (access_covers(scope, name.bytes, name.size) || access_covers(scope, inner.bytes, inner.size)) {
        return true;
    }
    access_txn_ids_prefix(rights, txn_ids);
    return begins_with(name, txn_ids);
}

bool rights_cover_space(const struct access_rights *rights, struct space_text name) {
    return scope_covers_space(rights, rights, name);
}

bool rights_may_change_space(const struct access_rights *rights, struct space_text name) {
    struct access_rights writer;
    access_for_changes(rights, &writer);
    return writer.access >= ACCESS_WRITE && scope_covers_space(rights, &writer, name);
}

static struct client_text key_of(const char *name, size_t size) {
    const char *slash = NULL;
    if (size > 0) {
        slash = memchr(name, '/', size);
    }
    if (!slash) {
        return (struct client_text){name, size};
    }
    return (struct client_text){slash + 1, size - (size_t)(slash + 1 - name)};
}

bool rights_next_listed(const struct access_rights *rights, struct client_text listed, struct client_text last,
                        struct access_prefix *at) {
    while (access_next_prefix(rights, at)) {
        const struct client_text key = key_of(at->bytes, at->size);
        bool passed = name_key_order(last.bytes, MIN(last.size, key.size), key.bytes, key.size) > 0;
        if (!passed && access_prefix_within(*at, listed.bytes, listed.size)) {
            return true;
        }
    }
    return false;
}

bool rights_overlap(const struct access_rights *rights, struct client_text listed) {
    return rights_next_listed(rights, listed, (struct client_text){0}, &(struct access_prefix){0});
}

enum bucket_coverage rights_cover_bucket(const struct access_rights *rights, struct client_text bucket) {
    char text[NAME_BUCKET_MAX + 2];
    if (bucket.size == 0 || bucket.size > NAME_BUCKET_MAX) {
        return rights_have_prefixes(rights) ? BUCKET_HIDDEN : BUCKET_COVERED;
    }
    memcpy(text, bucket.bytes, bucket.size);
    text[bucket.size] = '/';
    const struct client_text all = {text, bucket.size + 1};
    if (access_covers_all(rights, all.bytes, all.size)) {
        return BUCKET_COVERED;
    }
    if (rights_overlap(rights, all)) {
        return BUCKET_PARTLY_COVERED;
    }
    return BUCKET_HIDDEN;
}

static bool file_allowed(struct rights_check *c, struct client_text name) {
    if (!access_covers(c->target, name.bytes, name.size)) {
        return deny_name(c, name.bytes, name.size);
    }
    return true;
}

bool rights_cover_original(const struct access_rights *rights, struct client_text name, bool may_publish) {
    const struct job_copy copy = job_copy_of(name.bytes, name.size);
    if (copy.kind == JOB_COPY_NONE || !rights_have_prefixes(rights)) {
        return true;
    }
    if (copy.kind == JOB_COPY_INPUT) {
        return access_covers(rights, copy.source, copy.source_size);
    }
    return copy.kind == JOB_COPY_OUTPUT && may_publish;
}

/* For a request that reveals the content of a file, or gives it another name. */
static bool content_allowed(struct rights_check *c, struct client_text name, bool moves) {
    if (!file_allowed(c, name)) {
        return false;
    }
    if (rights_cover_original(c->rights, name, moves)) {
        return true;
    }
    (void)snprintf(c->why, CLIENT_MESSAGE_MAX,
                   "permission denied: this is a job's copy of a file that may be outside this client's prefixes; "
                   "read the original");
    c->hidden = job_copy_of(name.bytes, name.size).kind == JOB_COPY_INPUT_0_4;
    return false;
}

/* The same check for a name that a change only reads. */
static struct rights_check check_for_reading(const struct rights_check *c) {
    return (struct rights_check){.rights = c->rights, .target = c->rights, .why = c->why};
}

static bool source_allowed(const struct rights_check *c, struct client_text name) {
    struct rights_check reader = check_for_reading(c);
    return content_allowed(&reader, name, false);
}

static bool space_allowed(struct rights_check *c, struct space_text name) {
    if (is_admin_space(name)) {
        if (!has_class(c, ACCESS_ADMIN)) {
            return false;
        }
    }
    if (!scope_covers_space(c->rights, c->target, name)) {
        return deny_name(c, name.bytes, name.size);
    }
    return true;
}

/* ---- the names of each request, for a client with prefixes ------------------------------------------------------ */

static bool bucket_allowed(struct rights_check *c, struct client_text bucket, enum bucket_coverage needed) {
    if (rights_cover_bucket(c->target, bucket) < needed) {
        return deny_name(c, bucket.bytes, bucket.size);
    }
    return true;
}

/* The tree's group confines a request to its scope. It would not hide the copies of jobs. */
static bool tree_allowed(struct rights_check *c, struct client_text bucket, const struct fs_request *request) {
    char path[NAME_BUCKET_MAX + 1 + FS_SCOPE_MAX + 1];
    if (!fs_has_scope(request) || bucket.size == 0) {
        return bucket_allowed(c, bucket, fs_reads_only_history(request) ? BUCKET_PARTLY_COVERED : BUCKET_COVERED);
    }
    (void)snprintf(path, sizeof(path), "%.*s/%s", (int)bucket.size, bucket.bytes, request->scope);
    if (begins_with((struct space_text){path, strlen(path)}, JOB_COPY_BUCKET "/")) {
        return bucket_allowed(c, bucket, BUCKET_COVERED);
    }
    if (!access_covers_all(c->target, path, strlen(path))) {
        return deny_name(c, path, strlen(path));
    }
    return true;
}

/* An empty result would make a mirroring client delete its copies, so only the top level may be entirely hidden. */
static bool listing_allowed(struct rights_check *c, const struct client_message *message) {
    bool is_prefix = message->u.ls.scope != LISTING_PARTS;
    if (is_prefix && (message->u.ls.prefix.size == 0 || rights_overlap(c->rights, message->u.ls.prefix))) {
        return true;
    }
    return file_allowed(c, message->u.ls.prefix);
}

static bool copy_allowed(struct rights_check *c, const struct client_message *message) {
    bool may_take;
    if (message->u.copy.moves) {
        may_take = content_allowed(c, message->u.copy.from, true);
    } else {
        may_take = source_allowed(c, message->u.copy.from);
    }
    if (!may_take) {
        return false;
    }
    return file_allowed(c, message->u.copy.to);
}

static bool names_allowed(struct rights_check *c, enum rights_names names, const struct client_message *message) {
    switch (names) {
    case NAMES_NONE:
    case NAMES_COMMIT:
        return true;
    case NAMES_GET:
        return content_allowed(c, message->u.get.name, false);
        /* A fence names its lock by a digest and changes only the file's row, so the lock needs no right. */
    case NAMES_PUT:
    case NAMES_COMPOSE:
    case NAMES_PIECES:
        return file_allowed(c, message->u.put.name);
    case NAMES_UPDATE:
        return content_allowed(c, message->u.update.name, false);
    case NAMES_COPY:
        return copy_allowed(c, message);
    case NAMES_LISTING:
        return listing_allowed(c, message);
    case NAMES_BUCKET:
        return bucket_allowed(c, message->u.bucket.bucket, BUCKET_COVERED);
    case NAMES_FS:
        return tree_allowed(c, message->u.fs.bucket, &message->u.fs.request);
    case NAMES_IN_BUCKET:
        return bucket_allowed(c, message->u.bucket.bucket, BUCKET_PARTLY_COVERED);
    case NAMES_BUCKETS:
        if (!message->u.bucket.one) {
            return true;
        }
        return bucket_allowed(c, message->u.bucket.bucket, BUCKET_PARTLY_COVERED);
    case NAMES_SPACE: /* A lease belongs to one space, and so does every step that uses it. */
    case NAMES_STEPS:
        return space_allowed(c, message->u.space.name);
    default: /* Disk usage and counters would reveal other clients' activity, and whether a content was stored. */
        (void)snprintf(c->why, CLIENT_MESSAGE_MAX,
                       "permission denied: this shows the whole swarm, and this client is limited to prefixes; use a "
                       "client without --prefix");
        return false;
    }
}

/* ---- jobs ------------------------------------------------------------------------------------------------------- */

static bool deny_job_file(struct rights_check *c, const struct jobs_spec *spec, const char *pattern) {
    char shown[NAME_SHOWN_SIZE];
    if (!placeholder_find(pattern, jobs_is_template(spec), NULL)) {
        return deny_name(c, pattern, strlen(pattern));
    }
    name_show(pattern, strlen(pattern), shown);
    (void)snprintf(c->why, CLIENT_MESSAGE_MAX,
                   "permission denied: '%s' can leave this client's prefixes; put one of them before the {}", shown);
    return false;
}

static bool deny_job_grant(struct rights_check *c, const char *typed) {
    char prefix[ACCESS_TYPED_SIZE];
    access_strip_scheme(typed, prefix);
    return deny_name(c, prefix, strlen(prefix));
}

/* A client may store only a job that stays within its rights. Agents run nothing that they cannot decode. */
static bool job_allowed(struct rights_check *c, const struct space_step *step) {
    struct jobs_signed job;
    if (!begins_with(step->keys.key, "job/")) {
        return true;
    }
    if (jobs_signed_decode(step->value, &job) != 0) {
        return true;
    }

    const struct jobs_excess excess = jobs_find_excess(&job.spec, c->rights);
    const struct jobs_path service = jobs_path("service/%s", job.spec.name);
    struct rights_check reader = check_for_reading(c);
    switch (excess.use) {
    case JOBS_USE_NONE:
        return true;
    case JOBS_USE_INPUT:
        return deny_job_file(&reader, &job.spec, excess.name);
    case JOBS_USE_OUTPUT:
        return deny_job_file(c, &job.spec, excess.name);
    case JOBS_USE_GRANT:
        return deny_job_grant(c, excess.name);
    default:
        return deny_name(c, service.text, strlen(service.text));
    }
}

/* ---- bodies ----------------------------------------------------------------------------------------------------- */

static bool malformed(struct rights_check *c) {
    c->malformed = true;
    (void)snprintf(c->why, CLIENT_MESSAGE_MAX, "invalid transaction: it is malformed or exceeds a limit");
    return false;
}

static bool sources_allowed(struct rights_check *c, struct space_bytes body) {
    for (size_t at = 0, size; at < body.size; at += size + 1) {
        const uint8_t *newline = memchr(body.bytes + at, '\n', body.size - at);
        size = newline ? (size_t)(newline - body.bytes) - at : body.size - at;
        if (!source_allowed(c, (struct client_text){(const char *)body.bytes + at, size})) {
            return false;
        }
    }
    return true;
}

/* A part belongs to the name of the request. */
static bool pieces_allowed(struct rights_check *c, struct space_bytes body) {
    struct cbor_reader r;
    struct piece piece;
    cbor_reader_init(&r, body.bytes, body.size);
    while (piece_next(&r, &piece)) {
        if (piece.part > 0) {
            continue;
        }
        if (!source_allowed(c, (struct client_text){piece.name.bytes, piece.name.size})) {
            return false;
        }
    }
    return true; /* the operation refuses a malformed body as a whole */
}

static bool space_is_writable(struct rights_check *c) {
    if (!c->may_change) {
        (void)snprintf(
            c->why, CLIENT_MESSAGE_MAX,
            "permission denied: the space is outside this client's write prefixes; see 'shoal login --status'");
    }
    return c->may_change;
}

static bool step_allowed(struct rights_check *c, const struct space_step *step) {
    if (step->when == SPACE_IF || step->kind == SPACE_GET) {
        return true;
    }
    if (!has_class(c, ACCESS_WRITE)) {
        return false;
    }
    if (!space_is_writable(c)) {
        return false;
    }
    if (!rights_have_prefixes(c->target)) {
        return true;
    }
    return job_allowed(c, step);
}

static bool steps_allowed(struct rights_check *c, struct space_bytes body) {
    struct space_step steps[SPACE_LARGE_STEPS_MAX];
    uint32_t count = 0;
    if (space_large_steps_decode(body, steps, &count) != 0) {
        return malformed(c);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (!step_allowed(c, &steps[i])) {
            return false;
        }
    }
    return true;
}

static bool part_allowed(struct rights_check *c, const struct client_part *part) {
    if (part->kind != CLIENT_PART_SPACE) {
        return file_allowed(c, part->name);
    }
    const struct space_text space = {part->name.bytes, part->name.size};
    if (!space_allowed(c, space)) {
        return false;
    }
    if (begins_with(space, "jobs/")) {
        return steps_allowed(c, part->bytes);
    }
    return true;
}

static bool parts_allowed(struct rights_check *c, struct space_bytes body) {
    struct client_part parts[CLIENT_PARTS_MAX];
    uint32_t count = 0;
    if (client_parts_decode(body, parts, &count) != 0) {
        return malformed(c);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (!part_allowed(c, &parts[i])) {
            return false;
        }
    }
    return true;
}

static bool (*const body_checks[NAMES_KINDS])(struct rights_check *c,
                                              struct space_bytes body) = {[NAMES_COMPOSE] = sources_allowed,
                                                                          [NAMES_PIECES] = pieces_allowed,
                                                                          [NAMES_STEPS] = steps_allowed,
                                                                          [NAMES_COMMIT] = parts_allowed};

/* ---- the checks ------------------------------------------------------------------------------------------------- */

int rights_check(const struct access_rights *rights, const struct rights_rule *rule,
                 const struct client_message *message, char why[CLIENT_MESSAGE_MAX]) {
    struct rights_check c = {.rights = rights, .target = rights, .why = why};
    struct access_rights writer;
    why[0] = '\0';
    if (access_is_monitor(rights) && !rule->monitor) {
        (void)snprintf(why, CLIENT_MESSAGE_MAX,
                       "permission denied: this client has monitor access, which covers only status, peers and "
                       "metrics; use another login");
        return ERR_DENIED;
    }
    if (access_is_monitor(rights)) {
        return 0;
    }

    const enum access_class needed = rights_class_of(rule, message);
    if (rule->access == ACCESS_WRITE && needed != ACCESS_READ && access_has_write_prefixes(rights)) {
        access_for_changes(rights, &writer);
        c.target = &writer;
    }
    if (!has_class(&c, needed)) {
        return ERR_DENIED;
    }

    bool checks_names = rights_have_prefixes(c.target) || rule->names == NAMES_SPACE || rule->names == NAMES_STEPS;
    if (!checks_names) {
        return 0;
    }
    if (names_allowed(&c, rule->names, message)) {
        return 0;
    }
    if (c.hidden) {
        return ERR_NOT_FOUND;
    }
    return ERR_DENIED;
}

/* Bodies hold names, and the steps of a transaction also decide its class. A commit can name an admin's space. */
bool rights_need_body(const struct access_rights *rights, const struct rights_rule *rule) {
    if (body_checks[rule->names] && rights_have_prefixes(rights)) {
        return true;
    }
    if (rule->names == NAMES_STEPS) {
        return rights->access == ACCESS_READ;
    }
    return rule->names == NAMES_COMMIT && rights->access < ACCESS_ADMIN;
}

int rights_check_body(const struct access_rights *rights, const struct rights_rule *rule, bool may_change,
                      struct space_bytes body, char why[CLIENT_MESSAGE_MAX]) {
    struct access_rights writer;
    access_for_changes(rights, &writer);
    struct rights_check c = {
        .rights = rights, .target = &writer, .why = why, .may_change = may_change || rule->names != NAMES_STEPS};
    CHECK(body_checks[rule->names]);
    why[0] = '\0';
    if (body_checks[rule->names](&c, body)) {
        return 0;
    }
    if (c.malformed) {
        return ERR_INVALID;
    }
    return ERR_DENIED;
}

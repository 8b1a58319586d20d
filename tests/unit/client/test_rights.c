/* The rights of each request kind, as a table that is independent of the operations in node/service. A request kind
 * without a row here, or without a rule in its operation, fails the first test. */
#include <stdio.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/service/operation_internal.h"
#include "tests/unit/test.h"

#define FIELD(member) offsetof(struct client_message, u.member)

enum scope {
    NAMED = 1, /* a client with prefixes may send it if all names in `fields` are within them */
    BUCKET,    /* the same, for a whole bucket */
    ANY_NAMES, /* it has no names, its response is filtered, or its names are in its body */
    SWARM      /* a client with prefixes may never send it */
};

static const struct row {
    enum scope scope;
    enum access_class access;
    size_t fields[2];
} rows[CLIENT_KINDS] = {
    [CLIENT_LOGOUT] = {ANY_NAMES, ACCESS_READ, {0}},
    [CLIENT_WHOAMI] = {ANY_NAMES, ACCESS_READ, {0}},
    [CLIENT_HEALTH] = {ANY_NAMES, ACCESS_READ, {0}},
    [CLIENT_STOP_WATCH] = {ANY_NAMES, ACCESS_READ, {0}},
    [CLIENT_ATTEST] = {ANY_NAMES, ACCESS_READ, {0}},
    [CLIENT_GET] = {NAMED, ACCESS_READ, {FIELD(get.name)}},
    [CLIENT_LAYOUT] = {NAMED, ACCESS_READ, {FIELD(get.name)}},
    [CLIENT_STAT] = {NAMED, ACCESS_READ, {FIELD(get.name)}},
    [CLIENT_LS] = {NAMED, ACCESS_READ, {FIELD(ls.prefix)}},
    [CLIENT_LS_TIMES] = {NAMED, ACCESS_READ, {FIELD(ls.prefix)}},
    [CLIENT_BUCKETS] = {ANY_NAMES, ACCESS_READ, {0}},
    [CLIENT_PUT] = {NAMED, ACCESS_WRITE, {FIELD(put.name)}},
    [CLIENT_PUT_OUTCOME] = {NAMED, ACCESS_WRITE, {FIELD(put.name)}},
    [CLIENT_OFFER] = {NAMED, ACCESS_WRITE, {FIELD(put.name)}},
    [CLIENT_RM] = {NAMED, ACCESS_WRITE, {FIELD(put.name)}},
    [CLIENT_GUARD] = {NAMED, ACCESS_WRITE, {FIELD(put.name)}},
    [CLIENT_RESTORE] = {NAMED, ACCESS_WRITE, {FIELD(get.name)}},
    [CLIENT_COPY] = {NAMED, ACCESS_WRITE, {FIELD(copy.from), FIELD(copy.to)}},
    [CLIENT_COMPOSE] = {NAMED, ACCESS_WRITE, {FIELD(put.name)}},
    [CLIENT_ENTRIES] = {NAMED, ACCESS_READ, {FIELD(ls.prefix)}},
    [CLIENT_CHANGED] = {NAMED, ACCESS_READ, {FIELD(ls.prefix)}},
    [CLIENT_COMPOSE_PIECES] = {NAMED, ACCESS_WRITE, {FIELD(put.name)}},
    [CLIENT_UPLOAD_BEGIN] = {NAMED, ACCESS_WRITE, {FIELD(put.name)}},
    [CLIENT_UPLOAD_ABORT] = {NAMED, ACCESS_WRITE, {FIELD(put.name)}},
    [CLIENT_BUCKET_SET] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_BUCKET_STORAGE] = {BUCKET, ACCESS_READ, {FIELD(bucket.bucket)}},
    [CLIENT_LOSSES] = {NAMED, ACCESS_READ, {FIELD(bucket.bucket)}},
    [CLIENT_BOOKMARK] = {NAMED, ACCESS_READ, {FIELD(bucket.bucket)}},
    [CLIENT_BUCKET_KEY] = {ANY_NAMES, ACCESS_READ, {0}},
    [CLIENT_BUCKET_STORAGE_SET] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_STORED_SIZE] = {SWARM, ACCESS_READ, {0}},
    [CLIENT_UPDATE] = {NAMED, ACCESS_WRITE, {FIELD(update.name)}},
    [CLIENT_BUCKET_CHANGE] = {BUCKET, ACCESS_WRITE, {FIELD(bucket.bucket)}},
    [CLIENT_FS_QUERY] = {BUCKET, ACCESS_READ, {FIELD(fs.bucket)}},
    [CLIENT_FS_CHANGE] = {BUCKET, ACCESS_WRITE, {FIELD(fs.bucket)}},
    [CLIENT_FS_STORE] = {BUCKET, ACCESS_WRITE, {FIELD(fs.bucket)}},
    [CLIENT_KEYS] = {NAMED, ACCESS_READ, {FIELD(space.name)}},
    [CLIENT_WATCH] = {NAMED, ACCESS_READ, {FIELD(space.name)}},
    [CLIENT_SPACES] = {ANY_NAMES, ACCESS_READ, {0}},
    [CLIENT_TRANSACT] = {NAMED, ACCESS_READ, {FIELD(space.name)}},
    [CLIENT_RENEW] = {NAMED, ACCESS_WRITE, {FIELD(space.name)}},
    [CLIENT_SPACE_SET] = {NAMED, ACCESS_ADMIN, {FIELD(space.name)}},
    [CLIENT_SPACE_CHANGES] = {NAMED, ACCESS_READ, {FIELD(space.name)}},
    [CLIENT_LEASE] = {NAMED, ACCESS_READ, {FIELD(space.name)}},
    [CLIENT_SPACE_STAT] = {NAMED, ACCESS_READ, {FIELD(space.name)}},
    [CLIENT_SPACE_RAISE] = {NAMED, ACCESS_WRITE, {FIELD(space.name)}},
    [CLIENT_SPACE_TERM] = {NAMED, ACCESS_READ, {FIELD(space.name)}},
    [CLIENT_JOB_OWNER] = {NAMED, ACCESS_WRITE, {FIELD(space.name)}},
    [CLIENT_SPACE_COMPACT] = {NAMED, ACCESS_WRITE, {FIELD(space.name)}},
    [CLIENT_COMMIT] = {ANY_NAMES, ACCESS_WRITE, {0}},
    [CLIENT_STATUS] = {SWARM, ACCESS_READ, {0}},
    [CLIENT_STATUS_DETAILS] = {SWARM, ACCESS_READ, {0}},
    [CLIENT_PEER_PATHS] = {SWARM, ACCESS_READ, {0}},
    [CLIENT_METRICS] = {SWARM, ACCESS_READ, {0}},
    [CLIENT_BANDWIDTH] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_PRIORITY] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_SCRUB] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_SPACES_CURRENT] = {ANY_NAMES, ACCESS_READ, {0}},
    [CLIENT_ARCS] = {SWARM, ACCESS_READ, {0}},
    [CLIENT_ACTIVITY] = {SWARM, ACCESS_READ, {0}},
    [CLIENT_NODE_METRICS] = {SWARM, ACCESS_READ, {0}},
    [CLIENT_LOST] = {SWARM, ACCESS_READ, {0}},
    [CLIENT_VERIFY] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_FEED] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_FENCES] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_FENCE_LOAD] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_ERA] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_VOUCH] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_REPLICAS_SET] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_ABANDON] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_LOSS_ACCEPT] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_YIELD] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_CHUNK_USED] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_CHUNK_FIND] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_CHUNK_RETURN] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_MEMBER] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_UPGRADE] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_INVITE] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_INVITE_CLIENT] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_INVITES] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_REVOKE] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_RECORDS] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_SET_CLIENT] = {SWARM, ACCESS_ADMIN, {0}},
    [CLIENT_REVOKE_CLIENT] = {SWARM, ACCESS_ADMIN, {0}},
};

static const struct access_rights app_writer = {ACCESS_WRITE, "app/\n"};

static bool allows(const struct access_rights *rights, const struct client_message *m) {
    char why[CLIENT_MESSAGE_MAX];
    int rc = rights_check(rights, &service_operation(m->kind)->rule, m, why);
    assert_true(rc == 0 || (rc == ERR_DENIED && strstr(why, "permission denied")));
    return rc == 0;
}

TEST(every_request_kind_has_a_row_and_a_rule) {
    for (enum client_kind kind = 0; kind < CLIENT_KINDS; kind++) {
        const struct operation *op = service_operation(kind);
        /* The connection handles MULTIPLEX itself, for every client. */
        bool is_request =
            client_response_kind(kind) != CLIENT_NOTHING && kind != CLIENT_MULTIPLEX && kind != CLIENT_SWARM_ID;
        if (is_request != (rows[kind].scope != 0) || is_request != (op && op->rule.names != 0)) {
            fail_msg("%s: each request needs a row in this file and a rule in its operation", client_kind_name(kind));
        }
    }
}

/* A new name in a request must be listed in its row, which then checks it. */
TEST(every_text_of_a_request_is_accounted_for) {
    static const char *const not_names[] = {"u.ls.after", "u.space.after", "u.bucket.bucket"};
    (void)state;
    for (enum client_kind kind = 0; kind < CLIENT_KINDS; kind++) {
        const struct schema *s = client_schema(kind);
        for (unsigned i = 0; i < s->count && rows[kind].scope != 0 && rows[kind].scope != SWARM; i++) {
            const struct field *f = &s->fields[i];
            bool known = f->type != FIELD_TEXT || f->at == rows[kind].fields[0] || f->at == rows[kind].fields[1];
            for (size_t k = 0; k < COUNT_OF(not_names); k++) {
                known = known || strcmp(f->name, not_names[k]) == 0;
            }
            if (!known) {
                fail_msg("%s: the field %s is in no row", client_kind_name(kind), f->name);
            }
        }
    }
}

/* Bit i of `outside` puts the name of field i outside the prefix. */
static void check_row(enum client_kind kind, const struct access_rights *rights, unsigned outside) {
    const struct row *row = &rows[kind];
    struct client_message m = {.kind = kind};
    bool within = row->scope != SWARM;
    for (unsigned i = 0; i < COUNT_OF(row->fields) && row->fields[i] != 0; i++) {
        struct client_text name = client_text_of(outside >> i & 1 ? "apple/x" : "app/x");
        name.size -= row->scope == BUCKET ? strlen("/x") : 0;
        memcpy((char *)&m + row->fields[i], &name, sizeof(name));
        within = within && !(outside >> i & 1);
    }
    bool expected = rights->access >= row->access && (within || !rights_have_prefixes(rights));
    if (allows(rights, &m) != expected) {
        fail_msg("%s with %s access to '%s', names outside: %u: expected %s", client_kind_name(kind),
                 access_class_name(rights->access), rights->prefixes, outside, expected ? "allowed" : "denied");
    }
}

TEST(every_request_follows_its_row) {
    const struct access_rights clients[] = {
        {ACCESS_READ, ""}, {ACCESS_WRITE, ""}, {ACCESS_ADMIN, ""}, {ACCESS_READ, "app/\n"}, app_writer};
    (void)state;
    for (enum client_kind kind = 0; kind < CLIENT_KINDS; kind++) {
        for (unsigned i = 0; i < 4 * COUNT_OF(clients) && rows[kind].scope != 0; i++) {
            check_row(kind, &clients[i / 4], i % 4);
        }
    }
}

TEST(a_monitor_gets_no_names_and_changes_nothing) {
    const struct access_rights monitor = {ACCESS_READ, ACCESS_MONITOR_PREFIXES};
    static const bool allowed[CLIENT_KINDS] = {
        [CLIENT_LOGOUT] = true,     [CLIENT_WHOAMI] = true,  [CLIENT_ATTEST] = true,
        [CLIENT_STATUS] = true,     [CLIENT_ARCS] = true,    [CLIENT_STATUS_DETAILS] = true,
        [CLIENT_PEER_PATHS] = true, [CLIENT_METRICS] = true, [CLIENT_NODE_METRICS] = true,
        [CLIENT_HEALTH] = true};
    (void)state;
    assert_true(access_rights_valid(&monitor));
    for (enum client_kind kind = 0; kind < CLIENT_KINDS; kind++) {
        assert_int_equal(rows[kind].scope != 0 && allows(&monitor, &(const struct client_message){.kind = kind}),
                         allowed[kind]);
        assert_true(!allowed[kind] || (rows[kind].access == ACCESS_READ && rows[kind].scope >= ANY_NAMES));
    }
}

TEST(a_writer_may_remove_its_own_empty_space) {
    struct client_message m = {.kind = CLIENT_SPACE_SET, .u.space = {.name = {"lock/app/x", 10}, .removes = true}};
    (void)state;
    assert_true(allows(&app_writer, &m));
    assert_false(allows(&(const struct access_rights){ACCESS_READ, ""}, &m));
    m.u.space.name = (struct space_text){"lock/x", 6};
    assert_false(allows(&app_writer, &m));
}

TEST(only_an_admin_weakens_or_imposes_protection) {
    const struct client_text name = client_text_of("app/x"), bucket = client_text_of("app");
    const struct client_message requests[] = {
        {.kind = CLIENT_RM, .u.put = {.name = name, .bypass_governance = true}},
        {.kind = CLIENT_UPDATE,
         .u.update = {.name = name, .change = {.parts = UPDATE_RETENTION, .bypass_governance = true}}},
        {.kind = CLIENT_UPDATE, .u.update = {.name = name, .change.parts = UPDATE_LEGAL_HOLD}},
        {.kind = CLIENT_BUCKET_CHANGE,
         .u.bucket = {.bucket = bucket, .change.record.versioning = VERSIONING_SUSPENDED}},
        {.kind = CLIENT_BUCKET_CHANGE, .u.bucket = {.bucket = bucket, .change.record.object_lock = true}},
        {.kind = CLIENT_BUCKET_CHANGE, .u.bucket = {.bucket = bucket, .change.action = BUCKET_DELETE}},
        {.kind = CLIENT_BUCKET_CHANGE, .u.bucket = {.bucket = bucket, .change.record.created_ms = 1}},
        {.kind = CLIENT_FS_CHANGE, .u.fs = {.bucket = bucket, .request.op = FS_SNAPSHOT}},
        {.kind = CLIENT_FS_CHANGE, .u.fs = {.bucket = bucket, .request.op = FS_ROLLBACK}},
        {.kind = CLIENT_FS_CHANGE, .u.fs = {.bucket = bucket, .request.op = FS_SNAPSHOT_REMOVE}}};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(requests); i++) {
        assert_false(allows(&app_writer, &requests[i]));
        assert_true(allows(&(const struct access_rights){ACCESS_ADMIN, ""}, &requests[i]));
    }
    assert_false(allows(&(const struct access_rights){ACCESS_WRITE, "app/part/\n"},
                        &(const struct client_message){.kind = CLIENT_BUCKET_CHANGE, .u.bucket.bucket = bucket}));
}

TEST(a_scope_must_lie_within_a_prefix) {
    static const struct {
        const char *bucket, *scope;
        bool reads, writes;
    } cases[] = {{"app", "", false, false},     {"app", "ab/", false, false},  {"app", "a/", true, false},
                 {"app", "a/w/x/", true, true}, {"other", "a/", false, false}, {"jobs", "pool/", false, false}};
    const struct access_rights rights = {ACCESS_READ, "app/a/\njobs/pool/\nwrite:app/a/w/\n"};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct client_message m = {.kind = CLIENT_FS_QUERY, .u.fs.bucket = client_text_of(cases[i].bucket)};
        memcpy(m.u.fs.request.scope, cases[i].scope, strlen(cases[i].scope) + 1);
        assert_int_equal(allows(&rights, &m), cases[i].reads);
        m.kind = CLIENT_FS_CHANGE;
        assert_int_equal(allows(&rights, &m), cases[i].writes);
    }
}

TEST(a_reader_locks_only_under_the_lease_of_a_reader) {
    static const struct {
        struct fs_request request;
        bool is_allowed;
    } cases[] = {{{.op = FS_KEEP}, true},
                 {{.op = FS_READER_SESSION}, true},
                 {{.op = FS_SESSION}, false},
                 {{.op = FS_LOCK, .lease = FS_READER_LEASE}, true},
                 {{.op = FS_LOCK, .lease = FS_READER_LEASE, .lock.mode = FS_WIDE_SHARED}, false},
                 {{.op = FS_LOCK, .lease = 1}, false},
                 {{.op = FS_RENEW, .lease = FS_READER_LEASE}, true},
                 {{.op = FS_RENEW, .lease = 1}, false},
                 {{.op = FS_READER_RECLAIM, .offset = FS_READER_LEASE}, true},
                 {{.op = FS_READER_RECLAIM, .offset = 1, .lease = FS_READER_LEASE}, false},
                 {{.op = FS_PREEMPT, .lease = FS_READER_LEASE}, false},
                 {{.op = FS_WRITE, .lease = FS_READER_LEASE}, false}};
    const struct access_rights rights = {ACCESS_READ, "app/\nwrite:app/w/\n"};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct client_message m = {.kind = CLIENT_FS_CHANGE, .u.fs = {client_text_of("app"), cases[i].request}};
        assert_int_equal(allows(&rights, &m), cases[i].is_allowed);
        m.u.fs.bucket = client_text_of("other");
        assert_false(allows(&rights, &m));
    }
}

TEST(prefixes_cover_files_and_spaces) {
    static const struct {
        const char *prefixes, *name;
        bool file, space;
    } cases[] = {{"app/\n", "app/x", true, true},          {"app/\n", "app", false, false},
                 {"app/\n", "apple/x", false, false},      {"app/\n", "default/app/x", false, false},
                 {"app/\n", "lock/app/x", false, true},    {"app/\n", "semaphore/app/x", false, true},
                 {"app/\n", "elect/app/x", false, true},   {"app/\n", "barrier/app/x", false, true},
                 {"app/\n", "queue/app/x", false, true},   {"app/\n", "counter/app/x", false, true},
                 {"app/\n", "service/app/x", false, true}, {"app/\n", "known-service/app/x", false, true},
                 {"app/\n", "lock/x", false, false},       {"app/\n", "lock/lock/app/x", false, false},
                 {"app/\n", "other/app/x", false, false},  {"app/\n", "txn-id/07", false, false},
                 {"default/a\n", "ab", true, true},        {"default/a\n", "default/a/b", true, true},
                 {"default/a\n", "a/b", false, false},     {"default/a\n", "lock/ab", false, true},
                 {"default/\n", "x", true, true},          {"default/\n", "x/y", false, false},
                 {"a/\nb/c\n", "b/cd", true, true},        {"a/\nb/c\n", "b/", false, false},
                 {"jobs/a\n", "jobs/a", true, true},       {"jobs/a\n", "jobs/a/x", true, true},
                 {"jobs/a\n", "jobs/a-b", false, false},   {"jobs/a\n", "jobs/ab/x", false, false},
                 {"jobs/a-\n", "jobs/a-b", true, true},    {"jobs/a/\n", "jobs/a", false, false},
                 {"jobs/a$\n", "jobs/a", true, true},      {"jobs/a$\n", "jobs/ab", false, false},
                 {"queue/q\n", "queue/q", true, true},     {"queue/q\n", "queue/q2", false, false},
                 {"lock/\n", "lock/x", true, true},        {"b/a$\n", "b/a", false, false}};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct access_rights rights = {0};
        const struct space_text name = {cases[i].name, strlen(cases[i].name)};
        memcpy(rights.prefixes, cases[i].prefixes, strlen(cases[i].prefixes));
        if (access_covers(&rights, name.bytes, name.size) != cases[i].file ||
            rights_cover_space(&rights, name) != cases[i].space) {
            fail_msg("case %zu: %s", i, cases[i].name);
        }
    }
}

TEST(transaction_ids_are_private_to_equal_prefixes) {
    char prefix[ACCESS_TXN_IDS_SIZE], space[SPACE_NAME_MAX];
    (void)state;
    access_txn_ids_prefix(&app_writer, prefix);
    const struct space_text name = {space, (size_t)snprintf(space, sizeof(space), "%s07", prefix)};
    assert_true(rights_cover_space(&app_writer, name));
    assert_false(rights_cover_space(&(const struct access_rights){ACCESS_WRITE, "other/\n"}, name));
    access_txn_ids_prefix(&(const struct access_rights){ACCESS_WRITE, ""}, prefix);
    assert_string_equal(prefix, "txn-id/");
}

TEST(prefixes_are_sorted_and_merged) {
    static const char *const added[] = {"b/x/1", "logs", "b/x/", "a/", "b/x/2", "b/w", "a/"};
    static const char *const invalid[] = {"", "/x", "A/x", "-a/", "a/b\nc/", "a/\xff"};
    struct access_rights rights = {0};
    char long_prefix[ACCESS_PREFIX_MAX + 1] = "z/";
    (void)state;
    for (size_t i = 0; i < COUNT_OF(added); i++) {
        assert_int_equal(access_add_prefix(&rights, added[i], strlen(added[i])), 0);
    }
    for (size_t i = 0; i < COUNT_OF(invalid); i++) {
        assert_int_equal(access_add_prefix(&rights, invalid[i], strlen(invalid[i])), ERR_INVALID);
    }
    assert_string_equal(rights.prefixes, "a/\nb/w\nb/x/\ndefault/logs\n");
    for (int fill = 'a'; fill <= 'd'; fill++) {
        memset(long_prefix + 2, fill, sizeof(long_prefix) - 2);
        assert_int_equal(access_add_prefix(&rights, long_prefix, sizeof(long_prefix)), ERR_TOO_LARGE);
        assert_int_equal(access_add_prefix(&rights, long_prefix, ACCESS_PREFIX_MAX), fill < 'd' ? 0 : ERR_TOO_LARGE);
    }
    assert_true(access_rights_valid(&rights));
}

TEST(listings_visit_the_remaining_prefixes_in_order) {
    const struct access_rights rights = {ACCESS_READ, "a/x/\nb/k/\nb/m/\nb/z\ndefault/q\n"};
    static const struct {
        const char *listed, *after, *visited;
    } cases[] = {{"b/", "", "b/k/ b/m/ b/z "},
                 {"b/", "m/7", "b/m/ b/z "},
                 {"b/", "n", "b/z "},
                 {"b/m", "", "b/m/ "},
                 {"", "", "default/q "},
                 {"", "r", ""},
                 {"b", "", ""},
                 {"c/", "", ""}};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char visited[64] = "";
        struct access_prefix at = {0};
        while (rights_next_listed(&rights, client_text_of(cases[i].listed), client_text_of(cases[i].after), &at)) {
            (void)snprintf(visited + strlen(visited), sizeof(visited) - strlen(visited), "%.*s ", (int)at.size,
                           at.bytes);
        }
        assert_string_equal(visited, cases[i].visited);
    }
    struct client_message m = {.kind = CLIENT_BUCKETS, .u.bucket = {.bucket = {"b", 1}, .one = true}};
    assert_true(allows(&rights, &m) && !allows(&app_writer, &m));
    assert_int_equal(rights_cover_bucket(&rights, client_text_of("b")), BUCKET_PARTLY_COVERED);
    assert_int_equal(rights_cover_bucket(&app_writer, client_text_of("app")), BUCKET_COVERED);
    assert_int_equal(rights_cover_bucket(&app_writer, client_text_of("ap")), BUCKET_HIDDEN);
}

/* Releases the body. */
static int check_body(const struct access_rights *rights, enum client_kind kind, struct buf *body) {
    char why[CLIENT_MESSAGE_MAX];
    assert_true(rights_need_body(rights, &service_operation(kind)->rule));
    int rc = rights_check_body(rights, &service_operation(kind)->rule, true,
                               (struct space_bytes){body->bytes, body->size}, why);
    buf_release(body);
    return rc;
}

TEST(every_named_piece_is_checked) {
    for (int secret = 0; secret < 2; secret++) {
        struct buf body;
        buf_init(&body, RIGHTS_BODY_MAX);
        schema_encode(&piece_schema, &(const struct piece){.part = 1}, &body);
        schema_encode(&piece_schema, &(const struct piece){.name = {secret ? "sec/a" : "app/a", 5}}, &body);
        assert_int_equal(check_body(&app_writer, CLIENT_COMPOSE_PIECES, &body), secret ? ERR_DENIED : 0);
    }
}

TEST(parts_need_the_right_to_their_name) {
    const struct access_rights rights = {ACCESS_READ, "b/key/\n"};
    struct client_message m = {.kind = CLIENT_ENTRIES, .u.ls = {.prefix = {"b/k", 3}, .scope = LISTING_UPLOADS}};
    (void)state;
    assert_true(allows(&rights, &m));
    m.u.ls.scope = LISTING_PARTS;
    assert_false(allows(&rights, &m));
}

TEST(every_composed_name_is_checked) {
    static const char *const bodies[] = {"app/a\napp/b\n", "app/a\nsecret", "secret\napp/a", "app/a\n\napp/b"};
    (void)state;
    for (size_t i = 0; i < COUNT_OF(bodies); i++) {
        struct buf body;
        buf_init(&body, RIGHTS_BODY_MAX);
        buf_append(&body, bodies[i], strlen(bodies[i]));
        assert_int_equal(check_body(&app_writer, CLIENT_COMPOSE, &body), i == 0 ? 0 : ERR_DENIED);
    }
}

TEST(every_committed_name_is_checked) {
    static const char *const names[] = {"app/b", "lock/app/b", "secret"};
    struct buf body;
    (void)state;
    buf_init(&body, RIGHTS_BODY_MAX);
    for (unsigned i = 0; i < CLIENT_PART_KINDS * COUNT_OF(names); i++) {
        const struct client_part parts[] = {{.kind = CLIENT_PART_PUT, .name = client_text_of("app/a")},
                                            {.kind = (uint8_t)(i / 3), .name = client_text_of(names[i % 3])}};
        bool allowed = i % 3 == 0 || (i % 3 == 1 && parts[1].kind == CLIENT_PART_SPACE);
        client_parts_encode(parts, 2, &body);
        assert_int_equal(check_body(&app_writer, CLIENT_COMMIT, &body), allowed ? 0 : ERR_DENIED);
    }
    buf_append(&body, "x", 1);
    assert_int_equal(check_body(&app_writer, CLIENT_COMMIT, &body), ERR_INVALID);
}

TEST(only_an_admin_reaches_the_spaces_of_s3) {
    static const enum client_kind kinds[] = {
        CLIENT_KEYS,          CLIENT_WATCH, CLIENT_TRANSACT,   CLIENT_RENEW,         CLIENT_SPACE_SET,
        CLIENT_SPACE_CHANGES, CLIENT_LEASE, CLIENT_SPACE_STAT, CLIENT_SPACE_COMPACT, CLIENT_SPACE_RAISE};
    static const char *const names[] = {"s3-system/config", "elect/s3-system/lifecycle", "s3-systems/x"};
    const struct access_rights clients[] = {
        {ACCESS_ADMIN, ""}, {ACCESS_WRITE, ""}, {ACCESS_WRITE, "elect/\ns3-system/\n"}};
    struct buf body;
    (void)state;
    buf_init(&body, RIGHTS_BODY_MAX);
    for (size_t i = 0; i < COUNT_OF(clients) * COUNT_OF(names); i++) {
        const struct access_rights *rights = &clients[i / COUNT_OF(names)];
        const struct space_text name = {names[i % COUNT_OF(names)], strlen(names[i % COUNT_OF(names)])};
        bool expected = rights == &clients[0] || (rights == &clients[1] && name.bytes == names[2]);
        for (size_t k = 0; k < COUNT_OF(kinds); k++) {
            const struct client_message m = {.kind = kinds[k], .u.space = {.name = name, .removes = true}};
            assert_int_equal(allows(rights, &m), expected);
        }
        assert_int_equal(rights_cover_space(rights, name), expected);
        if (rights->access < ACCESS_ADMIN) {
            client_parts_encode(&(struct client_part){.kind = CLIENT_PART_SPACE, .name = {name.bytes, name.size}}, 1,
                                &body);
            assert_int_equal(check_body(rights, CLIENT_COMMIT, &body), expected ? 0 : ERR_DENIED);
        }
    }
    const struct client_message read = {.kind = CLIENT_KEYS, .u.space.name = {names[0], strlen(names[0])}};
    assert_false(allows(&(const struct access_rights){ACCESS_READ, ""}, &read));
}

TEST(a_reader_may_only_compare_and_get) {
    const struct access_rights reader = {ACCESS_READ, ""};
    struct buf body;
    (void)state;
    buf_init(&body, RIGHTS_BODY_MAX);
    for (unsigned i = 0; i < 2 * SPACE_ACTIONS; i++) {
        struct space_step steps[] = {
            {.when = SPACE_IF, .kind = SPACE_IF_VERSION, .keys.key = {"k", 1}},
            {.when = i % 2 ? SPACE_ELSE : SPACE_THEN, .kind = (uint8_t)(i / 2), .keys.key = {"k", 1}}};
        steps[1].number = steps[1].kind == SPACE_ADD ? 0 : LEASE_LEAST_MS;
        assert_null(space_steps_refusal(steps, 2));
        space_steps_encode(steps, 2, &body);
        assert_int_equal(check_body(&reader, CLIENT_TRANSACT, &body), steps[1].kind == SPACE_GET ? 0 : ERR_DENIED);
    }
}

TEST(the_steps_of_a_large_transaction_are_checked) {
    const struct access_rights reader = {ACCESS_READ, ""};
    const struct space_step steps[] = {{.when = SPACE_IF, .kind = SPACE_IF_UNCHANGED, .keys.key = {"k", 1}},
                                       {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = {"k", 1}}};
    struct buf body;
    buf_init(&body, RIGHTS_BODY_MAX);
    space_steps_encode(steps, 1, &body);
    assert_int_equal(check_body(&reader, CLIENT_TRANSACT, &body), 0);
    space_steps_encode(steps, 2, &body);
    assert_int_equal(check_body(&reader, CLIENT_TRANSACT, &body), ERR_DENIED);
}

static const struct access_rights inbox_writer = {ACCESS_READ, "app/\napple/\nwrite:app/\n"};

/* Only the source of a copy is read by a request that writes. */
TEST(write_prefixes_extend_a_reader) {
    const struct access_rights clients[] = {inbox_writer, {ACCESS_READ, "write:app/\n"}};
    (void)state;
    for (unsigned i = 0; i < CLIENT_KINDS * COUNT_OF(clients) * 4; i++) {
        const struct row *row = &rows[i % CLIENT_KINDS];
        const struct access_rights *rights = &clients[i / CLIENT_KINDS / 4];
        const unsigned outside = i / CLIENT_KINDS % 4;
        struct client_message m = {.kind = i % CLIENT_KINDS};
        bool writable = true;
        for (unsigned k = 0; k < COUNT_OF(row->fields) && row->fields[k] != 0; k++) {
            struct client_text name = client_text_of(outside >> k & 1 ? "apple/x" : "app/x");
            name.size -= row->scope == BUCKET ? strlen("/x") : 0;
            memcpy((char *)&m + row->fields[k], &name, sizeof(name));
            writable = writable && (!(outside >> k & 1) || (m.kind == CLIENT_COPY && k == 0));
        }
        const bool expected = row->access == ACCESS_READ ? row->scope != SWARM || !rights_have_prefixes(rights)
                                                         : row->access == ACCESS_WRITE && writable;
        if (row->scope != 0 && allows(rights, &m) != expected) {
            fail_msg("%s with '%s', names outside: %u", client_kind_name(m.kind), rights->prefixes, outside);
        }
    }
    struct client_message m = {.kind = CLIENT_COPY,
                               .u.copy = {.from = {"apple/x", 7}, .to = {"app/x", 5}, .moves = true}};
    assert_false(allows(&inbox_writer, &m));
    m.u.copy.moves = false;
    m.u.copy.from = client_text_of("secret/x");
    assert_false(allows(&inbox_writer, &m));
}

TEST(write_prefixes_apply_to_bodies) {
    const struct space_step put = {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = {"k", 1}};
    char why[CLIENT_MESSAGE_MAX];
    struct buf body;
    (void)state;
    buf_init(&body, RIGHTS_BODY_MAX);
    for (int writable = 0; writable < 2; writable++) {
        const char *name = writable ? "queue/app/x" : "queue/apple/x";
        const struct space_text space = {name, strlen(name)};
        client_parts_encode(&(struct client_part){.kind = CLIENT_PART_SPACE, .name = {space.bytes, space.size}}, 1,
                            &body);
        assert_int_equal(check_body(&inbox_writer, CLIENT_COMMIT, &body), writable ? 0 : ERR_DENIED);
        space_steps_encode(&put, 1, &body);
        assert_int_equal(rights_check_body(&inbox_writer, &service_operation(CLIENT_TRANSACT)->rule,
                                           rights_may_change_space(&inbox_writer, space),
                                           (struct space_bytes){body.bytes, body.size}, why),
                         writable ? 0 : ERR_DENIED);
        buf_release(&body);
    }
    buf_append(&body, "apple/a\napp/b", strlen("apple/a\napp/b"));
    assert_int_equal(check_body(&inbox_writer, CLIENT_COMPOSE, &body), 0);
}

TEST(only_canonical_write_prefixes_of_a_reader_are_valid) {
    const struct access_rights invalid[] = {{ACCESS_WRITE, "write:a/\n"},      {ACCESS_ADMIN, "write:a/\n"},
                                            {ACCESS_READ, "b/\nwrite:a/\n"},   {ACCESS_READ, "write:a/\na/\n"},
                                            {ACCESS_READ, "write:\n"},         {ACCESS_READ, "write:a/"},
                                            {ACCESS_READ, "write:write:a/\n"}, {ACCESS_READ, "write:b/\nwrite:a/\n"}};
    (void)state;
    assert_true(access_rights_valid(&inbox_writer));
    for (size_t i = 0; i < COUNT_OF(invalid); i++) {
        assert_false(access_rights_valid(&invalid[i]));
    }
}

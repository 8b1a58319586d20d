/* The bytes of commands, queries and results are pinned: logs on disk hold them. They are checked in under
 * tests/fuzz/corpus/command (one selector byte, then the message) and seed the fuzzer. After a deliberate change run
 * this program with SHOAL_WRITE_CORPUS=1 and review the difference. */
#include "crypto/count_of.h"
#include "node/machine/spaces/space_internal.h"
#include "tests/unit/wire/machine_families.h"
#include "tests/unit/wire/wire_sweep.h"

#include <stdio.h>

#define GOLDEN_MAX 8192

typedef void golden_sink(uint8_t family, const char *name, const uint8_t *bytes, size_t size, size_t *faults);

struct golden {
    golden_sink *sink;
    struct buf buf;
    size_t count;
    size_t faults;
};

static void golden_done(struct golden *g, const char *family, const char *name) {
    uint8_t i = 0;
    while (i < FAMILY_COUNT(machine_families) && strcmp(machine_families[i].name, family) != 0) {
        i++;
    }
    assert_true(i < FAMILY_COUNT(machine_families));
    assert_int_equal(g->buf.error, 0);
    g->sink(i, name, g->buf.bytes, g->buf.size, &g->faults);
    g->count++;
    buf_clear(&g->buf);
}

static struct name name_of(const char *text) {
    struct name n;
    assert_int_equal(name_parse(text, strlen(text), &n), 0);
    return n;
}

static struct version version_of(uint8_t byte) {
    struct version v;
    memset(v.bytes, byte, sizeof(v.bytes));
    return v;
}

static struct member member_of(uint32_t node, enum member_state state) {
    struct member m = {.node = node, .state = state, .capacity = 1 << 30, .addr = "10.0.0.1:7400", .zone = "z"};
    memset(m.id, 0x11, sizeof(m.id));
    memset(m.dh, 0x22, sizeof(m.dh));
    return m;
}

static void golden_command(struct golden *g, const char *name, const struct command *c) {
    command_encode(c, &g->buf);
    golden_done(g, "command", name);
}

static void golden_history_commands(struct golden *g) {
    const struct name name = name_of("b/k");
    struct command c = {
        .kind = COMMAND_NAME_PUT, .keeps_history = true, .u.put = {name, version_of(1), .is_inline = true}};
    golden_command(g, "name-put-history", &c);
    c = (struct command){.kind = COMMAND_BUCKET_CHANGE, .u.bucket = {.bucket = name, .undo = DELETION_ERASES_UNDO}};
    c.u.bucket.change = (struct bucket_change){.action = BUCKET_DELETE, .record.created_ms = 1};
    golden_command(g, "bucket-erase-undo", &c);
    c = (struct command){.kind = COMMAND_NAME_RM, .keeps_history = true, .u.rm.name = name};
    golden_command(g, "name-rm-history", &c);
    c = (struct command){.kind = COMMAND_NAME_RESTORE, .keeps_history = true, .u.version.name = name};
    golden_command(g, "name-restore-history", &c);
    c = (struct command){.kind = COMMAND_NAME_UPDATE,
                         .u.update = {name, version_of(1), .change.parts = UPDATE_SYSTEM, .may_be_undo = true}};
    golden_command(g, "name-update-undo", &c);
    c = (struct command){.kind = COMMAND_OLD_VERSIONS_EXPIRE, .u.old_versions = {name, name, .shortened_ms = 300}};
    golden_command(g, "expire-history", &c);
}

static void golden_name_commands(struct golden *g) {
    struct chunk_ref chunks[2] = {{.digest = {{1}}, .size = 1 << 20}, {.digest = {{2}}, .size = 7}};
    struct command c = {.client = 9, .seq = 3, .ack_below = 2, .kind = COMMAND_NAME_PUT};
    c.u.put.name = name_of("photos/a.jpg");
    c.u.put.version = version_of(5);
    c.u.put.condition = CONDITION_MATCH;
    c.u.put.match = version_of(4);
    c.u.put.size = 5;
    c.u.put.digest = (struct digest){{7}};
    c.u.put.is_inline = true;
    c.u.put.bytes = (const uint8_t *)"bytes";
    golden_command(g, "put-inline", &c);
    c.u.put.attributes = (struct attributes){
        .mode = 0100644, .changed_ns = 1700000000000000000, .user = (const uint8_t *)"\x82\x61k\x61v", .user_size = 5};
    golden_command(g, "put-attributes", &c);
    c.u.put.attributes = (struct attributes){0};
    c.u.put.size = (1 << 20) + 7;
    c.u.put.is_inline = false;
    c.u.put.bytes = NULL;
    c.u.put.chunk_count = 2;
    c.u.put.chunks = chunks;
    golden_command(g, "put-chunks", &c);
    c.u.put.since_ms = 1700000000000;
    golden_command(g, "put-since", &c);

    c = (struct command){.kind = COMMAND_NAME_RM};
    c.u.rm.name = name_of("a");
    golden_command(g, "rm", &c);
    c.u.rm.removal = REMOVAL_NOW;
    golden_command(g, "rm-now", &c);

    c = (struct command){.kind = COMMAND_REF_ADD};
    c.u.refs.name = name_of("photos/a.jpg");
    c.u.refs.version = version_of(5);
    c.u.refs.chunk_count = 2;
    c.u.refs.chunks = chunks;
    golden_command(g, "ref-add", &c);
    chunks[0].size = chunks[1].size = 0;
    c.kind = COMMAND_REF_DEL;
    golden_command(g, "ref-del", &c);
    c.kind = COMMAND_REF_CONFIRM;
    golden_command(g, "ref-confirm", &c);

    c = (struct command){.kind = COMMAND_OUTBOX_DONE};
    c.u.version.name = name_of("photos/a.jpg");
    c.u.version.version = version_of(5);
    golden_command(g, "outbox-done", &c);
    c.kind = COMMAND_VERSION_SETTLE;
    golden_command(g, "version-settle", &c);
    c.kind = COMMAND_VERSION_KEEP;
    c.u.version.lasts_ms = 3600000;
    golden_command(g, "version-keep", &c);
}

static void golden_old_versions_commands(struct golden *g) {
    struct command c = {.kind = COMMAND_NAME_RESTORE};
    c.u.version.name = name_of("photos/a.jpg");
    golden_command(g, "name-restore", &c);
    c.kind = COMMAND_OLD_VERSION_DROP;
    c.u.version.version = version_of(5);
    golden_command(g, "past-drop", &c);
    c = (struct command){.kind = COMMAND_OLD_VERSIONS_EXPIRE};
    c.u.old_versions.first = name_of("photos/a.jpg");
    c.u.old_versions.last = name_of("b/c");
    golden_command(g, "past-expire", &c);
    c = (struct command){.kind = COMMAND_BUCKET_SET};
    c.u.bucket.bucket = name_of("photos/a.jpg");
    c.u.bucket.partition = 15;
    c.u.bucket.settings = (struct bucket_settings){.changed_ms = 1700000000000, .versions = 3, .lasts_ms = 3600000};
    golden_command(g, "bucket-set", &c);
}

static void golden_space_commands(struct golden *g) {
    const struct space_step steps[] = {
        {.kind = SPACE_IF_CREATED, .keys.key = {"a", 1}, .number = 300},
        {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = {"a", 1}, .value = {(const uint8_t *)"value", 5}},
        {.when = SPACE_ELSE, .kind = SPACE_ADD, .keys.key = {"n", 1}, .add = -1, .least = INT64_MIN, .most = 9}};
    const struct lease_name lease = {.space = {{5}}, .lease = 70000};
    struct command c = {.kind = COMMAND_SPACE_TXN, .u.space.name = {"locks/a", 7}};
    struct buf b;
    buf_init(&b, GOLDEN_MAX);
    space_steps_encode(steps, 3, &b);
    c.u.space.steps = (struct space_bytes){b.bytes, b.size};
    golden_command(g, "space-txn", &c);
    c.u.space.large = true;
    golden_command(g, "space-txn-large", &c);
    buf_clear(&b);
    leases_encode(&lease, 1, &b);
    c = (struct command){.kind = COMMAND_LEASES, .u.leases = {.verdict = LEASES_DOUBTED, .term = 300}};
    c.u.leases.leases = (struct space_bytes){b.bytes, b.size};
    golden_command(g, "leases", &c);
    c = (struct command){.kind = COMMAND_NAME_FENCE};
    c.u.fence.name = name_of("photos/a.jpg");
    c.u.fence.fence = (struct fence){.lock = {{5}}, .token = 70000};
    golden_command(g, "name-fence", &c);
    c = (struct command){.kind = COMMAND_SPACE_SET,
                         .u.space_set = {.name = {"locks/a", 7}, .bytes_max = 1 << 20, .removes = true}};
    golden_command(g, "space-set", &c);
    c.u.space_set = (struct space_set){.name = {"locks/a", 7}, .trims = true, .history = {UINT64_MAX, 0, 1 << 28}};
    golden_command(g, "space-set-history", &c);
    golden_command(g, "space-compact",
                   &(const struct command){.kind = COMMAND_SPACE_COMPACT, .u.compact = {{"locks/a", 7}, 70000}});
    golden_command(g, "space-era", &(const struct command){.kind = COMMAND_SPACE_ERA, .u.era = 300});
    golden_command(
        g, "withdraw",
        &(const struct command){.kind = COMMAND_WITHDRAW, .client = 7, .seq = 300, .u.withdrawn = COMMAND_FS});
    golden_command(g, "era-raise", &(const struct command){.kind = COMMAND_ERA_RAISE, .u.era = 300});
    golden_command(g, "arc-rescue", &(const struct command){.kind = COMMAND_ARC_RESCUE, .u.heir.era = 300});
    golden_command(g, "arc-rescue-recorded",
                   &(const struct command){.kind = COMMAND_ARC_RESCUE, .u.heir = {300, 70000, 60000}});
    golden_command(
        g, "loss-add",
        &(const struct command){.kind = COMMAND_LOSS_ADD,
                                .u.loss = {LOSS_PENDING, LOSS_BY_ROLLBACK, true, 1, 2, 3, 4, 5, {"b", 1}, 6}});
    golden_command(g, "loss-accept", &(const struct command){.kind = COMMAND_LOSS_ACCEPT});
    golden_command(g, "ref-keep",
                   &(const struct command){
                       .kind = COMMAND_REF_KEEP,
                       .u.refs = {.version = {{1}}, .chunk_count = 1, .chunks = &(struct chunk_ref){.size = 1}}});
    golden_command(g, "bookmark",
                   &(const struct command){.kind = COMMAND_BOOKMARK, .u.bookmark = {.slot = 5, .serial = 9}});
    golden_command(g, "space-raise", &(const struct command){.kind = COMMAND_SPACE_RAISE, .u.raised = {"k8s", 3}});
    golden_command(g, "puts-void", &(const struct command){.kind = COMMAND_PUTS_VOID, .u.void_ms = 70000});
    c = (struct command){.kind = COMMAND_ROOT_ABANDON,
                         .u.abandon = {{.replicas = 3, .protocol = 12}, 2, 300, {(const uint8_t *)"\0\0\0\7", 4}}};
    golden_command(g, "root-abandon", &c);
    c.kind = COMMAND_ROOT_RESCUED;
    golden_command(g, "root-rescued", &c);
    c = (struct command){.kind = COMMAND_FENCE_LOAD,
                         .u.loaded = {{(const uint8_t *)"position-name", 13}, {.token = 7}}};
    golden_command(g, "fence-load", &c);
    buf_release(&b);
}

static void golden_txn_commands(struct golden *g) {
    static const struct {
        enum command_kind kind;
        const char *name;
    } others[] = {
        {COMMAND_TXN_RESOLVE, "txn-resolve"}, {COMMAND_TXN_PUSH, "txn-push"}, {COMMAND_TXN_FORGET, "txn-forget"}};
    struct command part = {.kind = COMMAND_NAME_CHECK}, c = {.kind = COMMAND_TXN_PREPARE};
    struct buf command, waiting;
    part.u.rm.name = name_of("photos/a.jpg");
    part.u.rm.condition = CONDITION_MATCH;
    part.u.rm.match = version_of(5);
    golden_command(g, "name-check", &part);
    buf_init(&command, GOLDEN_MAX);
    buf_init(&waiting, GOLDEN_MAX);
    command_encode(&part, &command);
    uint64_t position = name_position(&part.u.rm.name);
    c.u.txn.intent = (struct txn_intent){
        .id = {.client = 7, .seq = 300}, .part = {position, 1}, .home = position, .age_ms = 1700000000000};
    txn_parts_encode(&c.u.txn.intent.part, 1, &waiting);
    c.u.txn.command = (struct space_bytes){command.bytes, command.size};
    golden_command(g, "txn-prepare", &c);
    c.kind = COMMAND_TXN_DECIDE;
    c.client = 7;
    c.seq = 300;
    c.ack_below = 300;
    c.u.txn.waiting = (struct space_bytes){waiting.bytes, waiting.size};
    golden_command(g, "txn-decide", &c);
    c.client = c.seq = c.ack_below = 0;
    c.u.txn.command.size = c.u.txn.waiting.size = 0;
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        c.kind = others[i].kind;
        golden_command(g, others[i].name, &c);
    }
    buf_release(&command);
    buf_release(&waiting);
}

static void golden_root_commands(struct golden *g) {
    struct command c = {.kind = COMMAND_ROOT_INIT};
    memset(c.u.init.settings.swarm, 0x33, sizeof(c.u.init.settings.swarm));
    c.u.init.settings.bits = 10;
    c.u.init.settings.replicas = 3;
    c.u.init.founder = member_of(1, MEMBER_UP);
    golden_command(g, "root-init", &c);
    c.u.init.settings.protocol = 7;
    golden_command(g, "root-init-versioned", &c);
    c = (struct command){.kind = COMMAND_ROOT_UPGRADE, .u.upgrade = {.protocol = 7, .epoch = 300}};
    golden_command(g, "root-upgrade", &c);
    c = (struct command){.kind = COMMAND_ROOT_REPLICAS, .u.replicas = {.node = 2, .count = 5}};
    golden_command(g, "root-replicas", &c);
    c = (struct command){.kind = COMMAND_TICKET_ADD};
    c.u.ticket.lasts_ms = 1700000000000;
    c.u.ticket.uses = 1;
    golden_command(g, "ticket-add", &c);
    c = (struct command){.kind = COMMAND_MEMBER_JOIN};
    c.u.join.row = member_of(0, MEMBER_JOINING);
    golden_command(g, "member-join", &c);
    c.u.join.protocol_newest = 7;
    golden_command(g, "member-join-versioned", &c);
    c = (struct command){.kind = COMMAND_MEMBER_SET};
    c.u.member = member_of(2, MEMBER_DRAINING);
    golden_command(g, "member-set", &c);
    c = (struct command){.kind = COMMAND_MEMBER_STATE, .u.state = {.node = 300, .seen = 70000, .to = MEMBER_DRAINING}};
    golden_command(g, "member-state", &c);
    c = (struct command){.kind = COMMAND_TICKET_DEL, .u.ticket.id = {5}};
    golden_command(g, "ticket-del", &c);
    c = (struct command){.kind = COMMAND_JOIN_EXPIRE, .u.expire = {.node = 300, .lasts_ms = 3600000}};
    golden_command(g, "join-expire", &c);
    c = (struct command){.kind = COMMAND_MEMBER_SETTINGS, .u.settings = {.node = 300, .seen = 70000}};
    c.u.settings.change = (struct member_settings){.which = SETTINGS_ALL & ~SETTING_ROLE,
                                                   .name = "attic",
                                                   .zone = "z",
                                                   .allowed = 1 << 30,
                                                   .away_for_ms = 3600000};
    golden_command(g, "member-settings", &c);
    c = (struct command){.kind = COMMAND_ROOT_RESCUE, .u.rescue = {.epoch = 70000, .next_node = 4}};
    c.u.rescue.settings = (struct swarm_settings){.swarm = {6}, .bits = 10, .replicas = 3};
    c.u.rescue.self = member_of(2, MEMBER_UP);
    golden_command(g, "root-rescue", &c);
}

static void golden_file_systems(struct golden *g) {
    const struct name name = name_of("home/(blocks)");
    struct command c = {.kind = COMMAND_FS, .u.fs.name = name};
    c.u.fs.request = (struct fs_request){.op = FS_RENAME,
                                         .flags = FS_EXCHANGE,
                                         .lease = 2,
                                         .now_ns = -3,
                                         .inode = 4,
                                         .to_inode = 5,
                                         .name = {(const uint8_t *)"from", 4},
                                         .to_name = {(const uint8_t *)"to", 2},
                                         .offset = 6,
                                         .to_offset = 7,
                                         .length = 8,
                                         .set = {FS_SET_PARTS, 0644, 9, 10, 11, 12, -13},
                                         .lock = {FS_SHARED, true, 14, 15, 16, 17, 18},
                                         .data = {(const uint8_t *)"data", 4}};
    golden_command(g, "fs", &c);
    c.u.fs.starts_history = true;
    golden_command(g, "fs-history", &c);
    c.u.fs.request = (struct fs_request){.op = FS_PATH_CHANGE, .data = {(const uint8_t *)"data", 4}};
    c.u.fs.is_part = true;
    golden_command(g, "fs-part", &c);
    c = (struct command){.kind = COMMAND_FS, .u.fs = {name, {.op = FS_ROLLBACK_STEP}, .saves_space = true}};
    golden_command(g, "fs-saves-space", &c);
    c = (struct command){.kind = COMMAND_FS, .u.fs = {name, {.op = FS_REAP}, .shortened_ms = 300}};
    golden_command(g, "fs-reap-history", &c);
    query_encode(&(const struct query){.kind = QUERY_FS, .name = name, .u.fs = {FS_READDIR, .snapshot = 2, .inode = 3}},
                 &g->buf);
    golden_done(g, "query", "fs");
    query_encode(&(const struct query){.kind = QUERY_FS_DUE, .u.due = {.after = name, .now_ms = 5, .no_room = true}},
                 &g->buf);
    golden_done(g, "query", "fs-due");
    c = (struct command){.kind = COMMAND_BUCKET_CHANGE, .u.bucket = {.bucket = name, .partition = 15}};
    c.u.bucket.change = (struct bucket_change){.record.created_ms = 1700000000000, .kind.layout = LAYOUT_FS};
    golden_command(g, "bucket-create-fs", &c);
}

static void golden_objects(struct golden *g) {
    const struct system_part system = {
        (const uint8_t *)"etag", 4, (const uint8_t *)"headers", 7, {RETENTION_COMPLIANCE, 1800000000000, true},
        SYSTEM_VERSIONED,        3};
    const struct bucket_record record = {1700000000000, "alice", VERSIONING_ENABLED, true, RETENTION_GOVERNANCE, 30, 0};
    const struct name name = name_of("photos/a.jpg");
    struct command c = {.kind = COMMAND_NAME_PUT,
                        .u.put = {.name = name, .version = version_of(1), .is_inline = true, .as_object = true}};
    c.u.put.attributes.system = system;
    golden_command(g, "name-put-object", &c);
    c = (struct command){.kind = COMMAND_NAME_RM,
                         .u.rm = {.name = name, .as_object = true, .version = VERSION_NULL, .bypass_governance = true}};
    golden_command(g, "name-rm-object", &c);
    c = (struct command){
        .kind = COMMAND_NAME_UPDATE,
        .u.update = {name, version_of(1), true, {UPDATE_ALL, {.mode = 0644, .system = system}, true, true}}};
    golden_command(g, "name-update", &c);
    c = (struct command){
        .kind = COMMAND_BUCKET_CHANGE,
        .u.bucket = {.bucket = name, .partition = 15, .change = {BUCKET_UPDATE, true, 5, record, {0}}}};
    golden_command(g, "bucket-change", &c);
    c.u.bucket.change.kind.sse = BUCKET_SSE_REQUIRED;
    c.u.bucket.change.sets_sse = true;
    golden_command(g, "bucket-change-sse", &c);
    c.kind = COMMAND_BUCKET_STORAGE;
    c.u.bucket.storage = (struct storage_policy){1700000000000, STORAGE_CODED, 60000, COMPRESSION_ZSTD};
    golden_command(g, "bucket-storage", &c);
    c = (struct command){.kind = COMMAND_FEED, .u.feed = {FEED_TRIM, "photos", 1700000000000, 6, 15, 70000, {0}}};
    golden_command(g, "feed", &c);
    query_encode(&(const struct query){.kind = QUERY_FEED, .u.feed = c.u.feed}, &g->buf);
    golden_done(g, "query", "feed");
    query_encode(&(const struct query){.kind = QUERY_LOSSES, .u.losses = {{"b", 1}, {4}, LOSS_FILE}}, &g->buf);
    golden_done(g, "query", "losses");
    query_encode(&(const struct query){.kind = QUERY_BOOKMARK, .u.bookmark_slot = 5}, &g->buf);
    golden_done(g, "query", "bookmark");
    command_result_encode(&(const struct command_result){.version = version_of(1), .flags = SYSTEM_FLAGS}, &g->buf);
    golden_done(g, "result", "result-flags");
    name_row_encode(
        &(const struct name_row){
            .key = "a", .key_size = 1, .version = version_of(1), .is_inline = true, .attributes.system = system},
        &g->buf);
    golden_done(g, "name-row", "name-row-system");

    struct page page;
    struct buf value;
    buf_init(&value, GOLDEN_MAX);
    bucket_value_encode(&(const struct bucket_value){.partition = 3, .count = {1, 2, 3, 4, 3, 4}, .record = record},
                        &value);
    page_init(&page, 1, PAGE_BYTES_MAX);
    page_put_bucket(&page, (struct slice){(const uint8_t *)"photos", 6}, (struct slice){value.bytes, value.size});
    assert_int_equal(page_finish(&page, 0, &g->buf), 0);
    golden_done(g, "buckets-page", "buckets-page-record");
    page_release(&page);

    buf_clear(&value);
    bucket_value_encode(&(const struct bucket_value){.record = record, .kind.sse = BUCKET_SSE_REQUIRED}, &value);
    page_init(&page, 1, PAGE_BYTES_MAX);
    page_put_bucket(&page, (struct slice){(const uint8_t *)"photos", 6}, (struct slice){value.bytes, value.size});
    assert_int_equal(page_finish(&page, 0, &g->buf), 0);
    golden_done(g, "buckets-page", "buckets-page-sse");
    page_release(&page);
    buf_release(&value);
}

static void golden_clients(struct golden *g) {
    const struct access_grant grant = {"laptop", {ACCESS_WRITE, "app/\n"}, 3600000, "local"};
    const struct access_record record = {.key = {1}, .grant = grant, .ticket = {2}, .created_ms = 1700000000000};
    struct command c = {.kind = COMMAND_TICKET_ADD, .u.ticket = {.lasts_ms = 1000, .uses = 1, .creator = {5}}};
    struct page page;
    struct buf value;
    golden_command(g, "ticket-add-creator", &c);
    c.u.ticket.for_client = true;
    c.u.ticket.grant = grant;
    golden_command(g, "ticket-add-client", &c);
    c = (struct command){.kind = COMMAND_CLIENT_LOGIN, .u.login = {.key = {1}, .logs_in = true, .name = "laptop"}};
    golden_command(g, "client-login", &c);
    c = (struct command){.kind = COMMAND_CLIENT_REVOKE, .u.revoke.name = "laptop"};
    golden_command(g, "client-revoke", &c);
    c = (struct command){.kind = COMMAND_CLIENT_SET,
                         .u.revoke = {.name = "laptop", .rights = {ACCESS_READ, "write:a/\n"}}};
    golden_command(g, "client-set", &c);
    c = (struct command){.kind = COMMAND_CLIENT_SEEN, .u.revoke.key = {1}};
    golden_command(g, "client-seen", &c);

    buf_init(&value, GOLDEN_MAX);
    schema_encode(&access_record_schema, &record, &value);
    page_init(&page, 2, PAGE_BYTES_MAX);
    page_put_number(&page, 70000);
    page_put_encoded(&page, (struct slice){value.bytes, value.size});
    assert_int_equal(page_finish(&page, 0, &g->buf), 0);
    golden_done(g, "clients-page", "clients-page");
    page_release(&page);
    buf_release(&value);
}

static void set_own_fields(struct query *q, const struct lease_name *lease) {
    switch (q->kind) {
    case QUERY_VERSION:
    case QUERY_OBJECT:
        q->u.version = version_of(3);
        break;
    case QUERY_LIST:
    case QUERY_OLD_VERSIONS:
    case QUERY_VERSION_TIMES:
        memcpy(q->u.list.after, "b", 2);
        q->u.list.after_size = 1;
        q->u.list.after_version = version_of(3);
        break;
    case QUERY_PENDING:
    case QUERY_REFS:
        q->u.refs.before_ms = 5000;
        break;
    case QUERY_REF:
    case QUERY_USED:
        q->u.chunk.digest.bytes[0] = 1;
        q->u.chunk.version = version_of(3);
        break;
    case QUERY_OUTBOX:
        q->u.outbox.after_position = UINT64_MAX;
        q->u.outbox.after_version = version_of(3);
        break;
    case QUERY_TICKET:
    case QUERY_TICKETS:
        q->u.ticket[15] = 7;
        break;
    case QUERY_EXPIRED:
        q->u.due.after = q->name;
        q->u.due.now_ms = 5000;
        break;
    case QUERY_BUCKETS:
        q->u.buckets.after = q->name;
        q->u.buckets.after_partition = q->partition;
        break;
    case QUERY_SPACE:
    case QUERY_CHANGES:
        q->u.space.name = (struct space_text){"locks/a", 7};
        q->u.space.keys = (struct space_keys){.span = SPACE_UNTIL, .key = {"a", 1}, .last = {"b", 1}};
        q->u.space.after_key = (struct space_text){"aa", 2};
        q->u.space.revision = 70000;
        break;
    case QUERY_LEASES:
        q->u.after_lease = *lease;
        break;
    case QUERY_TXNS:
        q->u.txns.after = (struct txn_intent){.id = {7, 300}, .part = {70000, 1}, .home = 5, .age_ms = 9};
        break;
    default:
        break;
    }
}

static void golden_queries(struct golden *g) {
    static const char *const names[QUERY_ENTRIES] = {
        /* later ones are in golden_uploads */
        "name",    "list",    "pending", "refs",       "ref",    "used",    "outbox", "root",    "ticket",
        "tickets", "version", "past",    "over",       "bucket", "buckets", "space",  "changes", "spaces",
        "leases",  "renew",   "txns",    "past-times", "client", "clients", "fences", "era",     "object"};
    const struct lease_name lease = {.space = {{5}}, .lease = 70000};
    struct buf leases;
    buf_init(&leases, GOLDEN_MAX);
    leases_encode(&lease, 1, &leases);
    for (int kind = 0; kind < QUERY_ENTRIES; kind++) {
        struct query q = {.kind = (enum query_kind)kind, .name = name_of("photos/a"), .limit = 100};
        q.partition = NAME_PARTITIONS - 1;
        q.from_start = kind % 2 == 1;
        q.leases = (struct space_bytes){leases.bytes, leases.size};
        set_own_fields(&q, &lease);
        query_encode(&q, &g->buf);
        golden_done(g, "query", names[kind]);
    }
    static const char *const of_spaces[] = {"space-page", "changes-page", "lease", "space-state"};
    for (int i = 0; i < 4; i++) {
        const struct query q = {
            .kind = (enum query_kind)(QUERY_SPACE_PAGE + i),
            .u.space = {.name = {"locks/a", 7},
                        .keys.span = SPACE_PREFIX,
                        .revision = 70000,
                        .lease = 300,
                        .options = {.value_size_max = 9, .wide = true, .previous = true, .wait_ms = 5000}}};
        query_encode(&q, &g->buf);
        golden_done(g, "query", of_spaces[i]);
    }
    buf_release(&leases);
}

static void golden_responses(struct golden *g) {
    struct command_result result = {.status = ERR_PRECONDITION, .version = version_of(6), .modified_ms = 7, .node = 8};
    result.epoch = 9;
    result.must_repeat = true;
    command_result_encode(&result, &g->buf);
    golden_done(g, "result", "usual");
    struct name_row row = {.key = "a.jpg", .key_size = 5, .version = version_of(5), .size = 5, .modified_ms = 7};
    row.digest = (struct digest){{6}};
    row.is_inline = true;
    row.bytes = (const uint8_t *)"bytes";
    name_row_encode(&row, &g->buf);
    golden_done(g, "name-row", "inline");
}

static void golden_page(struct golden *g, struct page *page, const char *family) {
    assert_int_equal(page_finish(page, 0, &g->buf), 0);
    page_release(page);
    golden_done(g, family, "two");
}

static void golden_uploads(struct golden *g) {
    const struct name name = name_of("photos/Icon\r");
    struct name record = name, part = name;
    assert_int_equal(name_set_upload(&record, version_of(6).bytes, 0), 0);
    assert_int_equal(name_set_upload(&part, version_of(6).bytes, UPLOAD_PARTS_MAX), 0);
    struct command c = {.kind = COMMAND_NAME_PUT, .u.put = {.name = part, .version = version_of(1), .is_inline = true}};
    golden_command(g, "name-put-part", &c);
    c.u.put.name = name;
    c.u.put.completes = (struct upload_completion){version_of(6), {{7}}};
    golden_command(g, "name-put-completes", &c);
    golden_command(g, "upload-end",
                   &(const struct command){.kind = COMMAND_UPLOAD_END, .u.upload = {record, .aborts = true}});
    c = (struct command){.kind = COMMAND_UPLOAD_END, .u.upload = {record, true, {{{7}}, version_of(6), 300, 70000}}};
    golden_command(g, "upload-end-completed", &c);
    c = (struct command){.kind = COMMAND_NAME_RM, .u.rm = {.name = name, .removal = REMOVAL_NOW, .in_steps = true}};
    golden_command(g, "name-rm-in-steps", &c);
    golden_command(g, "version-pin",
                   &(const struct command){.kind = COMMAND_VERSION_PIN, .u.pin = {name, version_of(1), 7, 60000}});
    query_encode(&(const struct query){.kind = QUERY_ENTRIES,
                                       .name = name,
                                       .partition = 2,
                                       .u.entries = {.scope = LISTING_VERSIONS,
                                                     .filter = {{"a\xc3", 2}, {"/", 1}, 1},
                                                     .from = {"ab", 2},
                                                     .after_version = version_of(1)},
                                       .limit = 9},
                 &g->buf);
    golden_done(g, "query", "entries");
    query_encode(&(const struct query){.kind = QUERY_PARTS, .name = part, .limit = 9}, &g->buf);
    golden_done(g, "query", "parts");
    query_encode(&(const struct query){.kind = QUERY_UPLOADS_EXPIRED, .u.due = {.after = record, .now_ms = 5000}},
                 &g->buf);
    golden_done(g, "query", "uploads-over");

    struct page page;
    struct list_entry e = {.key = "a/", .key_size = 2, .version = version_of(5), .size = 6, .part = 3};
    e.attributes.system = (struct system_part){.summary = (const uint8_t *)"etag", .summary_size = 4};
    page_init(&page, 4, PAGE_BYTES_MAX);
    for (e.kind = ENTRY_CURRENT; e.kind <= ENTRY_RESUME; e.kind++) {
        page_put_entry(&page, &e);
    }
    page.more = true;
    golden_page(g, &page, "entries-page");
}

static void golden_rows(struct golden *g) {
    struct page page;
    struct list_entry entry = {.key = "a.jpg", .key_size = 5, .version = version_of(5), .size = 6, .modified_ms = 7};
    page_init(&page, 2, PAGE_BYTES_MAX);
    page_put_list(&page, &entry);
    page_put_list(&page, &entry);
    golden_page(g, &page, "list-page");

    struct digest digest = {{1}};
    struct version version = version_of(5);
    struct ref_value ref = {.size = 1 << 20, .pending = true, .stamp_ms = 1700000000000, .name = name_of("b/c")};
    page_init(&page, 2, PAGE_BYTES_MAX);
    page_put_ref(&page, &digest, &version, &ref, 0);
    page_put_ref(&page, &digest, &version, &ref, 0);
    golden_page(g, &page, "refs-page");
}

static void golden_name_response(struct golden *g) {
    struct chunk_ref chunks[2] = {{.digest = {{1}}, .size = 3}, {.digest = {{2}}, .size = 4}};
    struct name_row row = {.key = "a.jpg", .key_size = 5, .version = version_of(5), .size = 7, .modified_ms = 8};
    row.digest = (struct digest){{9}};
    row.chunk_count = 2;
    row.chunks = chunks;
    cbor_put_array(&g->buf, 2);
    cbor_put_int(&g->buf, 0);
    name_row_encode(&row, &g->buf);
    golden_done(g, "name-answer", "chunks");
}

static void golden_more_rows(struct golden *g) {
    struct page page;
    struct buf value;
    struct version version = version_of(5);
    struct chunk_ref chunks[2] = {{.digest = {{1}}}, {.digest = {{2}}}};
    struct name name = name_of("b/c");
    buf_init(&value, 4096);
    struct buf list;
    buf_init(&list, 4096);
    fields_put_chunks(&list, chunks, 2);
    outbox_value_encode(&name, (struct slice){list.bytes, list.size}, &value);
    buf_release(&list);
    page_init(&page, 2, PAGE_OUTBOX_BYTES_MAX);
    page_put_outbox(&page, 1, &version, (struct slice){value.bytes, value.size}, 0);
    page_put_outbox(&page, UINT64_MAX, &version, (struct slice){value.bytes, value.size}, 0);
    golden_page(g, &page, "outbox-page");

    struct root_value root = {.settings = {.bits = 10, .replicas = 3}, .epoch = 4};
    struct member row = member_of(1, MEMBER_UP);
    buf_clear(&value);
    member_row_encode(&row, &value);
    page_init(&page, 2, PAGE_BYTES_MAX);
    page_put_settings(&page, &root);
    page_put_member(&page, (struct slice){value.bytes, value.size});
    golden_page(g, &page, "root-page");

    struct ticket_value ticket = {
        .key = {7}, .by = 3, .made_ms = 1700000000000, .lasts_ms = 3600000, .expires_ms = 1700003600000, .uses = 2};
    uint8_t id[TICKET_ID_SIZE] = {8};
    buf_clear(&value);
    ticket_value_encode(&ticket, &value);
    page_init(&page, 2, PAGE_BYTES_MAX);
    page_put_ticket(&page, id, (struct slice){value.bytes, value.size});
    page_put_ticket(&page, id, (struct slice){value.bytes, value.size});
    golden_page(g, &page, "tickets-page");
    buf_release(&value);
}

static void golden_old_versions_rows(struct golden *g) {
    struct page page;
    struct buf value;
    struct old_version_row row = {.name = {.bucket = "photos", .bucket_size = 6, .key = "a.jpg", .key_size = 5},
                                  .over = true};
    const struct slice bucket = {(const uint8_t *)"photos", 6};
    const struct bucket_value v = {.partition = 3,
                                   .settings = BUCKET_SETTINGS_DEFAULT,
                                   .count = {.names = 1, .bytes = 2, .old_versions = 3, .old_bytes = 4}};
    page_init(&page, 2, PAGE_BYTES_MAX);
    page_put_old_version(&page, &row);
    row.over = false;
    page_put_old_version(&page, &row);
    golden_page(g, &page, "past-page");
    buf_init(&value, 4096);
    bucket_value_encode(&v, &value);
    page_init(&page, 2, PAGE_BYTES_MAX);
    page_put_bucket(&page, bucket, (struct slice){value.bytes, value.size});
    page_put_bucket(&page, bucket, (struct slice){value.bytes, value.size});
    golden_page(g, &page, "buckets-page");
    buf_release(&value);
}

static void golden_space_rows(struct golden *g) {
    const struct space_row row = {
        .key = {"a", 1}, .value = {(const uint8_t *)"value", 5}, .created = 300, .changed = 70000, .version = 2};
    const struct space_head head = {.name = {"locks/a", 7}, .state = {.incarnation = 300, .revision = 70000}};
    const struct lease_value value = {.lasts_ms = 15000, .keys = 1};
    const struct lease_name lease = {.space = {{5}}, .lease = 70000};
    struct page page;
    struct buf b;
    buf_init(&b, GOLDEN_MAX);
    space_row_encode(&row, &b);
    space_response_encode(&(const struct space_response){.revision = 70000, .held = true},
                          (struct space_bytes){b.bytes, b.size}, 1, &g->buf);
    golden_done(g, "space-answer", "one");
    const struct space_response summarized = {
        .revision = 70000,
        .more = true,
        .has_summary = true,
        .summary = {.latest = 70001, .trimmed = 300, .count = 7, .cursor = {"b", 1}, .lasts_ms = 15000, .left_ms = 9}};
    space_response_encode(&summarized, (struct space_bytes){b.bytes, b.size}, 1, &g->buf);
    golden_done(g, "space-answer", "summary");
    buf_clear(&b);
    const struct space_head compacted = {
        .name = {"k8s", 3},
        .state = {.revision = 70000, .trimmed = 300, .compacted = 300, .history = {UINT64_MAX, 0, 1 << 28}}};
    schema_encode(&space_head_schema, &compacted, &b);
    page_init(&page, 1, PAGE_BYTES_MAX);
    page_put_space(&page, (struct slice){b.bytes, b.size});
    assert_int_equal(page_finish(&page, 0, &g->buf), 0);
    page_release(&page);
    golden_done(g, "spaces-page", "history");
    buf_clear(&b);
    schema_encode(&space_head_schema, &head, &b);
    page_init(&page, 2, PAGE_BYTES_MAX);
    page_put_space(&page, (struct slice){b.bytes, b.size});
    page_put_space(&page, (struct slice){b.bytes, b.size});
    golden_page(g, &page, "spaces-page");
    buf_clear(&b);
    schema_encode(&lease_value_schema, &value, &b);
    page_init(&page, 2, PAGE_BYTES_MAX);
    page_put_lease(&page, &lease, (struct slice){b.bytes, b.size});
    page_put_lease(&page, &lease, (struct slice){b.bytes, b.size});
    golden_page(g, &page, "leases-page");
    buf_release(&b);
}

static void golden_each(struct golden *g, golden_sink *sink) {
    *g = (struct golden){.sink = sink};
    buf_init(&g->buf, FAMILY_BUF_MAX);
    golden_name_commands(g);
    golden_history_commands(g);
    golden_old_versions_commands(g);
    golden_clients(g);
    golden_objects(g);
    golden_file_systems(g);
    golden_uploads(g);
    golden_root_commands(g);
    golden_space_commands(g);
    golden_txn_commands(g);
    golden_queries(g);
    golden_responses(g);
    golden_name_response(g);
    golden_rows(g);
    golden_more_rows(g);
    golden_old_versions_rows(g);
    golden_space_rows(g);
    buf_release(&g->buf);
}

static void compare(uint8_t family, const char *name, const uint8_t *bytes, size_t size, size_t *faults) {
    char path[4096];
    uint8_t stored[GOLDEN_MAX] = {0};
    int length = snprintf(path, sizeof(path), "%s/tests/fuzz/corpus/command/%s.%s", SOURCE_TOP,
                          machine_families[family].name, name);
    assert_true(length > 0 && (size_t)length < sizeof(path));
    if (getenv("SHOAL_WRITE_CORPUS")) {
        FILE *out = fopen(path, "wb");
        assert_non_null(out);
        assert_int_equal(fwrite(&family, 1, 1, out), 1);
        assert_int_equal(fwrite(bytes, 1, size, out), size);
        assert_int_equal(fclose(out), 0);
    }
    FILE *in = fopen(path, "rb");
    size_t got = in ? fread(stored, 1, sizeof(stored), in) : 0;
    if (in) {
        assert_int_equal(fclose(in), 0);
    }
    bool same = got == size + 1 && stored[0] == family && memcmp(stored + 1, bytes, size) == 0;
    if (!same) {
        print_error("%s: the encoding differs\n", path);
        (*faults)++;
    }
}

static void corrupt(uint8_t family, const char *name, const uint8_t *bytes, size_t size,
                    size_t *faults) { // NOLINT(readability-non-const-parameter): the type of a visitor
    (void)faults;
    print_message("%s.%s\n", machine_families[family].name, name);
    sweep(machine_families[family].pass, bytes, size);
}

TEST(test_encodings_are_as_checked_in) {
    struct golden g;
    golden_each(&g, compare);
    assert_int_equal(g.count, 147);
    assert_int_equal(g.faults, 0);
}

TEST(test_commands_withstand_corruption) {
    struct golden g;
    golden_each(&g, corrupt);
    assert_int_equal(g.count, 147);
}

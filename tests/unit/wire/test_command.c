/* Commands, queries and results keep every field through their codecs, and the decoders survive any input. */
#include "node/base/codec.h"
#include "tests/unit/machine_world.h"

#define SEEDS 3000

static struct chunk_ref space[COMMAND_CHUNKS_MAX];

static struct chunk_ref two_chunks[2];

static void make_chunks(void) {
    two_chunks[0] = chunked(1);
    two_chunks[1] = chunked(2);
}

#define CLIENT_SAMPLES_FROM 35
#define SAMPLES (CLIENT_SAMPLES_FROM + 28)

/* Samples of the root group's commands. */
static struct command root_sample(unsigned i) {
    struct command c = {.kind = COMMAND_MEMBER_SET};
    switch (i) {
    case 8:
        c.kind = COMMAND_ROOT_INIT;
        c.u.init.settings = (struct swarm_settings){.swarm = {7}, .bits = 10, .replicas = 3};
        c.u.init.founder = member_numbered(1, MEMBER_UP);
        break;
    case 9:
        c.kind = COMMAND_TICKET_ADD;
        memset(c.u.ticket.id, 8, sizeof(c.u.ticket.id));
        memset(c.u.ticket.key, 7, sizeof(c.u.ticket.key));
        c.u.ticket.by = UINT32_MAX;
        c.u.ticket.lasts_ms = UINT64_MAX;
        c.u.ticket.uses = UINT32_MAX;
        break;
    case 10:
        c.kind = COMMAND_MEMBER_JOIN;
        memset(c.u.join.ticket, 9, sizeof(c.u.join.ticket));
        memset(c.u.join.handshake, 10, sizeof(c.u.join.handshake));
        memset(c.u.join.proof, 11, sizeof(c.u.join.proof));
        c.u.join.row = member_numbered(5, MEMBER_UP);
        c.u.join.row.changed = 12;
        break;
    case 11:
        c.kind = COMMAND_MEMBER_STATE;
        c.u.state.node = UINT32_MAX;
        c.u.state.seen = UINT64_MAX;
        c.u.state.to = MEMBER_GONE;
        c.u.state.revokes = true;
        break;
    case 12:
        c.kind = COMMAND_TICKET_DEL;
        memset(c.u.ticket.id, 12, sizeof(c.u.ticket.id));
        break;
    case 13:
        c.kind = COMMAND_JOIN_EXPIRE;
        c.u.expire.node = UINT32_MAX;
        c.u.expire.lasts_ms = UINT64_MAX;
        break;
    case 15:
        c.kind = COMMAND_MEMBER_SETTINGS;
        c.u.settings.node = UINT32_MAX;
        c.u.settings.seen = UINT64_MAX;
        c.u.settings.change = (struct member_settings){
            .which = SETTINGS_ALL, .name = "n", .zone = "z", .allowed = INT64_MAX, .away_for_ms = MEMBER_AWAY_MAX_MS};
        break;
    case 16:
        c.kind = COMMAND_ROOT_RESCUE;
        c.u.rescue.settings = (struct swarm_settings){.swarm = {14}, .bits = 10, .replicas = 3};
        c.u.rescue.epoch = UINT64_MAX;
        c.u.rescue.next_node = UINT32_MAX;
        c.u.rescue.self = member_numbered(4, MEMBER_UP);
        break;
    default:
        c.u.member = member_numbered(3, MEMBER_DRAINING);
        c.u.member.changed = 4;
        break;
    }
    return c;
}

static struct space_bytes kept(struct buf *b) {
    static uint8_t bytes[256];
    const struct space_bytes k = {bytes, b->size};
    assert_true(b->error == 0 && b->size <= sizeof(bytes));
    memcpy(bytes, b->bytes, b->size);
    buf_release(b);
    return k;
}

static struct space_bytes steps_of(enum space_action kind) {
    const struct space_step step = {.when = SPACE_THEN, .kind = (uint8_t)kind, .keys.key = {"k", 1}};
    struct buf b;
    buf_init(&b, WORLD_BUF_MAX);
    space_steps_encode(&step, 1, &b);
    return kept(&b);
}

static struct space_bytes leases_of(uint64_t lease) {
    const struct lease_name name = {.space = {{3}}, .lease = lease};
    struct buf b;
    buf_init(&b, WORLD_BUF_MAX);
    leases_encode(&name, 1, &b);
    return kept(&b);
}

static struct command space_sample(unsigned i) {
    if (i == 22) {
        return (struct command){.kind = COMMAND_SPACE_TXN,
                                .u.space = {.name = {"x/y", 3}, .steps = steps_of(SPACE_PUT)}};
    }
    if (i == 25) {
        return (struct command){.kind = COMMAND_SPACE_SET,
                                .u.space_set = {.name = {"x/y", 3}, .bytes_max = UINT64_MAX, .removes = true}};
    }
    if (i == 34) {
        return (struct command){.kind = COMMAND_ROOT_REPLICAS, .u.replicas = {UINT32_MAX, MEMBER_REPLICAS_MAX}};
    }
    if (i == 33) {
        return (struct command){.kind = COMMAND_ROOT_UPGRADE, .u.upgrade = {UINT32_MAX, UINT64_MAX}};
    }
    if (i == 32) {
        return (struct command){.kind = COMMAND_SPACE_ERA, .u.era = MEMBERS_MAX + 1};
    }
    if (i == 24) {
        return (struct command){.kind = COMMAND_NAME_FENCE,
                                .u.fence = {.name = named("x/y"), .fence = {.lock = {{9}}, .token = UINT64_MAX}}};
    }
    return (struct command){
        .kind = COMMAND_LEASES,
        .u.leases = {.verdict = LEASES_TRUSTED, .term = UINT64_MAX, .leases = leases_of(UINT64_MAX)}};
}

static struct space_bytes encoded(const struct command *c) {
    struct buf b;
    buf_init(&b, WORLD_BUF_MAX);
    command_encode(c, &b);
    return kept(&b);
}

static struct command txn_sample(unsigned i) {
    static const enum command_kind kinds[] = {COMMAND_NAME_CHECK,  COMMAND_TXN_PREPARE, COMMAND_TXN_DECIDE,
                                              COMMAND_TXN_RESOLVE, COMMAND_TXN_PUSH,    COMMAND_TXN_FORGET};
    static uint8_t list[64];
    struct command c = rm("x/y"), part = c;
    uint64_t position = name_position(&part.u.rm.name);
    if (kinds[i - 26] == COMMAND_NAME_CHECK) {
        c.kind = COMMAND_NAME_CHECK;
        c.u.rm.condition = CONDITION_ABSENT;
        return c;
    }
    c = (struct command){.kind = kinds[i - 26]};
    c.u.txn.intent = (struct txn_intent){.id = {.client = UINT64_MAX, .seq = UINT64_MAX},
                                         .part = {.position = position, .number = UINT32_MAX},
                                         .home = position,
                                         .age_ms = UINT64_MAX};
    if (c.kind == COMMAND_TXN_PREPARE || c.kind == COMMAND_TXN_DECIDE) {
        c.u.txn.command = encoded(&part);
    }
    if (c.kind == COMMAND_TXN_DECIDE) {
        struct buf b;
        buf_init(&b, sizeof(list));
        txn_parts_encode(&c.u.txn.intent.part, 1, &b);
        memcpy(list, b.bytes, b.size);
        c.u.txn.waiting = (struct space_bytes){list, b.size};
        buf_release(&b);
    }
    c.u.txn.commits = c.kind == COMMAND_TXN_RESOLVE;
    return c;
}

static struct name upload_named(const char *text, uint32_t part) {
    struct name n = named(text);
    assert_int_equal(name_set_upload(&n, versioned(6).bytes, part), 0);
    return n;
}

static struct command client_sample(unsigned i) {
    static struct chunk_ref kept;
    const struct command samples[] = {
        {.kind = COMMAND_CLIENT_LOGIN,
         .u.login = {.key = {1}, .logs_in = true, .ticket = {2}, .proof = {3}, .name = "n"}},
        {.kind = COMMAND_CLIENT_REVOKE, .u.revoke = {.name = "laptop", .key = {4}}},
        {.kind = COMMAND_CLIENT_SET, .u.revoke = {.name = "laptop", .rights = {ACCESS_READ, "write:a/\n"}}},
        {.kind = COMMAND_CLIENT_SEEN, .u.revoke.key = {4}},
        {.kind = COMMAND_TICKET_ADD,
         .u.ticket = {.creator = {5}, .for_client = true, .grant = {"n", {ACCESS_WRITE, "a/\n"}, 7, "local"}}},
        {.kind = COMMAND_SPACE_RAISE, .u.raised = {"x/y", 3}},
        {.kind = COMMAND_ERA_RAISE, .u.era = 3},
        {.kind = COMMAND_ARC_RESCUE, .u.heir = {3, 70000, 60000}},
        {.kind = COMMAND_LOSS_ADD, .u.loss = {.kind = LOSS_BUCKET, .name = {"b", 1}, .missing = 27}},
        {.kind = COMMAND_LOSS_ACCEPT},
        {.kind = COMMAND_BOOKMARK, .u.bookmark = {.slot = 5, .serial = 9}},
        {.kind = COMMAND_REF_KEEP, .u.refs = {.version = versioned(1), .chunk_count = 1, .chunks = &kept}},
        {.kind = COMMAND_PUTS_VOID, .u.void_ms = 70000},
        {.kind = COMMAND_ROOT_RESCUED, .u.abandon = {.node = 2, .era = 3}},
        {.kind = COMMAND_ROOT_ABANDON,
         .u.abandon = {{.replicas = 3, .protocol = 12}, 2, 3, {(const uint8_t *)"\0\0\0\7", 4}}},
        {.kind = COMMAND_WITHDRAW, .u.withdrawn = COMMAND_FS},
        {.kind = COMMAND_SPACE_COMPACT, .u.compact = {{"x/y", 3}, 70000}},
        {.kind = COMMAND_SPACE_SET, .u.space_set = {.name = {"x/y", 3}, .trims = true, .history = {UINT64_MAX, 0, 9}}},
        {.kind = COMMAND_NAME_UPDATE,
         .u.update = {named("b/k"), versioned(1), true, {.parts = UPDATE_LEGAL_HOLD, .to.system.revision = 4}}},
        {.kind = COMMAND_BUCKET_CHANGE,
         .u.bucket = {.bucket = named("b/k"), .partition = 3, .change.record = {.created_ms = 5, .owner = "alice"}}},
        {.kind = COMMAND_UPLOAD_END, .u.upload = {upload_named("b/k", 0), .aborts = true}},
        {.kind = COMMAND_VERSION_PIN, .u.pin = {named("b/k"), versioned(1), 7, 60000}},
        {.kind = COMMAND_REF_CLASS,
         .u.refs = {.version = versioned(1), .chunk_count = 2, .chunks = two_chunks, .coded = true}},
        {.kind = COMMAND_CHUNK_MARK, .u.mark = {.digest = {{1}}, .k = 2, .config_index = 3, .since = 4}},
        {.kind = COMMAND_BUCKET_STORAGE,
         .u.bucket = {.bucket = named("b/k"), .partition = 3, .storage = {5, STORAGE_CODED, 60000, COMPRESSION_ZSTD}}},
        {.kind = COMMAND_FEED, .u.feed = {FEED_TRIM, "photos", 5, 6, 3, 7, {0}}},
        {.kind = COMMAND_FS,
         .u.fs = {named("home/(blocks)"), {.op = FS_SETXATTR, .inode = 2, .data = {(const uint8_t *)"value", 5}}}},
        {.kind = COMMAND_FENCE_LOAD,
         .u.loaded = {{(const uint8_t *)"position-name", 13}, {.lock = {{9}}, .token = 7}}}};
    return samples[i - CLIENT_SAMPLES_FROM];
}

static struct command other_sample(unsigned i) {
    return i >= CLIENT_SAMPLES_FROM ? client_sample(i)
           : i >= 26 && i < 32      ? txn_sample(i)
           : i >= 22                ? space_sample(i)
                                    : root_sample(i);
}

static struct command sample(unsigned i) {
    struct command c;
    switch (i) {
    case 0:
        c = put_inline("photos/a.jpg", 3, "hello");
        c.u.put.condition = CONDITION_MATCH;
        c.u.put.match = versioned(2);
        c.u.put.attributes = (struct attributes){
            .mode = UINT32_MAX, .changed_ns = UINT64_MAX, .user = (const uint8_t *)"user", .user_size = 4};
        break;
    case 1:
        c = put_chunks("a", 4, two_chunks, 2);
        c.u.put.condition = CONDITION_ABSENT;
        c.u.put.since_ms = UINT64_MAX;
        c.u.put.fence = (struct fence){.lock = {{8}}, .token = 1};
        break;
    case 2:
        c = rm("b/c");
        c.u.rm.removal = REMOVAL_NOW;
        c.u.rm.condition = CONDITION_MATCH;
        c.u.rm.match = versioned(9);
        break;
    case 3:
        c = refs(COMMAND_REF_ADD, 5, "x/y", two_chunks, 2);
        break;
    case 4:
        c = refs(COMMAND_REF_DEL, 5, "", two_chunks, 1);
        break;
    case 5:
        c = refs(COMMAND_REF_CONFIRM, 5, "", two_chunks, 2);
        break;
    case 6:
        c = of_version(COMMAND_OUTBOX_DONE, "x/y", 6);
        break;
    case 7:
        c = of_version(COMMAND_VERSION_SETTLE, "x/y", 7);
        break;
    case 17:
        c = of_version(COMMAND_VERSION_KEEP, "x/y", 7);
        c.u.version.lasts_ms = VERSION_KEEP_MAX_MS;
        break;
    case 18:
        c = of_version(COMMAND_NAME_RESTORE, "x/y", 0);
        c.u.version.version = (struct version){0};
        break;
    case 19:
        c = of_version(COMMAND_OLD_VERSION_DROP, "x/y", 7);
        break;
    case 20:
        c = (struct command){.kind = COMMAND_OLD_VERSIONS_EXPIRE};
        c.u.old_versions.first = named("x/y");
        c.u.old_versions.last = named("z");
        c.u.old_versions.no_room = true;
        break;
    case 21:
        c = bucket_of("x/y", (struct bucket_settings){.changed_ms = UINT64_MAX,
                                                      .versions = BUCKET_VERSIONS_MAX,
                                                      .lasts_ms = 1,
                                                      .names_max = 2,
                                                      .bytes_max = 3});
        break;
    default:
        c = other_sample(i);
        break;
    }
    c.client = i % 2 || c.kind == COMMAND_TXN_DECIDE ? UINT64_MAX : 0;
    c.seq = c.kind == COMMAND_TXN_DECIDE ? UINT64_MAX : 1000 * i;
    c.ack_below = 900 * i;
    return c;
}

static void encode(const struct command *c, struct buf *out) {
    buf_init(out, WORLD_BUF_MAX);
    command_encode(c, out);
    assert_int_equal(out->error, 0);
}

static void check_name(const struct name *a, const struct name *b) {
    assert_string_equal(a->bucket, b->bucket);
    assert_string_equal(a->key, b->key);
    assert_int_equal(a->bucket_size, b->bucket_size);
    assert_int_equal(a->key_size, b->key_size);
}

static void check_chunks(const struct chunk_ref *a, const struct chunk_ref *b, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        assert_memory_equal(a[i].digest.bytes, b[i].digest.bytes, DIGEST_SIZE);
        assert_int_equal(a[i].size, b[i].size);
    }
}

static void check_member(const struct member *a, const struct member *b) {
    assert_int_equal(a->node, b->node);
    assert_memory_equal(a->id, b->id, sizeof(a->id));
    assert_memory_equal(a->dh, b->dh, sizeof(a->dh));
    assert_int_equal(a->state, b->state);
    assert_true(a->capacity == b->capacity);
    assert_true(a->changed == b->changed);
    assert_true(member_fields_equal(a, b));
}

static void check_put(const struct command *a, const struct command *b) {
    check_name(&a->u.put.name, &b->u.put.name);
    assert_true(same_version(a->u.put.version, b->u.put.version));
    assert_true(a->u.put.size == b->u.put.size);
    assert_int_equal(a->u.put.condition, b->u.put.condition);
    assert_true(same_version(a->u.put.match, b->u.put.match));
    assert_true(same_digest(a->u.put.digest, b->u.put.digest));
    assert_int_equal(a->u.put.is_inline, b->u.put.is_inline);
    assert_int_equal(a->u.put.chunk_count, b->u.put.chunk_count);
    if (a->u.put.is_inline) {
        assert_memory_equal(a->u.put.bytes, b->u.put.bytes, a->u.put.size);
    }
    check_chunks(a->u.put.chunks, b->u.put.chunks, a->u.put.chunk_count);
    assert_true(a->u.put.since_ms == b->u.put.since_ms);
    assert_memory_equal(&a->u.put.fence, &b->u.put.fence, sizeof(a->u.put.fence));
    assert_int_equal(a->u.put.attributes.mode, b->u.put.attributes.mode);
    assert_true(a->u.put.attributes.changed_ns == b->u.put.attributes.changed_ns);
    assert_int_equal(a->u.put.attributes.user_size, b->u.put.attributes.user_size);
    assert_memory_equal(a->u.put.attributes.user, b->u.put.attributes.user, b->u.put.attributes.user_size);
}

static void check_root(const struct command *a, const struct command *b) {
    if (a->kind == COMMAND_ROOT_INIT) {
        assert_memory_equal(&a->u.init.settings, &b->u.init.settings, sizeof(a->u.init.settings));
        check_member(&a->u.init.founder, &b->u.init.founder);
    } else if (a->kind == COMMAND_ROOT_REPLICAS) {
        assert_true(a->u.replicas.node == b->u.replicas.node && a->u.replicas.count == b->u.replicas.count);
    } else if (a->kind == COMMAND_TICKET_ADD) {
        assert_memory_equal(a->u.ticket.id, b->u.ticket.id, sizeof(a->u.ticket.id));
        assert_memory_equal(a->u.ticket.key, b->u.ticket.key, sizeof(a->u.ticket.key));
        assert_int_equal(a->u.ticket.by, b->u.ticket.by);
        assert_true(a->u.ticket.lasts_ms == b->u.ticket.lasts_ms);
        assert_int_equal(a->u.ticket.uses, b->u.ticket.uses);
        assert_memory_equal(a->u.ticket.creator, b->u.ticket.creator, sizeof(a->u.ticket.creator));
        assert_string_equal(a->u.ticket.grant.rights.prefixes, b->u.ticket.grant.rights.prefixes);
    } else if (a->kind == COMMAND_MEMBER_SET) {
        check_member(&a->u.member, &b->u.member);
    } else if (a->kind == COMMAND_MEMBER_STATE) {
        assert_int_equal(a->u.state.node, b->u.state.node);
        assert_true(a->u.state.seen == b->u.state.seen);
        assert_int_equal(a->u.state.to, b->u.state.to);
        assert_int_equal(a->u.state.revokes, b->u.state.revokes);
    } else if (a->kind == COMMAND_TICKET_DEL) {
        assert_memory_equal(a->u.ticket.id, b->u.ticket.id, sizeof(a->u.ticket.id));
    } else if (a->kind == COMMAND_JOIN_EXPIRE) {
        assert_int_equal(a->u.expire.node, b->u.expire.node);
        assert_true(a->u.expire.lasts_ms == b->u.expire.lasts_ms);
    } else if (a->kind == COMMAND_MEMBER_SETTINGS) {
        assert_int_equal(a->u.settings.node, b->u.settings.node);
        assert_true(a->u.settings.seen == b->u.settings.seen);
        assert_memory_equal(&a->u.settings.change, &b->u.settings.change, sizeof(a->u.settings.change));
    } else if (a->kind == COMMAND_ROOT_RESCUE) {
        assert_memory_equal(&a->u.rescue.settings, &b->u.rescue.settings, sizeof(a->u.rescue.settings));
        assert_true(a->u.rescue.epoch == b->u.rescue.epoch);
        assert_int_equal(a->u.rescue.next_node, b->u.rescue.next_node);
        check_member(&a->u.rescue.self, &b->u.rescue.self);
    } else {
        struct member requested = a->u.join.row;
        requested.node = 0;
        requested.state = MEMBER_JOINING;
        requested.changed = 0;
        assert_memory_equal(a->u.join.ticket, b->u.join.ticket, sizeof(a->u.join.ticket));
        assert_memory_equal(a->u.join.handshake, b->u.join.handshake, sizeof(a->u.join.handshake));
        assert_memory_equal(a->u.join.proof, b->u.join.proof, sizeof(a->u.join.proof));
        check_member(&requested, &b->u.join.row);
    }
}

static void check_txn(const struct command_txn *a, const struct command_txn *b) {
    assert_memory_equal(&a->intent.id, &b->intent.id, sizeof(a->intent.id));
    assert_true(a->intent.part.position == b->intent.part.position && a->intent.part.number == b->intent.part.number);
    assert_true(a->intent.home == b->intent.home && a->intent.age_ms == b->intent.age_ms && a->commits == b->commits);
    assert_int_equal(a->command.size, b->command.size);
    assert_memory_equal(a->command.bytes, b->command.bytes, a->command.size);
    assert_int_equal(a->waiting.size, b->waiting.size);
    assert_memory_equal(a->waiting.bytes, b->waiting.bytes, a->waiting.size);
}

static void check_space_or_upgrade(const struct command *a, const struct command *b) {
    if (a->kind == COMMAND_ROOT_UPGRADE) {
        assert_true(a->u.upgrade.protocol == b->u.upgrade.protocol && a->u.upgrade.epoch == b->u.upgrade.epoch);
        return;
    }
    if (a->kind == COMMAND_SPACE_ERA) {
        assert_int_equal(a->u.era, b->u.era);
        return;
    }
    if (a->kind == COMMAND_SPACE_SET) {
        assert_int_equal(a->u.space_set.name.size, b->u.space_set.name.size);
        assert_true(a->u.space_set.bytes_max == b->u.space_set.bytes_max);
        assert_int_equal(a->u.space_set.removes, b->u.space_set.removes);
        assert_int_equal(a->u.space_set.trims, b->u.space_set.trims);
        assert_memory_equal(&a->u.space_set.history, &b->u.space_set.history, sizeof(a->u.space_set.history));
        return;
    }
    assert_int_equal(a->u.space.name.size, b->u.space.name.size);
    assert_memory_equal(a->u.space.name.bytes, b->u.space.name.bytes, a->u.space.name.size);
    assert_int_equal(a->u.space.steps.size, b->u.space.steps.size);
    assert_memory_equal(a->u.space.steps.bytes, b->u.space.steps.bytes, a->u.space.steps.size);
}

static void check_late_kind(const struct command *a, const struct command *b) {
    if (a->kind == COMMAND_CLIENT_LOGIN) {
        assert_memory_equal(&a->u.login, &b->u.login, sizeof(a->u.login));
    } else if (a->kind == COMMAND_NAME_UPDATE) {
        check_name(&a->u.update.name, &b->u.update.name);
        assert_int_equal(a->u.update.change.to.system.revision, b->u.update.change.to.system.revision);
    } else if (a->kind == COMMAND_BUCKET_CHANGE) {
        assert_string_equal(a->u.bucket.change.record.owner, b->u.bucket.change.record.owner);
    } else if (a->kind == COMMAND_BUCKET_STORAGE) {
        const struct storage_policy *p = &b->u.bucket.storage;
        assert_true(p->changed_ms == 5 && p->storage_class == STORAGE_CODED && p->after_ms == 60000 &&
                    p->compression == COMPRESSION_ZSTD);
    } else if (a->kind == COMMAND_UPLOAD_END) {
        assert_memory_equal(a->u.upload.name.upload, b->u.upload.name.upload, UPLOAD_ID_SIZE);
        assert_int_equal(a->u.upload.aborts, b->u.upload.aborts);
    } else if (a->kind == COMMAND_VERSION_PIN) {
        assert_true(a->u.pin.reader == b->u.pin.reader && a->u.pin.lasts_ms == b->u.pin.lasts_ms);
    } else if (a->kind == COMMAND_CHUNK_MARK) {
        assert_true(same_digest(a->u.mark.digest, b->u.mark.digest) && a->u.mark.k == b->u.mark.k);
        assert_true(a->u.mark.config_index == b->u.mark.config_index && a->u.mark.since == b->u.mark.since);
    } else if (a->kind == COMMAND_FEED) {
        assert_string_equal(a->u.feed.bucket, b->u.feed.bucket);
        assert_true(a->u.feed.serial == b->u.feed.serial && a->u.feed.sequence == b->u.feed.sequence);
    } else if (a->kind == COMMAND_FS) {
        check_name(&a->u.fs.name, &b->u.fs.name);
        assert_true(a->u.fs.request.op == b->u.fs.request.op && a->u.fs.request.data.size == b->u.fs.request.data.size);
    } else if (a->kind == COMMAND_SPACE_COMPACT) {
        assert_true(a->u.compact.name.size == b->u.compact.name.size && a->u.compact.revision == b->u.compact.revision);
    } else if (a->kind == COMMAND_SPACE_RAISE) {
        assert_int_equal(a->u.raised.size, b->u.raised.size);
    } else if (a->kind == COMMAND_WITHDRAW) {
        assert_int_equal(a->u.withdrawn, b->u.withdrawn);
    } else if (a->kind == COMMAND_PUTS_VOID) {
        assert_int_equal(a->u.void_ms, b->u.void_ms);
    } else if (a->kind == COMMAND_ROOT_ABANDON || a->kind == COMMAND_ROOT_RESCUED) {
        assert_true(a->u.abandon.era == b->u.abandon.era && a->u.abandon.lost.size == b->u.abandon.lost.size);
    } else if (a->kind == COMMAND_ARC_RESCUE) {
        assert_true(a->u.heir.era == b->u.heir.era && a->u.heir.kept_ms == b->u.heir.kept_ms);
    } else if (a->kind == COMMAND_LOSS_ADD) {
        assert_true(a->u.loss.name.size == b->u.loss.name.size && a->u.loss.missing == b->u.loss.missing);
    } else if (a->kind == COMMAND_ERA_RAISE) {
        assert_int_equal(a->u.era, b->u.era);
    } else if (a->kind == COMMAND_FENCE_LOAD) {
        assert_int_equal(a->u.loaded.id.size, b->u.loaded.id.size);
        assert_memory_equal(a->u.loaded.id.bytes, b->u.loaded.id.bytes, a->u.loaded.id.size);
        assert_memory_equal(&a->u.loaded.fence, &b->u.loaded.fence, sizeof(a->u.loaded.fence));
    } else {
        assert_memory_equal(&a->u.revoke, &b->u.revoke, sizeof(a->u.revoke));
    }
}

static void check_fields(const struct command *a, const struct command *b) {
    switch (a->kind) {
    case COMMAND_TXN_PREPARE:
    case COMMAND_TXN_DECIDE:
    case COMMAND_TXN_RESOLVE:
    case COMMAND_TXN_PUSH:
    case COMMAND_TXN_FORGET:
        check_txn(&a->u.txn, &b->u.txn);
        break;
    case COMMAND_NAME_CHECK:
    case COMMAND_NAME_PUT:
        check_put(a, b);
        break;
    case COMMAND_NAME_RM:
        check_name(&a->u.rm.name, &b->u.rm.name);
        assert_int_equal(a->u.rm.condition, b->u.rm.condition);
        assert_true(same_version(a->u.rm.match, b->u.rm.match) && a->u.rm.removal == b->u.rm.removal);
        break;
    case COMMAND_REF_ADD:
    case COMMAND_REF_DEL:
    case COMMAND_REF_CONFIRM:
    case COMMAND_REF_KEEP:
    case COMMAND_REF_CLASS:
        check_name(&a->u.refs.name, &b->u.refs.name);
        assert_true(same_version(a->u.refs.version, b->u.refs.version) && a->u.refs.coded == b->u.refs.coded);
        assert_int_equal(a->u.refs.chunk_count, b->u.refs.chunk_count);
        check_chunks(a->u.refs.chunks, b->u.refs.chunks, a->u.refs.chunk_count);
        break;
    case COMMAND_OUTBOX_DONE:
    case COMMAND_VERSION_SETTLE:
    case COMMAND_VERSION_KEEP:
    case COMMAND_NAME_RESTORE:
    case COMMAND_OLD_VERSION_DROP:
        assert_int_equal(a->u.version.lasts_ms, b->u.version.lasts_ms);
        assert_int_equal(a->u.version.if_gone, b->u.version.if_gone);
        check_name(&a->u.version.name, &b->u.version.name);
        assert_true(same_version(a->u.version.version, b->u.version.version));
        break;
    case COMMAND_OLD_VERSIONS_EXPIRE:
        check_name(&a->u.old_versions.first, &b->u.old_versions.first);
        check_name(&a->u.old_versions.last, &b->u.old_versions.last);
        assert_int_equal(a->u.old_versions.no_room, b->u.old_versions.no_room);
        break;
    case COMMAND_BUCKET_SET:
        assert_string_equal(a->u.bucket.bucket.bucket, b->u.bucket.bucket.bucket);
        assert_int_equal(a->u.bucket.partition, b->u.bucket.partition);
        assert_memory_equal(&a->u.bucket.settings, &b->u.bucket.settings, sizeof(a->u.bucket.settings));
        break;
    case COMMAND_ROOT_UPGRADE:
    case COMMAND_SPACE_TXN:
    case COMMAND_SPACE_SET:
    case COMMAND_SPACE_ERA:
        check_space_or_upgrade(a, b);
        break;
    case COMMAND_LEASES:
        assert_int_equal(a->u.leases.verdict, b->u.leases.verdict);
        assert_true(a->u.leases.term == b->u.leases.term);
        assert_int_equal(a->u.leases.leases.size, b->u.leases.leases.size);
        assert_memory_equal(a->u.leases.leases.bytes, b->u.leases.leases.bytes, a->u.leases.leases.size);
        break;
    case COMMAND_NAME_FENCE:
        check_name(&a->u.fence.name, &b->u.fence.name);
        assert_memory_equal(&a->u.fence.fence, &b->u.fence.fence, sizeof(a->u.fence.fence));
        break;
    default:
        (a->kind >= COMMAND_CLIENT_LOGIN ? check_late_kind : check_root)(a, b);
    }
}

TEST(test_round_trip) {
    uint64_t kinds = 0;
    for (unsigned i = 0; i < SAMPLES; i++) {
        struct command c = sample(i), back;
        struct buf b, again;
        encode(&c, &b);
        assert_int_equal(command_decode(b.bytes, b.size, space, &back), 0);
        assert_int_equal(back.kind, c.kind);
        assert_true(back.client == c.client && back.seq == c.seq && back.ack_below == c.ack_below);
        check_fields(&c, &back);
        encode(&back, &again);
        assert_int_equal(again.size, b.size);
        assert_memory_equal(again.bytes, b.bytes, b.size);
        kinds |= UINT64_C(1) << c.kind;
        buf_release(&b);
        buf_release(&again);
    }
    assert_true(kinds == (UINT64_C(1) << COMMAND_KINDS) - 1);
}

TEST(test_truncated) {
    for (unsigned i = 0; i < SAMPLES; i++) {
        struct command c = sample(i), back = {.seq = 4711};
        struct buf b;
        encode(&c, &b);
        for (size_t size = 0; size < b.size; size++) {
            assert_int_equal(command_decode(b.bytes, size, space, &back), ERR_PROTOCOL);
        }
        buf_append(&b, "", 1);
        assert_int_equal(command_decode(b.bytes, b.size, space, &back), ERR_PROTOCOL);
        assert_int_equal(back.seq, 4711);
        buf_release(&b);
    }
}

static uint64_t next_random(uint64_t *seed) {
    *seed = *seed * 6364136223846793005ull + 1442695040888963407ull;
    return *seed >> 33;
}

/* A mutated command that still decodes must encode to exactly the same bytes, so equal commands have equal bytes. */
TEST(test_mutated) {
    uint64_t seed = 1;
    unsigned decoded = 0;
    for (unsigned n = 0; n < SEEDS; n++) {
        struct command c = sample(n % SAMPLES), back;
        struct buf b, again;
        encode(&c, &b);
        b.bytes[next_random(&seed) % b.size] = (uint8_t)next_random(&seed);
        if (command_decode(b.bytes, b.size, space, &back) == 0) {
            decoded++;
            encode(&back, &again);
            assert_int_equal(again.size, b.size);
            assert_memory_equal(again.bytes, b.bytes, b.size);
            buf_release(&again);
        }
        buf_release(&b);
    }
    assert_in_range(decoded, 1, SEEDS - 1);
}

static void refused(const struct command *c) {
    struct buf b;
    struct command back;
    encode(c, &b);
    assert_int_equal(command_decode(b.bytes, b.size, space, &back), ERR_PROTOCOL);
    buf_release(&b);
}

TEST(test_put_without_version) {
    struct command c = put_inline("a", 1, "x");
    c.u.put.version = (struct version){{0}};
    refused(&c);
}

TEST(test_sizes_that_do_not_add_up) {
    make_chunks();
    struct command c = put_chunks("a", 1, two_chunks, 2);
    c.u.put.size++;
    refused(&c);
    c = put_chunks("a", 1, two_chunks, 0);
    refused(&c);
}

TEST(test_refs_without_chunks) {
    struct command c = refs(COMMAND_REF_DEL, 1, "", NULL, 0);
    refused(&c);
}

TEST(test_rm_of_the_absent) {
    struct command c = rm("a");
    c.u.rm.condition = CONDITION_ABSENT;
    refused(&c);
}

TEST(test_bad_names) {
    struct command c = rm("a");
    c.u.rm.name.key[0] = '\0';
    refused(&c);
    c.u.rm.name = upload_named("a", 1);
    refused(&c);
    c = rm("a");
    c.u.rm.name.key_size = 0;
    refused(&c);
    c = rm("a");
    c.u.rm.name.bucket[0] = 'D';
    refused(&c);
}

/* The full chunk list and the largest inline file fit; the counts of the next larger ones are refused unread. */
TEST(test_largest) {
    static struct chunk_ref many[COMMAND_CHUNKS_MAX];
    static uint8_t bytes[INLINE_MAX];
    struct command back;
    struct buf b;
    for (uint32_t i = 0; i < COMMAND_CHUNKS_MAX; i++) {
        many[i] = chunked((uint8_t)i);
    }
    struct command c = put_chunks("a", 1, many, COMMAND_CHUNKS_MAX);
    encode(&c, &b);
    assert_int_equal(command_decode(b.bytes, b.size, space, &back), 0);
    assert_int_equal(back.u.put.chunk_count, COMMAND_CHUNKS_MAX);
    check_chunks(many, back.u.put.chunks, COMMAND_CHUNKS_MAX);
    buf_release(&b);
    c = put_inline("a", 1, "");
    c.u.put.bytes = bytes;
    c.u.put.size = sizeof(bytes);
    encode(&c, &b);
    assert_int_equal(command_decode(b.bytes, b.size, space, &back), 0);
    assert_int_equal(back.u.put.size, sizeof(bytes));
    buf_release(&b);
}

TEST(test_count_that_claims_too_much) {
    struct buf b;
    struct command back;
    buf_init(&b, 4096);
    cbor_put_array(&b, 6);
    cbor_put_uint(&b, COMMAND_REF_DEL);
    for (int i = 0; i < 3; i++) {
        cbor_put_uint(&b, 0);
    }
    cbor_put_bytes(&b, versioned(1).bytes, VERSION_SIZE);
    cbor_put_array(&b, COMMAND_CHUNKS_MAX + 1);
    for (int i = 0; i < 2048; i++) {
        buf_append(&b, "\x82", 1);
    }
    assert_int_equal(b.error, 0);
    assert_int_equal(command_decode(b.bytes, b.size, space, &back), ERR_PROTOCOL);
    buf_release(&b);
}

TEST(test_result) {
    const struct command_result r = {
        .status = ERR_ABORTED,
        .version = versioned(3),
        .modified_ms = 5,
        .node = UINT32_MAX,
        .epoch = UINT64_MAX,
        .must_repeat = true,
    };
    struct command_result back;
    struct buf b;
    buf_init(&b, 256);
    command_result_encode(&r, &b);
    assert_int_equal(command_result_decode(b.bytes, b.size, &back), 0);
    assert_int_equal(back.status, r.status);
    assert_true(same_version(back.version, r.version));
    assert_true(back.modified_ms == 5 && back.node == UINT32_MAX && back.epoch == UINT64_MAX && back.must_repeat);
    for (size_t size = 0; size < b.size; size++) {
        assert_int_equal(command_result_decode(b.bytes, size, &back), ERR_PROTOCOL);
    }
    b.bytes[1] = 0x37; /* -24 */
    assert_int_equal(command_result_decode(b.bytes, b.size, &back), 0);
    assert_int_equal(back.status, -24);
    b.bytes[1] = 0x38; /* the head of a longer number */
    assert_int_equal(command_result_decode(b.bytes, b.size, &back), ERR_PROTOCOL);
    b.bytes[1] = 0x01; /* errors are negative */
    assert_int_equal(command_result_decode(b.bytes, b.size, &back), ERR_PROTOCOL);
    buf_release(&b);
}

static struct query query_sample(enum query_kind kind) {
    const struct name file = named("photos/2024"), bucket = {.bucket = "photos", .bucket_size = 6};
    const struct name tree = named("home/(blocks)"), upload = upload_named("photos/2024", 7);
    const struct space_keys keys = {.span = SPACE_UNTIL, .key = {"a", 1}, .last = {"b", 1}};
    const struct space_options options = {.value_size_max = 9, .previous = true, .wait_ms = SPACE_WAIT_MS_MAX};
    const struct digest digest = chunked(3).digest;
    const struct version version = versioned(4);
    const struct query list = {.name = file, .partition = NAME_PARTITIONS - 1, .limit = 100, .u.list = {"2024/b", 6}};
    const struct query old = {.name = file, .partition = 3, .limit = 100, .u.list = {"2024/b", 6, version}};
    const struct query entries = {.name = bucket,
                                  .partition = 3,
                                  .limit = 9,
                                  .u.entries = {LISTING_VERSIONS, {{"a\xff", 2}, {"/", 1}, 1}, {"ab", 2}, version}};
    const struct query refs = {.limit = 100, .u.refs = {digest, version, 12345}};
    const struct query of_keys = {.limit = 7, .u.space = {{"x/y", 3}, keys, {"aa", 2}, UINT64_MAX}};
    const struct query page = {.limit = 7, .u.space = {{"x/y", 3}, keys, {"aa", 2}, UINT64_MAX, options, true}};
    const struct query samples[QUERY_KINDS] = {
        [QUERY_NAME] = {.name = file},
        [QUERY_LIST] = list,
        [QUERY_PENDING] = refs,
        [QUERY_REFS] = refs,
        [QUERY_REF] = {.u.chunk = {digest, version}},
        [QUERY_USED] = {.u.chunk.digest = digest},
        [QUERY_OUTBOX] = {.limit = 100, .from_start = true, .u.outbox = {UINT64_MAX, version}},
        [QUERY_TICKET] = {.u.ticket = {5}},
        [QUERY_TICKETS] = {.limit = 100, .from_start = true, .u.ticket = {5}},
        [QUERY_VERSION] = {.name = file, .u.version = version},
        [QUERY_OLD_VERSIONS] = old,
        [QUERY_EXPIRED] = {.limit = 100, .u.due = {file, 12345, true}},
        [QUERY_BUCKET] = {.name = bucket, .partition = 3},
        [QUERY_BUCKETS] = {.limit = 100, .u.buckets = {bucket, 3}},
        [QUERY_SPACE] = of_keys,
        [QUERY_CHANGES] = of_keys,
        [QUERY_SPACES] = {.limit = 8, .from_start = true, .u.after_space = digest},
        [QUERY_LEASES] = {.limit = 8, .from_start = true, .u.after_lease = {digest, 9}},
        [QUERY_RENEW] = {.leases = leases_of(9)},
        [QUERY_TXNS] = {.limit = 100, .u.txns = {{.id = {1, 2}, .part = {3, 4}, .home = 5, .age_ms = 6}, true}},
        [QUERY_VERSION_TIMES] = old,
        [QUERY_CLIENT] = {.u.client = {6}},
        [QUERY_CLIENTS] = {.u.client = {6}},
        [QUERY_FENCES] = {.u.after_fence = {(const uint8_t *)"position", 8}},
        [QUERY_OBJECT] = {.name = file, .u.version = VERSION_NULL},
        [QUERY_ENTRIES] = entries,
        [QUERY_PARTS] = {.name = upload, .limit = 9},
        [QUERY_UPLOADS_EXPIRED] = {.limit = 9, .u.due.after = upload},
        [QUERY_MARK] = {.u.chunk.digest = digest},
        [QUERY_FEED] = {.u.feed = {FEED_READ, "photos", 5, 6, 3, 7, {0}}},
        [QUERY_FS] = {.name = tree, .u.fs = {.op = FS_GETATTR, .inode = 2}},
        [QUERY_FS_DUE] = {.u.due = {tree, 5, true}},
        [QUERY_CONTENTS] = entries,
        [QUERY_FS_LEASED] = {.name = tree, .u.fs = {.inode = 2, .holder = 7}},
        [QUERY_FS_POLL] = {.name = tree, .leases = leases_of(9), .u.fs = {.flags = FS_WAITS, .offset = 9, .holder = 7}},
        [QUERY_CHANGED] = {.name = bucket, .partition = 3, .u.changed_after = {1, 9}},
        [QUERY_SPACE_PAGE] = page,
        [QUERY_CHANGES_PAGE] = page,
        [QUERY_LEASE] = {.u.space = {.name = {"x/y", 3}, .lease = 9}},
        [QUERY_SPACE_STATE] = {.u.space.name = {"x/y", 3}},
        [QUERY_LOSSES] = {.u.losses = {{"b", 1}, {4}, LOSS_FILE}},
        [QUERY_BOOKMARK] = {.u.bookmark_slot = 5},
        [QUERY_PUT_GUARD] = {.name = file, .u.operation = BUCKET_OP_PUT_PLAIN},
    };
    struct query q = samples[kind];
    q.kind = kind;
    return q;
}

#define CHECK_SAME(member) assert_memory_equal(&a->member, &b->member, sizeof(a->member))

static void check_space_query(const struct query *a, const struct query *b) {
    CHECK_SAME(u.space.name.size);
    CHECK_SAME(u.space.keys.span);
    CHECK_SAME(u.space.keys.last.size);
    CHECK_SAME(u.space.after_key.size);
    CHECK_SAME(u.space.revision);
    CHECK_SAME(u.space.options.wait_ms);
    CHECK_SAME(u.space.options.value_size_max);
    CHECK_SAME(u.space.options.previous);
    CHECK_SAME(u.space.ignores_intents);
    CHECK_SAME(u.space.lease);
}

static void check_own_fields(const struct query *a, const struct query *b) {
    switch (a->kind) {
    case QUERY_EXPIRED:
    case QUERY_UPLOADS_EXPIRED:
    case QUERY_FS_DUE:
        check_name(&a->u.due.after, &b->u.due.after);
        CHECK_SAME(u.due.now_ms);
        CHECK_SAME(u.due.no_room);
        break;
    case QUERY_LOSSES:
        CHECK_SAME(u.losses.bucket.size);
        CHECK_SAME(u.losses.from);
        CHECK_SAME(u.losses.last_kind);
        break;
    case QUERY_BUCKETS:
        check_name(&a->u.buckets.after, &b->u.buckets.after);
        CHECK_SAME(u.buckets.after_partition);
        break;
    case QUERY_ENTRIES:
    case QUERY_CONTENTS:
        CHECK_SAME(u.entries.scope);
        CHECK_SAME(u.entries.from.size);
        CHECK_SAME(u.entries.after_version);
        break;
    case QUERY_SPACE:
    case QUERY_CHANGES:
    case QUERY_SPACE_PAGE:
    case QUERY_CHANGES_PAGE:
    case QUERY_LEASE:
    case QUERY_SPACE_STATE:
        check_space_query(a, b);
        break;
    case QUERY_FENCES:
        CHECK_SAME(u.after_fence.size);
        break;
    case QUERY_FS:
    case QUERY_FS_LEASED:
    case QUERY_FS_POLL:
        CHECK_SAME(u.fs.op);
        CHECK_SAME(u.fs.inode);
        CHECK_SAME(u.fs.holder);
        break;
    default: /* The other members have no pointers. */
        CHECK_SAME(u);
    }
}

static void check_query(const struct query *a, const struct query *b) {
    CHECK_SAME(kind);
    check_name(&a->name, &b->name);
    CHECK_SAME(partition);
    CHECK_SAME(limit);
    CHECK_SAME(from_start);
    CHECK_SAME(leases.size);
    check_own_fields(a, b);
}

TEST(test_queries) {
    for (unsigned kind = 0; kind < QUERY_KINDS; kind++) {
        struct query q = query_sample((enum query_kind)kind), back;
        struct buf b;
        buf_init(&b, 4096);
        query_encode(&q, &b);
        assert_int_equal(b.error, 0);
        assert_int_equal(query_decode(b.bytes, b.size, &back), 0);
        check_query(&q, &back);
        for (size_t size = 0; size < b.size; size++) {
            assert_int_equal(query_decode(b.bytes, size, &back), ERR_PROTOCOL);
        }
        buf_append(&b, "", 1);
        assert_int_equal(query_decode(b.bytes, b.size, &back), ERR_PROTOCOL);
        buf_release(&b);
    }
}

TEST(test_only_reads_of_names_exclude_encrypted_buckets) {
    struct query q = query_sample(QUERY_NAME), back;
    struct buf b;
    q.plain_only = true;
    buf_init(&b, 4096);
    query_encode(&q, &b);
    assert_true(query_decode(b.bytes, b.size, &back) == 0 && back.plain_only);
    b.bytes[b.size - 1]--; /* false, which is encoded by omission */
    assert_int_equal(query_decode(b.bytes, b.size, &back), ERR_PROTOCOL);
    buf_clear(&b);
    q = query_sample(QUERY_BUCKET);
    query_encode(&q, &b);
    b.bytes[0]++;
    cbor_put_bool(&b, true);
    assert_int_equal(query_decode(b.bytes, b.size, &back), ERR_PROTOCOL);
    buf_release(&b);
}

TEST(test_list_of_everything) {
    struct query q = query_sample(QUERY_LIST), back;
    struct buf b;
    q.name.key_size = 0;
    q.name.key[0] = 0;
    buf_init(&b, 4096);
    query_encode(&q, &b);
    assert_int_equal(query_decode(b.bytes, b.size, &back), 0);
    assert_int_equal(back.name.key_size, 0);
    buf_release(&b);
    q.partition = NAME_PARTITIONS;
    query_encode(&q, &b);
    assert_int_equal(query_decode(b.bytes, b.size, &back), ERR_PROTOCOL);
    buf_release(&b);
}

TEST(test_pages) {
    /* [0, true, 1, ["k", version, 1, 2, digest, [3, 4, '']]] */
    struct digest digest = {{5}};
    struct buf b;
    struct page_reader p;
    struct list_entry e;
    buf_init(&b, 256);
    cbor_put_array(&b, 4);
    cbor_put_int(&b, 0);
    cbor_put_bool(&b, true);
    cbor_put_uint(&b, 1);
    cbor_put_array(&b, 6);
    cbor_put_text(&b, "k", 1);
    cbor_put_bytes(&b, versioned(1).bytes, VERSION_SIZE);
    cbor_put_uint(&b, 1);
    cbor_put_uint(&b, 2);
    cbor_put_bytes(&b, digest.bytes, sizeof(digest.bytes));
    cbor_put_array(&b, 3);
    cbor_put_uint(&b, 3);
    cbor_put_uint(&b, 4);
    cbor_put_bytes(&b, NULL, 0);
    assert_int_equal(page_open(b.bytes, b.size, &p), 0);
    assert_true(p.more && p.left == 1);
    assert_int_equal(page_list_next(&p, &e), 0);
    assert_string_equal(e.key, "k");
    assert_true(e.size == 1 && e.modified_ms == 2 && same_version(e.version, versioned(1)));
    assert_true(digest_equal(&e.digest, &digest) && e.attributes.mode == 3 && e.attributes.changed_ns == 4);
    assert_int_equal(page_list_next(&p, &e), ERR_NOT_FOUND);
    assert_int_equal(page_list_next(&p, &e), ERR_NOT_FOUND);
    for (size_t size = 0; size < b.size; size++) {
        int rc = page_open(b.bytes, size, &p);
        assert_int_equal(rc == 0 ? page_list_next(&p, &e) : rc, ERR_PROTOCOL);
    }
    buf_append(&b, "", 1);
    assert_int_equal(page_open(b.bytes, b.size, &p), 0);
    assert_int_equal(page_list_next(&p, &e), 0);
    assert_int_equal(page_list_next(&p, &e), ERR_PROTOCOL);
    b.bytes[3] = 0x02; /* a count that disagrees with the array */
    assert_int_equal(page_open(b.bytes, b.size, &p), ERR_PROTOCOL);
    buf_release(&b);
}

int main(void) {
    make_chunks();
    return tests_run(NULL, NULL);
}

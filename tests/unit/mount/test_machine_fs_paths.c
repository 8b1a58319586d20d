/* Requests by path to node/machine/fs: what they leave behind, and for how long. */
#include "crypto/count_of.h"
#include "node/base/file_record.h"
#include "node/base/s3_record.h"
#include "node/base/time_units.h"
#include "node/wire/fs_path.h"
#include "tests/unit/mount/fs_world.h"

#define STEPS 4000
#define DAY_MS (UINT64_C(24) * 3600 * 1000)

static const char *const keys[] = {"a",   "a/", "a/b",   "a/b/", "a/b/c", "a/b/d/",
                                   "a/e", "f",  "f/g/h", "f/g/", "a//",   ".."};

static int tree_setup(void **state) {
    (void)world_setup(state);
    return bucket_change(*state, BUCKET_CREATE, LAYOUT_FS);
}

static struct fs_response path_run(struct world *w, struct fs_path_request p) {
    struct buf data;
    buf_init(&data, FS_DATA_MAX);
    p.has_records = p.action < FS_PATH_BEGIN;
    schema_encode(&fs_path_request_schema, &p, &data);
    const uint8_t op = p.action < FS_PATH_BEGIN ? FS_PATH_READ : FS_PATH_CHANGE;
    const struct fs_response r =
        tree_run(w, (struct fs_request){op, .now_ns = (int64_t)w->stamp_ms * NS_PER_MS, .data = fs_bytes_of(&data)});
    buf_release(&data);
    return r;
}

static struct fs_object path_ok(struct world *w, struct fs_path_request p) {
    const struct fs_response r = path_run(w, p);
    struct rows_reader rows = fs_rows(&fs_object_schema, r.data, r.number);
    struct fs_object o = {0};
    assert_int_equal(r.refusal, FS_OK);
    assert_int_equal(rows_next(&rows, &o), r.number > 0 ? 0 : ERR_NOT_FOUND);
    return o;
}

static struct fs_version put_text(struct world *w, const char *key) {
    return path_ok(w, (struct fs_path_request){FS_PATH_PUT, bytes_of(key), .content = bytes_of("text")}).version;
}

static void reap_after(struct world *w, uint64_t ms) {
    w->stamp_ms += ms;
    (void)tree_repeat(w, (struct fs_request){.op = FS_REAP});
}

TEST(only_what_undo_can_restore_is_kept, tree_setup, world_teardown) {
    struct world *w = *state;
    (void)put_text(w, "kept");
    (void)put_text(w, "d/purged");
    (void)path_ok(w, (struct fs_path_request){FS_PATH_REMOVE, .key = bytes_of("kept")});
    (void)path_ok(w, (struct fs_path_request){FS_PATH_REMOVE, bytes_of("d/purged"), .is_final = true});
    const uint64_t hidden = path_run(w, (struct fs_path_request){FS_PATH_BEGIN, .key = bytes_of("x")}).inode.number;
    reap_after(w, FS_ORPHAN_MS / 2);
    assert_int_equal(tree_rows(w, FS_TAG_ORPHAN), 4);
    reap_after(w, FS_ORPHAN_MS);
    assert_int_equal(tree_rows(w, FS_TAG_ORPHAN), 1);
    assert_int_equal(path_run(w, (struct fs_path_request){FS_PATH_PUT, bytes_of("x"), .inode = hidden}).refusal,
                     FS_NO_INODE);
    assert_int_equal(path_ok(w, (struct fs_path_request){FS_PATH_RESTORE, .key = bytes_of("kept")}).size,
                     strlen("text"));
}

TEST(an_old_version_takes_a_new_system_part, tree_setup, world_teardown) {
    struct world *w = *state;
    struct fs_path_request update = {FS_PATH_UPDATE, bytes_of("f"), .version = put_text(w, "f"),
                                     .parts = UPDATE_SYSTEM};
    update.attributes.system = (struct system_part){.summary = (const uint8_t *)"key", .summary_size = 3};
    (void)path_ok(w, (struct fs_path_request){FS_PATH_REMOVE, bytes_of("f"), .keeps_history = true});
    assert_int_equal(path_run(w, update).refusal, FS_NO_ENTRY);
    update.may_be_undo = true;
    (void)path_ok(w, update);
    reap_after(w, DAY_MS);
    const struct fs_path_request stat = {FS_PATH_STAT, bytes_of("f"), .version = update.version};
    assert_int_equal(path_ok(w, stat).attributes.system.summary_size, 3);
}

/* A client's rights may cover only one of the keys. */
TEST(a_version_belongs_to_its_key, tree_setup, world_teardown) {
    struct world *w = *state;
    const struct fs_version versions[] = {put_text(w, "secret"), put_text(w, "secret")};
    (void)put_text(w, "public");
    assert_memory_not_equal(&versions[0], &versions[1], sizeof(uint32_t)); /* `get --resume` names its file by these */
    for (size_t i = 0; i < COUNT_OF(versions); i++) {
        (void)path_ok(w, (struct fs_path_request){FS_PATH_STAT, bytes_of("secret"), .version = versions[i]});
        const uint8_t actions[] = {FS_PATH_STAT, FS_PATH_RESTORE, FS_PATH_REMOVE};
        for (size_t k = 0; k < COUNT_OF(actions); k++) {
            const struct fs_path_request p = {actions[k], bytes_of("public"), .version = versions[i]};
            assert_int_equal(path_run(w, p).refusal, FS_NO_ENTRY);
        }
    }
}

/* Returns the status of a step of one transaction, whose part is the request. */
static int transact(struct world *w, enum command_kind kind, struct fs_path_request request) {
    const struct name tree = named(TREE);
    const struct txn_intent intent = {.id = {1, 1}, .part = {name_position(&tree), 1}};
    struct buf data, part;
    buf_init(&data, FS_DATA_MAX);
    buf_init(&part, MACHINE_ROW_MAX);
    schema_encode(&fs_path_request_schema, &request, &data);
    command_encode(
        &(const struct command){.kind = COMMAND_FS,
                                .u.fs = {tree, {FS_PATH_CHANGE, .data = fs_bytes_of(&data)}, .is_part = true}},
        &part);
    const struct command step = {.kind = kind, .u.txn = {intent, .commits = true, .command = fs_bytes_of(&part)}};
    const int status = world_apply(w, &step).status;
    buf_release(&data);
    buf_release(&part);
    return status;
}

TEST(a_prepared_removal_holds_its_tree_until_the_decision, tree_setup, world_teardown) {
    struct world *w = *state;
    struct fs_response r;
    struct fs_path_request removal = {FS_PATH_REMOVE, bytes_of("a"), .condition = FS_IF_MATCH,
                                      .match = put_text(w, "a")};
    const struct fs_version current = put_text(w, "a");
    assert_int_equal(transact(w, COMMAND_TXN_PREPARE, removal), ERR_PRECONDITION);
    assert_int_equal(transact(w, COMMAND_TXN_PREPARE, (struct fs_path_request){FS_PATH_PUT, .key = bytes_of("b")}),
                     ERR_PRECONDITION);

    removal.match = current;
    assert_int_equal(transact(w, COMMAND_TXN_PREPARE, removal), 0);
    assert_int_equal(tree_rows(w, FS_TAG_ENTRY), 1);
    assert_int_equal(tree_try(w, (struct fs_request){FS_REMOVE, .inode = FS_ROOT, .name = bytes_of("a")}, &r),
                     ERR_BUSY);
    assert_int_equal(transact(w, COMMAND_TXN_RESOLVE, removal), 0);
    assert_int_equal(tree_rows(w, FS_TAG_ENTRY), 0);
}

TEST(a_default_keeps_a_file_encrypted, tree_setup, world_teardown) {
    struct world *w = *state;
    struct command change = bucket_command(w, BUCKET_UPDATE, LAYOUT_FLAT);
    change.u.bucket.change.kind.sse = BUCKET_SSE_DEFAULT;
    change.u.bucket.change.sets_sse = true;
    assert_int_equal(world_apply(w, &change).status, 0);
    struct buf summary;
    buf_init(&summary, SYSTEM_SUMMARY_MAX);
    s3_record_summary_encode(&(const struct s3_record_summary){.encrypted = true}, &summary);
    const struct fs_path_request plain = {FS_PATH_PUT, bytes_of("secret"), .content = bytes_of("text")};
    struct fs_path_request encrypted = plain;
    encrypted.attributes.system = (struct system_part){.summary = summary.bytes, .summary_size = summary.size};
    (void)path_ok(w, encrypted);
    (void)put_text(w, "new");
    const struct fs_object before = path_ok(w, (struct fs_path_request){FS_PATH_STAT, .key = plain.key});

    const struct fs_path_request move = {FS_PATH_MOVE, bytes_of("new"), .to_key = plain.key};
    const struct fs_request rename = {
        .op = FS_RENAME, .inode = FS_ROOT, .name = move.key, .to_inode = FS_ROOT, .to_name = plain.key};
    const struct fs_request truncate = {.op = FS_SETATTR, .inode = before.inode, .set.parts = FS_SET_SIZE};
    assert_int_equal(path_run(w, plain).refusal, FS_PLAIN_TEXT);
    assert_int_equal(path_run(w, move).refusal, FS_PLAIN_TEXT);
    assert_int_equal(tree_run(w, rename).refusal, FS_INVALID);
    assert_int_equal(tree_run(w, truncate).refusal, FS_INVALID);
    const struct fs_object after = path_ok(w, (struct fs_path_request){FS_PATH_STAT, .key = plain.key});
    assert_memory_equal(&before.version, &after.version, sizeof(before.version));
    (void)path_ok(w, encrypted);
    buf_release(&summary);
}

TEST(old_versions_are_listed_in_pages, tree_setup, world_teardown) {
    struct world *w = *state;
    const struct fs_version a1 = put_text(w, "a"), a2 = put_text(w, "a"), b = put_text(w, "a-b");
    const struct fs_version expected[] = {a2, a1, b, {{0}}};
    struct fs_path_request p = {FS_PATH_LIST_OLD, .limit = 1};
    (void)put_text(w, "a");
    (void)put_text(w, "a-b");
    for (size_t i = 0; i < COUNT_OF(expected); i++) {
        p.version = path_ok(w, p).version;
        p.key = bytes_of(i < 2 ? "a" : "a-b");
        assert_memory_equal(&p.version, &expected[i], sizeof(p.version));
    }
}

static struct fs_usage usage_of(struct world *w) {
    const struct fs_response r = tree_ok(w, (struct fs_request){.op = FS_USAGE});
    struct fs_usage usage;
    assert_int_equal(schema_decode(&fs_usage_schema, r.data.bytes, r.data.size, &usage), 0);
    return usage;
}

static void remove_all(struct world *w) {
    char key[NAME_KEY_MAX];
    for (struct fs_object o; (o = path_ok(w, (struct fs_path_request){FS_PATH_LIST, .limit = 1})).key.size > 0;) {
        memcpy(key, o.key.bytes, o.key.size);
        (void)path_ok(w, (struct fs_path_request){FS_PATH_REMOVE, .key = {(const uint8_t *)key, o.key.size}});
    }
}

TEST(random_changes_leave_no_rows_behind, tree_setup, world_teardown) {
    struct world *w = *state;
    uint64_t seed = 1, applied = 0;
    for (int step = 0; step < STEPS; step++) {
        struct fs_path_request p = {.action = (uint8_t)(FS_PATH_PUT + draw(&seed, FS_PATH_UPDATE + 1 - FS_PATH_PUT))};
        p.key = bytes_of(keys[draw(&seed, COUNT_OF(keys))]);
        p.to_key = bytes_of(keys[draw(&seed, COUNT_OF(keys))]);
        p.condition = draw(&seed, 4) == 0 ? FS_IF_ABSENT : FS_IF_ANY;
        p.is_final = draw(&seed, 4) == 0;
        p.content = bytes_of(draw(&seed, 2) ? "text" : "");
        const size_t inodes = tree_rows(w, FS_TAG_INODE), orphans = tree_rows(w, FS_TAG_ORPHAN);
        const enum fs_refusal refusal = path_run(w, p).refusal;
        applied += refusal == FS_OK;
        assert_int_not_equal(refusal, FS_CORRUPT);
        assert_true(refusal == FS_OK ||
                    (inodes == tree_rows(w, FS_TAG_INODE) && orphans == tree_rows(w, FS_TAG_ORPHAN)));
        assert_int_equal(usage_of(w).inodes, tree_rows(w, FS_TAG_ENTRY));
        if (step % 100 == 0) {
            check_rows(w, TABLE_FS_IN_HARD);
            reap_after(w, DAY_MS);
        }
    }
    assert_true(applied > STEPS / 10);
    remove_all(w);
    reap_after(w, DAY_MS);
    assert_int_equal(usage_of(w).inodes + usage_of(w).bytes, 0);
    assert_int_equal(tree_rows(w, FS_TAG_INODE), 1);
    for (const char *tag = "benoux"; *tag; tag++) {
        assert_int_equal(tree_rows(w, (enum fs_tag)tag[0]), 0);
    }
}

/* ---- changes in place ---- */

static struct fs_object resize_and_stat(struct world *w, uint64_t inode, uint64_t size) {
    (void)tree_ok(w, (struct fs_request){FS_SETATTR, .inode = inode, .set = {FS_SET_SIZE, .size = size}});
    return path_ok(w, (struct fs_path_request){FS_PATH_STAT, .key = bytes_of("file")});
}

TEST(a_change_in_place_keeps_the_metadata_but_not_the_digests, tree_setup, world_teardown) {
    struct world *w = *state;
    const uint8_t user[] = {0x82, 0x61, 'k', 0x61, 'v'}, pairs[] = {0x82, 0x41, 'k', 0x41, 'v'}, md5[16] = {1};
    struct s3_record_summary summary = {.md5 = {md5, sizeof(md5)}, .algorithm = 1, .checksum = {md5, 4}, .size = 4};
    struct s3_record_details details = {.headers = {pairs, sizeof(pairs)}, .tags = {pairs, sizeof(pairs)}};
    struct fs_path_request put = {FS_PATH_PUT, bytes_of("file"), .content = bytes_of("text"), .digest = {{1}}};
    struct buf record;
    buf_init(&record, SYSTEM_SUMMARY_MAX);
    s3_record_summary_encode(&summary, &record);
    const size_t split = record.size;
    s3_record_details_encode(&details, &record);
    put.attributes = (struct attributes){.user = user,
                                         .user_size = sizeof(user),
                                         .system = {.summary = record.bytes,
                                                    .summary_size = split,
                                                    .details = record.bytes + split,
                                                    .details_size = record.size - split}};
    (void)path_ok(w, put);
    const uint64_t inode = path_ok(w, (struct fs_path_request){FS_PATH_STAT, .key = put.key}).inode;
    buf_release(&record);

    for (uint64_t size = 3; size <= 5; size++) {
        const struct fs_object o = resize_and_stat(w, inode, size);
        const struct system_part *system = &o.attributes.system;
        assert_true(o.is_composed);
        assert_int_equal(o.attributes.user_size, sizeof(user));
        assert_int_equal(s3_record_summary_decode(system->summary, system->summary_size, &summary), 0);
        assert_int_equal(summary.size, size);
        assert_int_equal(summary.checksum.size, 0);
        assert_memory_equal(summary.md5.bytes, o.version.bytes, sizeof(md5));
        assert_int_equal(s3_record_details_decode(system->details, system->details_size, &details), 0);
        assert_memory_equal(details.tags.bytes, pairs, sizeof(pairs));
    }
    const struct fs_object emptied = resize_and_stat(w, inode, 0);
    assert_int_equal(emptied.attributes.user_size, 0);
    assert_int_equal(emptied.attributes.system.summary_size, 0);
}

TEST(a_change_in_place_drops_recorded_capabilities, tree_setup, world_teardown) {
    struct world *w = *state;
    /* One pair, and the record of node/base/file_record.h with one extended attribute. */
    const uint8_t user[] = "\x82\x61k\x61v\x85\0\0\0\x50ggggggggggggggg_\x57security.capability\0\0\1x";
    const uint32_t has_record = 1u << 17;
    struct fs_path_request put = {FS_PATH_PUT, bytes_of("file"), .content = bytes_of("text")};
    put.attributes = (struct attributes){FS_FILE | 0755 | has_record, .user = user, .user_size = sizeof(user) - 1};
    (void)path_ok(w, put);
    const struct fs_object stored = path_ok(w, (struct fs_path_request){FS_PATH_STAT, .key = put.key});
    assert_int_equal(stored.attributes.user_size, sizeof(user) - 1);

    const struct attributes edited = resize_and_stat(w, stored.inode, 5).attributes;
    assert_true(edited.user_size >= 5);
    assert_memory_equal(edited.user, user, 5);
    assert_null(memmem(edited.user, edited.user_size, "capability", strlen("capability")));
}

/* ---- names that are no keys ---- */

#define E_ACUTE "\xee\xbf\xa9" /* the escape of its byte in Latin-1 */
#define ODD_NAMES 150
#define ODD_KEY_SIZE 80

static struct fs_response create_in(struct world *w, uint64_t directory, const char *name, uint32_t type) {
    return tree_run(w, (struct fs_request){FS_CREATE, .inode = directory, .name = bytes_of(name), .set.mode = type});
}

/* Writes the first key at or after the bound, or "". */
static struct fs_object list_from(struct world *w, const char *bound, char *key) {
    const struct fs_object o = path_ok(w, (struct fs_path_request){FS_PATH_LIST, bytes_of(bound), .limit = 1});
    (void)snprintf(key, o.key.size + 1, "%.*s", (int)o.key.size, o.key.size > 0 ? (const char *)o.key.bytes : "");
    return o;
}

static void draw_name(uint64_t *seed, uint64_t variety, char out[ODD_KEY_SIZE]) {
    static const char *const parts[] = {
        "a",  "\xe9", "\x80",         E_ACUTE,    "\xef\xbc\x88",     "\xc3\xa9", "\xff", "-",
        "\n", "\xc3", "\xe4\xb8\xad", "\xe4\xb8", "\xf0\x9f\x98\x80", "\xee",     "\x7f"};
    size_t size = 0;
    for (uint64_t left = 1 + draw(seed, 4); left > 0; left--) {
        size += (size_t)snprintf(out + size, ODD_KEY_SIZE - size, "%s",
                                 parts[draw(seed, 2 + variety % (COUNT_OF(parts) - 1))]);
    }
}

static void spell(const char *name, char *key) {
    for (const uint8_t *at = (const uint8_t *)name; *at != 0;) {
        size_t size = 1;
        while (at[size - 1] != 0 && !cbor_is_text(at, size)) {
            size++;
        }
        if (at[size - 1] != 0) {
            key = mempcpy(key, at, size);
            at += size;
        } else {
            key = mempcpy(key, (const uint8_t[]){0xee, (uint8_t)(0xbc | *at >> 6), 0x80 | (*at & 0x3f)}, 3);
            at++;
        }
    }
    *key = '\0';
}

/* Its spelling is the key of a name, unless that leads elsewhere. */
static void find_key(struct world *w, const char *name, const struct fs_inode *inode, char key[ODD_KEY_SIZE]) {
    spell(name, key);
    const size_t size = strlen(key);
    (void)snprintf(key + size, ODD_KEY_SIZE - size, "%s", fs_is_directory(inode) ? "/" : "");
    const struct fs_path_request stat = {FS_PATH_STAT, .key = bytes_of(key)};
    if (path_run(w, stat).refusal == FS_OK && path_ok(w, stat).inode == inode->number) {
        assert_int_equal((path_ok(w, stat).attributes.mode & METADATA_ESCAPED) != 0, size != strlen(name));
        return;
    }
    const struct fs_request twin = {FS_LOOKUP, .inode = FS_ROOT, .name = {(const uint8_t *)key, size}};
    assert_int_not_equal(size, strlen(name));
    assert_true(strstr(name, E_ACUTE) || tree_run(w, twin).refusal == FS_OK);
    (void)snprintf(key + size, ODD_KEY_SIZE - size, FILE_STAND_IN_MARK);
}

static void expect_least(struct world *w, char all[][ODD_KEY_SIZE], size_t count, const char *bound) {
    const char *least = "";
    char key[NAME_KEY_MAX + 1];
    for (size_t i = 0; i < count; i++) {
        if (strcmp(all[i], bound) >= 0 && (least[0] == '\0' || strcmp(all[i], least) < 0)) {
            least = all[i];
        }
    }
    (void)list_from(w, bound, key);
    assert_string_equal(key, least);
}

TEST(any_names_are_listed_in_the_order_of_their_keys, tree_setup, world_teardown) {
    struct world *w = *state;
    char names[ODD_NAMES][ODD_KEY_SIZE], all[ODD_NAMES][ODD_KEY_SIZE], bound[ODD_KEY_SIZE + 1];
    struct fs_inode inodes[ODD_NAMES];
    for (uint64_t round = 0, seed = 1; round < ODD_NAMES; round++) {
        size_t count = 0;
        for (uint64_t i = 0; i <= round; i++) {
            draw_name(&seed, round, names[count]);
            const struct fs_response r = create_in(w, FS_ROOT, names[count], draw(&seed, 3) ? FS_FILE : FS_DIRECTORY);
            inodes[count] = r.inode;
            count += r.refusal == FS_OK;
        }
        for (size_t i = 0; i < count; i++) {
            find_key(w, names[i], &inodes[i], all[i]);
        }
        for (size_t i = 0; i < count; i++) {
            (void)snprintf(bound, sizeof(bound), "%.*s\1", ODD_KEY_SIZE - 1, all[i]);
            expect_least(w, all, count, bound);
            bound[draw(&seed, strlen(bound))] = '\0';
            expect_least(w, all, count, bound);
            draw_name(&seed, round, bound);
            expect_least(w, all, count, bound);
        }
        for (size_t i = 0; i < count; i++) {
            const uint32_t flags = fs_is_directory(&inodes[i]) ? FS_OF_DIRECTORY : 0;
            (void)tree_ok(w, (struct fs_request){FS_REMOVE, flags, .inode = FS_ROOT, .name = bytes_of(names[i])});
        }
    }
}

TEST(a_path_that_is_too_long_costs_only_itself, tree_setup, world_teardown) {
    struct world *w = *state;
    char name[FS_NAME_MAX + 1] = "", key[NAME_KEY_MAX + 1], bound[KEY_BOUND_MAX + 1] = "";
    uint64_t directory = FS_ROOT;
    memset(name, 'a', FS_NAME_MAX);
    for (int depth = 0; depth < 6; depth++) {
        directory = create_in(w, directory, name, FS_DIRECTORY).inode.number;
    }
    (void)put_text(w, "z");
    for (int depth = 0; depth <= 4; depth++) {
        assert_int_equal((list_from(w, bound, key).attributes.mode & METADATA_STAND_IN) != 0, depth == 4);
        (void)snprintf(bound, sizeof(bound), "%s\1", key);
    }
    assert_int_equal(path_run(w, (struct fs_path_request){FS_PATH_STAT, .key = bytes_of(key)}).refusal, FS_TOO_DEEP);
    (void)list_from(w, bound, key);
    assert_string_equal(key, "z");
}

/* ---- records ---- */

#define NOTE_RECORD "\x80\x85\0\0\0\x50ggggggggggggggg_\x57trusted.t\0\0\1xuser.n\0\0\1y"

static struct fs_path_request put_with_note(const char *key, uint32_t type) {
    return (struct fs_path_request){FS_PATH_PUT, bytes_of(key),
                                    .attributes = {type | 0755 | METADATA_RECORD | METADATA_ESCAPED,
                                                   .user = (const uint8_t *)NOTE_RECORD,
                                                   .user_size = sizeof(NOTE_RECORD) - 1}};
}

static enum fs_refusal about_xattr(struct world *w, uint8_t op, const char *in_root, const char *name) {
    const uint64_t inode =
        tree_ok(w, (struct fs_request){FS_LOOKUP, .inode = FS_ROOT, .name = bytes_of(in_root)}).inode.number;
    return tree_run(w, (struct fs_request){op, .inode = inode, .name = bytes_of(name)}).refusal;
}

TEST(a_mount_shares_the_name_and_the_attributes_of_a_put, tree_setup, world_teardown) {
    struct world *w = *state;
    const struct fs_path_request stat = {FS_PATH_STAT, .key = bytes_of(E_ACUTE "/")};
    (void)path_ok(w, put_with_note(E_ACUTE "/", FS_DIRECTORY));
    (void)path_ok(w, (struct fs_path_request){FS_PATH_REMOVE, .key = stat.key});
    (void)path_ok(w, (struct fs_path_request){FS_PATH_RESTORE, .key = stat.key});
    struct attributes shown = path_ok(w, stat).attributes;
    assert_int_equal(shown.user_size, sizeof(NOTE_RECORD) - 1);
    assert_memory_equal(shown.user, NOTE_RECORD, shown.user_size);

    assert_int_equal(about_xattr(w, FS_GETXATTR, "\xe9", "trusted.t"), FS_NO_XATTR);
    assert_int_equal(about_xattr(w, FS_REMOVEXATTR, "\xe9", "user.n"), FS_OK);
    shown = path_ok(w, stat).attributes;
    assert_null(memmem(shown.user, shown.user_size, "user.n", strlen("user.n")));

    assert_int_equal(about_xattr(w, FS_SETXATTR, "\xe9", "user.stale"), FS_OK);
    (void)path_ok(w, put_with_note(E_ACUTE "/", FS_DIRECTORY));
    assert_int_equal(about_xattr(w, FS_GETXATTR, "\xe9", "user.stale"), FS_NO_XATTR);
}

/* I16 */
TEST(a_put_of_protocol_11_keeps_its_spelling_and_its_record, tree_setup, world_teardown) {
    struct world *w = *state;
    const struct fs_path_request put = put_with_note(E_ACUTE, FS_FILE);
    struct buf data;
    buf_init(&data, FS_DATA_MAX);
    schema_encode(&fs_path_request_schema, &put, &data);
    const struct fs_request change = {FS_PATH_CHANGE, .data = fs_bytes_of(&data)};
    (void)world_apply(
        w, &(const struct command){.kind = COMMAND_FS, .u.fs = {named(TREE), change, .starts_history = true}});
    buf_release(&data);
    assert_int_equal(about_xattr(w, FS_GETXATTR, E_ACUTE, "user.n"), FS_NO_XATTR);
    assert_int_equal(path_ok(w, (struct fs_path_request){FS_PATH_STAT, .key = put.key}).attributes.user_size,
                     put.attributes.user_size);

    (void)path_ok(w, put);
    assert_int_equal(tree_rows(w, FS_TAG_ENTRY), 1);
    assert_int_equal(about_xattr(w, FS_GETXATTR, E_ACUTE, "user.n"), FS_OK);
}

/* ---- the history ---- */

/* Sums the keys, versions and modes of a past time, as a client selects them. With UINT64_MAX, sums the present ones.
 */
static uint64_t sum_listing(struct world *w, uint64_t at_ms) {
    uint64_t sum = 0;
    for (int action = FS_PATH_LIST; action <= FS_PATH_LIST_OLD; action++) {
        const struct fs_response r = path_run(w, (struct fs_path_request){(uint8_t)action, .limit = LISTING_PAGE_MAX});
        struct rows_reader rows = fs_rows(&fs_object_schema, r.data, r.number);
        assert_false(r.more);
        for (struct fs_object o; rows_next(&rows, &o) == 0;) {
            struct digest key;
            digest_of(o.key.bytes, o.key.size, &key);
            if (o.modified_ms <= at_ms && (o.kind == ENTRY_CURRENT || o.ended_ms > at_ms)) {
                sum += get_u64(key.bytes) * (get_u64(o.version.bytes) + o.attributes.mode);
            }
        }
    }
    return sum;
}

static uint64_t inode_of(struct world *w, const char *key) {
    const struct fs_path_request stat = {FS_PATH_STAT, .key = bytes_of(key)};
    return path_run(w, stat).refusal == FS_OK ? path_ok(w, stat).inode : FS_ROOT;
}

static void change_by_inode(struct world *w, uint64_t *seed) {
    static const uint8_t ops[] = {FS_CREATE, FS_LINK, FS_REMOVE, FS_RENAME, FS_SETATTR};
    static const char *const names[] = {"a", "b", "f"};
    struct fs_request q = {ops[draw(seed, COUNT_OF(ops))], .now_ns = (int64_t)w->stamp_ms * NS_PER_MS};
    q.inode = inode_of(w, keys[draw(seed, COUNT_OF(keys))]);
    q.to_inode = inode_of(w, keys[draw(seed, COUNT_OF(keys))]);
    q.name = bytes_of(names[draw(seed, COUNT_OF(names))]);
    q.to_name = bytes_of(names[draw(seed, COUNT_OF(names))]);
    q.set.parts = draw(seed, 2) ? FS_SET_MODE : FS_SET_SIZE;
    q.set.mode = 0700 | (draw(seed, 2) ? FS_DIRECTORY : FS_FILE);
    (void)tree_run(w, q);
}

static void change_by_path(struct world *w, uint64_t *seed) {
    const uint8_t last = draw(seed, 4) == 0 ? FS_PATH_UPDATE : FS_PATH_REMOVE;
    struct fs_path_request p = {(uint8_t)(FS_PATH_PUT + draw(seed, last + 1u - FS_PATH_PUT)),
                                .parts = UPDATE_ATTRIBUTES};
    p.key = bytes_of(keys[draw(seed, COUNT_OF(keys))]);
    p.to_key = bytes_of(keys[draw(seed, COUNT_OF(keys))]);
    p.is_final = draw(seed, 8) == 0;
    p.attributes.mode = p.key.bytes[p.key.size - 1] == '/' ? FS_DIRECTORY : FS_FILE;
    p.attributes.mode |= draw(seed, 4) == 0 ? 0700 : 0755;
    (void)path_run(w, p);
}

TEST(versions_describe_every_time_of_the_history, tree_setup, world_teardown) {
    struct world *w = *state;
    const uint64_t first_ms = w->stamp_ms, step_ms = DAY_MS / 200;
    uint64_t sums[STEPS], seed = 1, changed = 0;
    for (size_t step = 0; step < STEPS; step++) {
        (draw(&seed, 5) == 0 ? change_by_inode : change_by_path)(w, &seed);
        if (step % 50 == 0) {
            remove_all(w);
        }
        sums[step] = sum_listing(w, UINT64_MAX);
        reap_after(w, step_ms);
        const uint64_t start_ms = tree_ok(w, (struct fs_request){.op = FS_USAGE}).number;
        for (size_t then = (start_ms - first_ms) / step_ms; then <= step; then++) {
            assert_int_equal(sum_listing(w, first_ms + then * step_ms), sums[then]);
            changed += sums[then] != sums[step];
        }
    }
    assert_true(changed > STEPS);
}

/* ---- the parents of a restored file ---- */

static void remove_path(struct world *w, const char *key) {
    (void)path_ok(w, (struct fs_path_request){FS_PATH_REMOVE, .key = bytes_of(key)});
}

static void make_directory(struct world *w, const char *key, uint32_t mode) {
    (void)path_ok(w, (struct fs_path_request){FS_PATH_PUT, .key = bytes_of(key)});
    const struct fs_set set = {FS_SET_MODE | FS_SET_UID | FS_SET_GID, mode, .uid = 12, .gid = 34};
    (void)tree_ok(w, (struct fs_request){FS_SETATTR, .inode = inode_of(w, key), .set = set});
}

static void expect_private_after_undo(struct world *w, const char *key) {
    reap_after(w, UINT64_C(2) * FS_ORPHAN_MS);
    (void)path_ok(w, (struct fs_path_request){FS_PATH_RESTORE, .key = bytes_of(key)});
    const struct fs_inode d = tree_ok(w, (struct fs_request){FS_GETATTR, .inode = inode_of(w, "d/")}).inode;
    assert_int_equal(d.mode, FS_DIRECTORY | 0700);
    assert_int_equal(d.uid, 12);
    assert_int_equal(d.gid, 34);
}

TEST(undo_keeps_a_removed_directory_private, tree_setup, world_teardown) {
    static const char *const below[] = {"d/file", "d/implied/file", "d/directory/"};
    struct world *w = *state;
    for (size_t i = 0; i < COUNT_OF(below); i++) {
        make_directory(w, "d/", 0700);
        (void)path_ok(w, (struct fs_path_request){FS_PATH_PUT, .key = bytes_of(below[i])});
        remove_all(w);
        expect_private_after_undo(w, below[i]);
    }
}

TEST(undo_keeps_a_renamed_directory_private, tree_setup, world_teardown) {
    struct world *w = *state;
    make_directory(w, "d/", 0700);
    (void)put_text(w, "d/file");
    remove_path(w, "d/file");
    (void)path_ok(w, (struct fs_path_request){FS_PATH_MOVE, bytes_of("d/"), .to_key = bytes_of("e/")});
    make_directory(w, "d/", 0777);
    remove_path(w, "d/");
    expect_private_after_undo(w, "d/file");
}

TEST(an_omitted_string_is_decoded_as_empty) {
    struct fs_orphan orphan = {0};
    struct buf row;
    (void)state;
    buf_init(&row, MACHINE_ROW_MAX);
    schema_encode(&fs_orphan_schema, &orphan, &row);
    orphan.old.size = 1;
    assert_int_equal(schema_decode(&fs_orphan_schema, row.bytes, row.size, &orphan), 0);
    assert_int_equal(orphan.old.size, 0);
    buf_release(&row);
}

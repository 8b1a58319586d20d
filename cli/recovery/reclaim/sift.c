/* Gives each item of an old state its class; see sift.h. */
#include "cli/recovery/reclaim/sift.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/backup/merge/merge.h"
#include "cli/backup/save/save.h"
#include "cli/backup/format/selection.h"
#include "cli/recovery/reclaim/lost_changes.h"
#include "cli/term/format.h"
#include "cli/bucket/losses.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "dht/ring.h"
#include "node/base/s3_config.h"
#include "node/base/time_units.h"
#include "node/wire/fs.h"

#define INDEX_MASK (SHOAL_ERA_START(1) - 1) /* of a revision: the index of its log entry */

static void each_item(struct sift *s, const char *prefix,
                      void (*visit)(struct sift *s, const struct catalog_item *item)) {
    struct catalog_cursor *cursor = catalog_scan(&s->state->catalog, prefix);
    for (const struct catalog_entry *entry; (entry = catalog_next(cursor));) {
        struct catalog_item item;
        catalog_item_init(&item, entry);
        visit(s, &item);
        catalog_item_release(&item);
    }
    catalog_cursor_free(cursor);
}

static void select_item(struct sift *s, const struct catalog_item *item) {
    catalog_set(&s->selected, record_text(json_incref(item->key)), record_text(json_incref(item->value)));
}

static void select_by_name(struct sift *s, const char *kind, const char *name) {
    char *key = catalog_key(kind, name, NULL);
    catalog_set(&s->selected, key, catalog_get(&s->state->catalog, key));
}

static const char *bucket_of(const char *name, char out[FULL_NAME_SIZE]) {
    out[strcspn(selection_full_name(name, out), "/")] = '\0';
    return out;
}

static uint64_t file_position(const char *name) {
    struct name parsed;
    return name_parse(name, strlen(name), &parsed) == 0 ? name_position(&parsed) : 0;
}

static uint64_t tree_position(const char *bucket) {
    struct name tree;
    return fs_name_of(bucket, strlen(bucket), &tree) == 0 ? name_position(&tree) : 0;
}

/* ---- any item ---- */

static bool is_settled(struct sift *s, const struct digest *id) {
    if (s->is_verifying) {
        return digest_map_get(&s->pending, id) == 0;
    }
    uint64_t *first = digest_map_at(s->seen, id);
    if (*first == 0) {
        *first = s->number;
    }
    return *first != s->number;
}

static uint64_t *shared_time(struct sift *s, uint64_t position) {
    struct digest key;
    digest_of(&position, sizeof(position), &key);
    return digest_map_at(&s->shared_times, &key);
}

static enum item_class class_of_missing(struct sift *s, const struct digest *id, struct fate_item item) {
    item.shared_ms = *shared_time(s, item.position);
    const enum fate by_losses = fate_of(&s->evidence, &item), limit = swarm_past_limit(s->past, id);
    const enum fate fate = MIN(by_losses, limit);
    if (fate >= s->least) {
        return ITEM_SELECTED;
    }
    return fate == FATE_REMOVED ? ITEM_REMOVED : ITEM_UNDECIDED;
}

static void add_receipt(struct sift *s, const struct digest *id) {
    buf_append(&s->receipts, id->bytes, RECEIPT_SIZE);
    CHECK(!s->receipts.error);
}

/* A mirror or a restore may have brought the file back. */
static enum item_class note_copy(struct sift *s, const struct digest *id) {
    if (!s->is_verifying && swarm_past_limit(s->past, id) == FATE_LOST) {
        add_receipt(s, id);
    }
    return ITEM_COPIED;
}

static void count_item(struct sift *s, const struct digest *id, enum item_class class, const char *kind,
                       const char *name) {
    static const char *const words[ITEM_CLASSES] = {[ITEM_REMOVED] = "removed",
                                                    [ITEM_UNDECIDED] = "undecided",
                                                    [ITEM_UNREADABLE] = "unreadable",
                                                    [ITEM_ASIDE] = "unmergeable",
                                                    [ITEM_CHANGED] = "changed"};
    char plain[SHOAL_NAME_MAX + 1];
    if (s->is_verifying && class == ITEM_COPIED) {
        add_receipt(s, id);
        s->counts[ITEM_SELECTED]--;
    }
    if (s->is_verifying) {
        return;
    }
    s->counts[class]++;
    if (class == ITEM_UNREADABLE) {
        *digest_map_at(s->seen, id) = 0; /* The next source may have its content. */
    }
    if (class == ITEM_SELECTED) {
        *digest_map_at(&s->pending, id) = 1;
    }
    if (words[class]) {
        printf("%s ", words[class]);
        format_planned(kind, saved_keys_plain_name(&s->keys, name, plain));
    }
}

enum fate sift_fate_at(const struct sift *s, uint64_t position) {
    return fate_of(&s->evidence,
                   &(const struct fate_item){.position = position, .stored_ms = s->state->snapshot.began_ms});
}

/* ---- flat buckets ---- */

static enum item_class class_of_version(struct sift *s, const char *name, json_t *version, bool is_current,
                                        struct digest *ret_id) {
    struct saved_version saved;
    CHECK(catalog_get_version(version, &saved));
    *ret_id = holdings_fact(HOLDS_VERSION, name, &saved.id, sizeof(saved.id));
    if (saved.is_marker || digest_map_get(&s->holdings->facts, ret_id) || is_settled(s, ret_id)) {
        return ITEM_SHARED;
    }
    const struct fate_item item = {
        .position = file_position(name), .stored_ms = saved.modified_ms, .is_named = swarm_past_names(s->past, name)};
    const enum item_class class = class_of_missing(s, ret_id, item);

    /* A copy of a composed file has the digest of its content. */
    if (json_object_get(version, "composed") && old_content_resolve(s->state, version)) {
        CHECK(catalog_get_version(version, &saved));
    }
    /* An old version may expire soon, so it does not stand for a lost file. */
    const enum holding kind = is_current && class != ITEM_REMOVED ? HOLDS_CURRENT : HOLDS_CONTENT;
    if (holdings_get(s->holdings, kind, name, &saved.digest, DIGEST_SIZE) ||
        holdings_get(s->holdings, kind, name, &saved.swarm_digest, DIGEST_SIZE)) {
        return note_copy(s, ret_id);
    }
    if (class == ITEM_SELECTED && !old_content_resolve(s->state, version)) {
        return ITEM_UNREADABLE;
    }
    return class;
}

/* Keeps the markers and the copied versions too, by which a merge recognizes a name that it has begun. */
static void select_versions(struct sift *s, const struct catalog_item *file, const enum item_class *classes) {
    char bucket[FULL_NAME_SIZE];
    json_t *versions = json_object_get(file->value, "versions");
    for (size_t i = json_array_size(versions); i-- > 0;) {
        json_t *version = json_array_get(versions, i);
        const bool is_context = classes[i] == ITEM_COPIED || json_object_get(version, "marker");
        if (classes[i] == ITEM_SELECTED || (is_context && old_content_resolve(s->state, version))) {
            continue;
        }
        if (version == catalog_current_version(file->value)) {
            record_set(file->value, "removed", json_true());
        }
        CHECK(json_array_remove(versions, i) == 0);
    }
    select_item(s, file);
    select_by_name(s, "bucket", bucket_of(file->name, bucket));
}

/* The old versions wait for a current one that may come later, because that could then only be a conflict. */
static void sift_flat_file(struct sift *s, const struct catalog_item *file) {
    const json_t *versions = json_object_get(file->value, "versions");
    enum item_class *classes = calloc(json_array_size(versions), sizeof(*classes));
    enum item_class awaited = ITEM_SELECTED;
    bool has_selected = false;
    CHECK(classes);
    for (size_t i = json_array_size(versions); i-- > 0;) {
        json_t *version = json_array_get(versions, i);
        const bool is_current = version == catalog_current_version(file->value);
        struct digest id;
        classes[i] = class_of_version(s, file->name, version, is_current, &id);
        if (is_current && !s->selects_aside && (classes[i] == ITEM_UNDECIDED || classes[i] == ITEM_UNREADABLE)) {
            awaited = classes[i];
        } else if (classes[i] == ITEM_SELECTED) {
            classes[i] = awaited;
        }
        has_selected |= classes[i] == ITEM_SELECTED;
        count_item(s, &id, classes[i], is_current ? "file" : "version", file->name);
    }
    if (has_selected) {
        select_versions(s, file, classes);
    }
    free(classes);
}

/* ---- file systems ---- */

struct sifted_inode {
    const char *path;
    char bucket[FULL_NAME_SIZE];
    json_t *version;
    struct saved_version saved;
    struct shoal_fs_stat stat;
    struct inode_state state;
};

static void read_inode(const char *path, const json_t *file, struct sifted_inode *out) {
    out->path = path;
    (void)bucket_of(path, out->bucket);
    out->version = json_array_get(json_object_get(file, "versions"), 0);
    CHECK(catalog_get_version(out->version, &out->saved) && inode_get_stat(&out->saved, &out->stat));
    out->state = (struct inode_state){out->stat.inode, out->stat.content, (uint64_t)out->stat.modified_ns};
}

static bool is_shared_inode(const struct sift *s, const struct sifted_inode *i) {
    if (!s->evidence.is_related) {
        return false;
    }
    if (S_ISDIR(i->stat.mode)) {
        return holdings_get(s->holdings, HOLDS_INODE, i->bucket, &i->stat.inode, sizeof(i->stat.inode)) != 0;
    }
    return holdings_get(s->holdings, HOLDS_INODE_STATE, i->bucket, &i->state, sizeof(i->state)) != 0;
}

/* The numbers of inodes and their counts only rise, whatever the clocks of the mounts do. */
static bool has_swarm_passed(const struct sift *s, const struct sifted_inode *i) {
    const uint64_t changes = holdings_get(s->holdings, HOLDS_INODE, i->bucket, &i->stat.inode, sizeof(i->stat.inode));
    uint64_t last = 0;
    if (changes != 0) {
        return changes > i->stat.content;
    }
    return record_get_number(s->last_inodes, i->bucket, &last) && i->stat.inode < last;
}

static bool is_copied_inode(struct sift *s, struct sifted_inode *i) {
    if (S_ISDIR(i->stat.mode)) {
        return holdings_get(s->holdings, HOLDS_DIRECTORY, i->path, "", 0) != 0;
    }
    if (!holdings_get(s->holdings, HOLDS_PATH, i->path, &i->saved.size, sizeof(i->saved.size)) ||
        !old_content_resolve(s->state, i->version)) {
        return false;
    }
    CHECK(catalog_get_version(i->version, &i->saved));
    return holdings_have_file(s->holdings, i->bucket, i->path, &i->saved);
}

static enum item_class class_of_inode(struct sift *s, struct sifted_inode *i, const struct digest *id) {
    const bool is_aside = json_object_get(i->version, "aside") != NULL;
    const bool is_only_parent = S_ISDIR(i->stat.mode) && (is_aside || i->stat.inode == SHOAL_FS_ROOT);
    if (is_only_parent || (!s->is_verifying && is_shared_inode(s, i)) || is_settled(s, id)) {
        return ITEM_SHARED;
    }
    if (is_copied_inode(s, i)) {
        return note_copy(s, id);
    }
    const struct fate_item item = {.position = tree_position(i->bucket),
                                   .stored_ms = i->saved.modified_ms,
                                   .may_be_later = !has_swarm_passed(s, i),
                                   .is_named = swarm_past_names(s->past, i->path)};
    const enum item_class class = class_of_missing(s, id, item);
    if (class != ITEM_SELECTED) {
        return class;
    }
    if (is_aside && !s->selects_aside) {
        return ITEM_ASIDE;
    }
    return old_content_resolve(s->state, i->version) ? ITEM_SELECTED : ITEM_UNREADABLE;
}

/* Whether the swarm's directory admits users whom the source's did not. */
static bool is_wider(const struct sift *s, const struct sifted_inode *directory) {
    const uint64_t present = holdings_get(s->holdings, HOLDS_DIRECTORY, directory->path, "", 0);
    if (present == 0 || (directory->stat.mode & S_IXOTH)) {
        return false;
    }
    if (!holdings_get(s->holdings, HOLDS_OWNER, directory->path, &directory->stat.uid, sizeof(directory->stat.uid))) {
        return true;
    }
    const bool had_group = (directory->stat.mode & S_IXGRP) && directory->stat.gid == present >> 32;
    return (present & S_IXOTH) || ((present & S_IXGRP) && !had_group);
}

static void close_to_others(struct sifted_inode *i) {
    record_set(i->version, "mode", record_number(i->stat.mode & ~(uint32_t)(S_IRWXG | S_IRWXO)));
}

/* Sets *is_exposed once a directory no longer protects its content. */
static void select_parent(struct sift *s, const char *path, bool *is_exposed) {
    struct sifted_inode parent;
    char *key = catalog_key("file", path, NULL);
    json_t *file = catalog_get_value(&s->state->catalog, key);
    if (!catalog_file_is_fs(file)) {
        json_decref(file);
        free(key);
        return;
    }
    read_inode(path, file, &parent);
    if (*is_exposed) {
        close_to_others(&parent);
    }
    *is_exposed |= is_wider(s, &parent);
    (void)old_content_resolve(s->state, parent.version);
    catalog_set(&s->selected, key, record_text(file));
}

/* Returns whether the inode is exposed. */
static bool select_parents(struct sift *s, const char *name) {
    bool is_exposed = false;
    for (const char *slash = strchr(name, '/'); slash && slash[1] != '\0'; slash = strchr(slash + 1, '/')) {
        char *path = strndup(name, (size_t)(slash + 1 - name));
        CHECK(path);
        select_parent(s, path, &is_exposed);
        free(path);
    }
    return is_exposed;
}

static void sift_inode(struct sift *s, const struct catalog_item *file) {
    struct sifted_inode i;
    read_inode(file->name, file->value, &i);
    const size_t identity_size = S_ISDIR(i.stat.mode) ? sizeof(i.state.inode) : sizeof(i.state);
    const struct digest id = holdings_fact(HOLDS_INODE_STATE, i.path, &i.state, identity_size);
    const enum item_class class = class_of_inode(s, &i, &id);
    count_item(s, &id, class, "file", i.path);
    if (class != ITEM_SELECTED) {
        return;
    }
    if (select_parents(s, i.path) && !S_ISLNK(i.stat.mode)) {
        close_to_others(&i);
    }
    select_item(s, file);
    select_by_name(s, "bucket", i.bucket);
}

static void sift_file(struct sift *s, const struct catalog_item *file) {
    if (catalog_file_is_fs(file->value)) {
        sift_inode(s, file);
    } else {
        sift_flat_file(s, file);
    }
}

/* ---- the history that both have ---- */

static void note_own_space(struct sift *s, const struct catalog_item *space) {
    if (!space->part) {
        const struct digest id = archive_id_of_space(&s->past->id, space->name);
        s->evidence.is_related |= digest_equal(&id, &s->state->snapshot.swarm);
    }
}

static void note_shared_time(struct sift *s, uint64_t position, uint64_t stored_ms) {
    uint64_t *newest_ms = shared_time(s, position);
    *newest_ms = MAX(*newest_ms, stored_ms);
    s->evidence.is_related = true;
}

static void note_shared_versions(struct sift *s, const struct catalog_item *file) {
    const json_t *versions = json_object_get(file->value, "versions");
    struct saved_version saved;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        CHECK(catalog_get_version(json_array_get(versions, i), &saved));
        if (holdings_get(s->holdings, HOLDS_VERSION, file->name, &saved.id, sizeof(saved.id))) {
            note_shared_time(s, file_position(file->name), saved.modified_ms);
            s->evidence.shared_ms = MAX(s->evidence.shared_ms, saved.modified_ms);
        }
    }
}

/* A copy may get the number and the modification time of its original, but not its time of change. */
static void note_shared(struct sift *s, const struct catalog_item *file) {
    struct sifted_inode i;
    uint64_t last = 0;
    if (!catalog_file_is_fs(file->value)) {
        note_shared_versions(s, file);
        return;
    }
    read_inode(file->name, file->value, &i);
    if (holdings_get(s->holdings, HOLDS_INODE_STATE, i.bucket, &i.state, sizeof(i.state)) == 1 + i.saved.modified_ms) {
        note_shared_time(s, tree_position(i.bucket), i.saved.modified_ms);
        (void)record_get_number(s->last_inodes, i.bucket, &last);
        record_set(s->last_inodes, i.bucket, record_number(MAX(last, i.stat.inode)));
    }
}

/* ---- changes of metadata ---- */

static void report_changes(struct sift *s, const char *name, const char *changes) {
    if (changes[0] != '\0') {
        count_item(s, &(const struct digest){0}, ITEM_CHANGED, "file", name);
        printf("  in the source: %s\n", changes);
    }
}

/* A rebuilt tree has other inode numbers, so directories and copies are compared by path. A narrower one may be the
 * work of close_to_others. */
static bool has_lost_access(struct sift *s, struct sifted_inode *i) {
    const struct inode_access access = {i->stat.inode, i->stat.mode, i->stat.uid, i->stat.gid};
    const enum holding kind = S_ISDIR(i->stat.mode) ? HOLDS_DIRECTORY : HOLDS_MODE;
    const bool has_wider_mode = ((uint32_t)holdings_get(s->holdings, kind, i->path, "", 0) & ~i->stat.mode) != 0;
    if (S_ISDIR(i->stat.mode)) {
        return has_wider_mode || is_wider(s, i);
    }
    if (is_shared_inode(s, i)) {
        return !holdings_get(s->holdings, HOLDS_INODE_ACCESS, i->bucket, &access, sizeof(access));
    }
    return has_wider_mode && is_copied_inode(s, i);
}

static void sift_inode_changes(struct sift *s, const struct catalog_item *file) {
    struct sifted_inode i;
    char changes[PHRASE_SIZE] = "";
    read_inode(file->name, file->value, &i);
    const bool is_aside = json_object_get(i.version, "aside") != NULL;
    if (is_aside || sift_fate_at(s, tree_position(i.bucket)) == FATE_REMOVED) {
        return;
    }
    if (has_lost_access(s, &i)) {
        lost_changes_of_inode(&i.stat, changes);
        report_changes(s, file->name, changes);
    }
}

/* A sync stores a chmod as a new version, which class_of_version takes for a copy of the previous one. */
static void sift_copy_changes(struct sift *s, const char *name, const json_t *current) {
    struct saved_version saved;
    char changes[PHRASE_SIZE] = "";
    CHECK(catalog_get_version(current, &saved));
    if (holdings_get(s->holdings, HOLDS_VERSION, name, &saved.id, sizeof(saved.id)) ||
        !holdings_get(s->holdings, HOLDS_CURRENT, name, &saved.swarm_digest, DIGEST_SIZE)) {
        return;
    }
    struct fate_item item = {
        .position = file_position(name), .stored_ms = saved.modified_ms, .is_named = swarm_past_names(s->past, name)};
    item.shared_ms = *shared_time(s, item.position);
    if (!saved.is_lost && fate_of(&s->evidence, &item) != FATE_REMOVED) {
        lost_changes_of_copy(s->holdings->shoal, &s->keys, name, &saved, changes);
        report_changes(s, name, changes);
    }
}

/* Only a version that was changed in place has a revision. */
static void sift_changes(struct sift *s, const struct catalog_item *file) {
    const json_t *versions = json_object_get(file->value, "versions");
    if (catalog_file_is_fs(file->value)) {
        sift_inode_changes(s, file);
        return;
    }
    if (catalog_current_version(file->value)) {
        sift_copy_changes(s, file->name, catalog_current_version(file->value));
    }
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const json_t *version = json_array_get(versions, i);
        struct saved_version saved;
        char changes[PHRASE_SIZE] = "";
        if (json_object_get(version, "revision") && sift_fate_at(s, file_position(file->name)) != FATE_REMOVED) {
            CHECK(catalog_get_version(version, &saved));
            lost_changes_of_version(s->holdings->shoal, file->name, &saved, changes);
            report_changes(s, file->name, changes);
        }
    }
}

/* ---- spaces, buckets and fences ---- */

static uint64_t space_position(const char *name) {
    struct digest id;
    space_id_of((struct space_text){name, strlen(name)}, &id);
    return ring_position(&id);
}

static struct digest id_of_key(const struct catalog_item *key) {
    uint8_t value[SHOAL_VALUE_MAX];
    size_t size;
    CHECK(record_get_bytes(json_object_get(key->value, "value"), value, sizeof(value), &size));
    const struct digest digest = holdings_key_digest(key->part, value, size);
    return holdings_fact(HOLDS_KEY, key->name, &digest, sizeof(digest));
}

/* A rescue gives a space the index of the entry after the last surviving one as its incarnation. */
static enum item_class class_of_key(struct sift *s, const struct catalog_item *key, const struct digest *id) {
    const uint64_t incarnation = holdings_get(s->holdings, HOLDS_SPACE, key->name, "", 0);
    uint64_t revision = 0;
    if (is_settled(s, id)) {
        return ITEM_SHARED;
    }
    if (digest_map_get(&s->holdings->facts, id)) {
        return ITEM_COPIED;
    }
    (void)record_get_number(key->value, "revision", &revision);
    const struct fate_item item = {.position = space_position(key->name),
                                   .stored_ms = s->state->snapshot.began_ms,
                                   .may_be_earlier = (revision & INDEX_MASK) + 1 < (incarnation & INDEX_MASK)};
    return class_of_missing(s, id, item);
}

static void sift_key(struct sift *s, const struct catalog_item *key) {
    char name[SHOAL_SPACE_NAME_MAX + SHOAL_KEY_MAX + 2];
    if (!key->part || !histories_space_has_data(key->name)) {
        return;
    }
    const struct digest id = id_of_key(key);
    const enum item_class class = class_of_key(s, key, &id);
    (void)snprintf(name, sizeof(name), "%s %s", key->name, key->part);
    count_item(s, &id, class, "key", name);
    if (class == ITEM_SELECTED) {
        (void)json_object_del(key->value, "revision");
        select_item(s, key);
        select_by_name(s, "space", key->name);
    }
}

/* A bucket with selected files is selected with them. This adds one that has only its record. */
static void sift_bucket(struct sift *s, const struct catalog_item *bucket) {
    struct fate_item item = {.position = name_partition_position(bucket->name, strlen(bucket->name), 0)};
    if (!record_get_number(json_object_get(bucket->value, "record"), "created_ms", &item.stored_ms)) {
        return;
    }
    const struct digest id = holdings_fact(HOLDS_BUCKET, bucket->name, &item.stored_ms, sizeof(item.stored_ms));
    enum item_class class = ITEM_COPIED;
    if (is_settled(s, &id)) {
        return;
    }
    if (holdings_get(s->holdings, HOLDS_BUCKET, bucket->name, "", 0) == BUCKET_IS_MISSING) {
        class = class_of_missing(s, &id, item);
    }
    count_item(s, &id, class, "bucket", bucket->name);
    if (class == ITEM_SELECTED) {
        select_item(s, bucket);
    }
}

/* A key's time is rounded down, so the evidence must hold for both ends of that second. */
bool sift_was_revoked(void *sift, uint64_t created_ms) {
    const struct sift *s = sift;
    const struct fate_item earliest = {.position = space_position(S3_CONFIG_SPACE), .stored_ms = created_ms};
    const struct fate_item latest = {.position = earliest.position, .stored_ms = created_ms + MS_PER_SECOND};
    return fate_of(&s->evidence, &earliest) == FATE_REMOVED && fate_of(&s->evidence, &latest) == FATE_REMOVED;
}

static void note_differing_row(struct sift *s, const char *row) {
    char bucket[FULL_NAME_SIZE];
    if (strncmp(row, S3_KEY_ROW, strlen(S3_KEY_ROW)) == 0) {
        s->has_other_access = true;
    } else if (strncmp(row, S3_BUCKET_ROW, strlen(S3_BUCKET_ROW)) == 0 &&
               holdings_get(s->holdings, HOLDS_BUCKET, bucket_of(row + strlen(S3_BUCKET_ROW), bucket), "", 0) ==
                   BUCKET_IS_PRESENT) {
        s->has_other_access = true;
        select_by_name(s, "bucket", bucket);
    }
}

static void select_access_row(struct sift *s, const struct catalog_item *row) {
    const struct digest id = id_of_key(row);
    (void)json_object_del(row->value, "revision");
    select_item(s, row);
    if (s->ends_history && !digest_map_get(&s->holdings->facts, &id)) {
        note_differing_row(s, row->part);
    }
}

/* The absence of a key or a rule from the source may be the only trace of its revocation. */
static int find_absent_rows(struct sift *s) {
    const struct shoal_key *row;
    int status;
    struct shoal_op *op = shoal_kv_list(s->holdings->shoal, S3_CONFIG_SPACE, "", NULL);
    while ((status = shoal_key_next(op, &row)) == 0) {
        char *key = catalog_key("space", S3_CONFIG_SPACE, row->key);
        char *saved = catalog_get(&s->state->catalog, key);
        if (!saved) {
            note_differing_row(s, row->key);
        }
        free(saved);
        free(key);
    }
    return cli_end_lookup(op, status);
}

static int select_present_access(struct sift *s) {
    const struct shoal_key *row;
    int status;
    struct shoal_op *op = shoal_kv_list(s->holdings->shoal, S3_CONFIG_SPACE, "", NULL);
    while ((status = shoal_key_next(op, &row)) == 0) {
        catalog_set(&s->selected, catalog_key("space", S3_CONFIG_SPACE, row->key),
                    record_text(record_pack("{so}", "value", record_hex(row->value, row->value_size))));
    }
    if (status == SHOAL_DONE) {
        const struct shoal_space space = {.quota_bytes = SPACE_BYTES_MAX};
        catalog_set(&s->selected, catalog_key("space", S3_CONFIG_SPACE, NULL),
                    record_text(save_describe_space(&space, 0)));
    }
    return cli_end_lookup(op, status);
}

/* The swarm's own S3 keys and rules stand in for outdated or unknown ones, so that the merge finds no difference. */
static int select_access(struct sift *s) {
    const bool is_known = catalog_has_space(&s->state->catalog, S3_CONFIG_SPACE);
    const bool is_outdated = sift_fate_at(s, space_position(S3_CONFIG_SPACE)) == FATE_REMOVED;
    if (s->evidence.is_related && (!is_known || is_outdated)) {
        return select_present_access(s);
    }
    char *prefix = load_keys_prefix(S3_CONFIG_SPACE);
    select_by_name(s, "space", S3_CONFIG_SPACE);
    each_item(s, prefix, select_access_row);
    free(prefix);
    if (!s->evidence.is_related || !s->ends_history) {
        return CLI_DONE;
    }
    return find_absent_rows(s);
}

/* The id of a fence or an intent begins with its position. */
static enum fate fate_of_row(const struct sift *s, const struct catalog_item *row) {
    uint8_t id[CATALOG_FENCE_ID_MAX] = {0};
    CHECK(record_get_bytes(json_array_get(row->key, 1), id, sizeof(id), &(size_t){0}));
    return sift_fate_at(s, get_u64(id));
}

static void sift_fence(struct sift *s, const struct catalog_item *fence) {
    if (s->counts[ITEM_SELECTED] > 0 && fate_of_row(s, fence) >= s->least) {
        select_item(s, fence);
    }
}

/* It may hold the only name of a file that was being moved. */
static void sift_intent(struct sift *s, const struct catalog_item *intent) {
    if (fate_of_row(s, intent) != FATE_REMOVED) {
        count_item(s, &(const struct digest){0}, ITEM_UNREADABLE, "transaction", intent->name);
    }
}

/* ---- the passes ---- */

static void sift_items(struct sift *s) {
    each_item(s, CATALOG_KIND("bucket"), sift_bucket);
    each_item(s, CATALOG_KIND("file"), sift_file);
    each_item(s, CATALOG_KIND("space"), sift_key);
}

/* The next snapshot of the backup lacks the same changes as the swarm. */
static bool is_last_before_loss(const struct sift *s) {
    if (s->state->disks || !s->past->has_open_loss) {
        return false;
    }
    /* The time of a rollback is that of its last discovery, which may follow the next snapshot. */
    const uint64_t next = s->state->next_loss_stamp;
    if (next == LOSSES_UNRECORDED || (next != 0 && next != s->state->snapshot.loss_stamp)) {
        return true;
    }
    for (size_t i = 0; i < s->evidence.loss_count; i++) {
        const uint64_t loss_ms = s->evidence.losses[i].time_ms;
        if (loss_ms >= s->state->snapshot.began_ms && loss_ms <= s->state->superseded_ms) {
            return true;
        }
    }
    return false;
}

int sift_select(struct sift *s) {
    struct old_state *state = s->state;
    catalog_init(&s->selected, state->archive);
    buf_init(&s->receipts, SIZE_MAX);
    s->last_inodes = record_pack("{}");
    saved_keys_load(&s->keys, &state->catalog);
    TRY(holdings_read(s->holdings, &state->catalog));

    s->evidence = s->past->evidence;
    s->evidence.source_era = (uint32_t)state->snapshot.era;
    s->evidence.is_related = digest_equal(&state->snapshot.swarm, &s->past->id);
    s->evidence.source_records_losses = state->records_losses;
    s->evidence.superseded_ms = state->superseded_ms;
    s->ends_history = state->superseded_ms == 0 || is_last_before_loss(s);
    each_item(s, CATALOG_KIND("space"), note_own_space);
    each_item(s, CATALOG_KIND("file"), note_shared);
    if (state->is_mixed) {
        s->evidence.shared_ms = 0;
    }

    sift_items(s);
    s->has_compared_access = s->past->has_open_loss && s->evidence.is_related && s->ends_history;
    if (s->has_compared_access) {
        each_item(s, CATALOG_KIND("file"), sift_changes);
    }
    each_item(s, CATALOG_KIND("fence"), sift_fence);
    each_item(s, CATALOG_KIND("intent"), sift_intent);
    return select_access(s);
}

int sift_verify(struct sift *s) {
    holdings_clear(s->holdings);
    TRY(holdings_read(s->holdings, &s->state->catalog));
    s->is_verifying = true;
    sift_items(s);
    return CLI_DONE;
}

void sift_release(struct sift *s) {
    catalog_clear(&s->selected);
    buf_release(&s->receipts);
    json_decref(s->last_inodes);
    saved_keys_release(&s->keys);
    digest_map_clear(&s->pending);
    digest_map_clear(&s->shared_times);
}

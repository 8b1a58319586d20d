/* Followers watch the buckets of the other workloads. Each lists a folder and reads its changed names, in turn:
 *
 *   ... changes ─▶ listing A ─▶ changes 1 ─▶ listing B ─▶ changes 2 ...
 *
 * The check: changes 1 or 2 report every difference between A and B. No name in a tree fails its listing (I18). */
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "simnet/swarm/keyrings.h"
#include "simnet/swarm/mounts.h"
#include "simnet/swarm/space_load.h"

static const char *const folders[] = {
    "rolled/", "photos/", "vault/", "uploaders/", (MOUNTS_BUCKET "/"), (KEYRINGS_BUCKET "/"), "vault/"};
#define FOLLOWERS COUNT_OF(folders)
#define WAIT_MS 2000 /* for every second follower */

struct followed_file {
    char key[NAME_KEY_MAX + 1];
    uint8_t version[CHANGED_VERSION_SIZE];
    uint64_t size, modified_ms, revision, mode;
};

/* A listing, and the changes that were read after it. */
struct follower_round {
    struct buf files, rows;
    bool lost;
};

struct name_follower {
    struct task task;
    bool lists;
    uint8_t cursor[CHANGED_CURSOR_SIZE];
    struct follower_round before, now;
};

struct followers {
    struct task_group group;
    struct name_follower all[FOLLOWERS];
};

/* ---- the check ---- */

static bool row_covers(const struct changed_row *row, const struct followed_file *file, bool was_listed) {
    if (row->kind == CHANGED_VERSION) {
        return was_listed && memcmp(row->subject.bytes, file->version, sizeof(file->version)) == 0;
    }
    if (strncmp(file->key, row->subject.bytes, row->subject.size) != 0) {
        return false;
    }
    return row->kind == CHANGED_FOLDER || strlen(file->key) == row->subject.size;
}

static bool round_covers(const struct follower_round *round, const struct followed_file *file, bool was_listed) {
    struct changed_rows rows = {.bytes = round->rows.bytes, .size = round->rows.size};
    struct changed_row row;
    while (changed_rows_next(&rows, &row) == 0) {
        if (row_covers(&row, file, was_listed)) {
            return true;
        }
    }
    return false;
}

/* Returns NULL behind the last file. */
static const struct followed_file *file_at(const struct follower_round *round, size_t i) {
    const struct followed_file *files = (const void *)round->files.bytes;
    return i < round->files.size / sizeof(*files) ? &files[i] : NULL;
}

static const struct followed_file *find_file(const struct follower_round *round, const char *key) {
    size_t i = 0;
    while (file_at(round, i) && strcmp(file_at(round, i)->key, key) != 0) {
        i++;
    }
    return file_at(round, i);
}

static bool is_same(const struct followed_file *a, const struct followed_file *b) {
    return memcmp(a->version, b->version, sizeof(a->version)) == 0 && a->size == b->size &&
           a->modified_ms == b->modified_ms && a->revision == b->revision && a->mode == b->mode;
}

static void expect_reported(struct name_follower *f, const struct followed_file *file, bool was_listed) {
    if (!round_covers(&f->before, file, was_listed) && !round_covers(&f->now, file, was_listed)) {
        task_group_fail(f->task.group, "%s%s has changed, but is not among the changed names", folders[f->task.number],
                        file->key);
    }
    f->task.group->completed++;
}

static void check_rounds(struct name_follower *f) {
    for (size_t i = 0; file_at(&f->before, i); i++) {
        const struct followed_file *old = file_at(&f->before, i);
        const struct followed_file *current = find_file(&f->now, old->key);
        if (!current || !is_same(old, current)) {
            expect_reported(f, old, true);
        }
    }
    for (size_t i = 0; file_at(&f->now, i); i++) {
        if (!find_file(&f->before, file_at(&f->now, i)->key)) {
            expect_reported(f, file_at(&f->now, i), false);
        }
    }
}

/* ---- the task ---- */

static void round_init(struct follower_round *round) {
    round->lost = false;
    buf_init(&round->files, SIZE_MAX);
    buf_init(&round->rows, SIZE_MAX);
}

static void round_release(struct follower_round *round) {
    buf_release(&round->files);
    buf_release(&round->rows);
}

static struct client_op *follower_start(struct task *t, struct client *c) {
    struct name_follower *f = (struct name_follower *)t;
    const struct client_text folder = client_text_of(folders[t->number]);
    if (f->lists) {
        buf_clear(&f->now.files);
        return client_list(c, NULL, &(const struct client_list_params){.scope = LISTING_FILES, .prefix = folder});
    }
    const uint32_t wait_ms = t->number % 2 == 0 ? 0 : WAIT_MS;
    const struct client_message request = {
        .kind = CLIENT_CHANGED,
        .u.ls = {.prefix = folder, .cursor = {f->cursor, sizeof(f->cursor)}, .wait_ms = wait_ms}};
    return client_file_request(c, NULL, &request, NULL);
}

static void follower_progress(struct task *t) {
    struct name_follower *f = (struct name_follower *)t;
    const size_t base = strlen(folders[t->number]);
    struct client_listed listed;
    while (f->lists && client_list_next(t->op, &listed) == 0) {
        const struct client_entry *entry = &listed.entry;
        struct followed_file file = {.size = entry->size,
                                     .modified_ms = entry->modified_ms,
                                     .revision = entry->attributes.system.revision,
                                     .mode = entry->attributes.mode};
        (void)snprintf(file.key, sizeof(file.key), "%.*s", (int)(entry->name.size - base), entry->name.bytes + base);
        memcpy(file.version, entry->version, sizeof(file.version));
        buf_append(&f->now.files, &file, sizeof(file));
    }
}

static void take_changes(struct name_follower *f) {
    const struct client_message *message;
    CHECK(client_file_response(f->task.op, &message) == 0);
    const struct changed_rows *rows = &message->u.changed.rows;
    memcpy(f->cursor, message->u.changed.cursor.bytes, sizeof(f->cursor));
    buf_append(&f->now.rows, rows->bytes, rows->size);
    f->now.lost |= rows->lost;
    if (rows->more) {
        return;
    }
    if (!f->before.lost && !f->now.lost) {
        check_rounds(f);
    }
    round_release(&f->before);
    f->before = f->now;
    round_init(&f->now);
    f->lists = true;
}

/* Any step may fail, because the bucket may have another key. It is then repeated. */
static void follower_ended(struct task *t, int status) {
    struct name_follower *f = (struct name_follower *)t;
    const bool lists_tree = f->lists && strcmp(folders[t->number], MOUNTS_BUCKET "/") == 0;
    if (status == ERR_INVALID && lists_tree) {
        task_group_fail(t->group, "a name fails the listing of %s", folders[t->number]);
    }
    if (status != 0) {
        return;
    }
    if (f->lists) {
        f->lists = false;
    } else {
        take_changes(f);
    }
}

static void followers_init(struct task_group *g) {
    static const struct task_type type = {
        .start = follower_start, .progress = follower_progress, .ended = follower_ended, .pause_us = SIM_SECOND};
    /* The last follower is slow, so its cursor falls behind the notes of restarted nodes. */
    static const struct task_type slow = {
        .start = follower_start, .progress = follower_progress, .ended = follower_ended, .pause_us = 8 * SIM_SECOND};
    for (size_t i = 0; i < FOLLOWERS; i++) {
        struct name_follower *f = &((struct followers *)g)->all[i];
        round_init(&f->before);
        round_init(&f->now);
        task_add(g, &f->task, i == FOLLOWERS - 1 ? &slow : &type);
    }
}

static void followers_release(struct task_group *g) {
    for (size_t i = 0; i < FOLLOWERS; i++) {
        round_release(&((struct followers *)g)->all[i].before);
        round_release(&((struct followers *)g)->all[i].now);
    }
}

const struct task_group_type followers_type = {.name = "followers",
                                               .size = sizeof(struct followers),
                                               .chance = 300000,
                                               .init = followers_init,
                                               .release = followers_release};

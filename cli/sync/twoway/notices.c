/* The notices of a directory are rows of its base, so that all processes share them, and a full disk loses none.
 *
 *   whether the new path has arrived (1 byte) | path | 0 | new path | 0
 *   about ignore rules: its time (8 bytes; 0 for a mere warning) | path | 0 | text | 0 */
#include <inttypes.h>
#include <string.h>

#include "cli/sync/twoway/status_internal.h"
#include "node/system/system.h"

#define NOTICE_SIZE (1 + 2 * PATH_MAX)
#define NOTICES_MAX 1000
#define RULE_NOTICE_MS 86400000
#define UPGRADE_KEY 0

struct notice_visit {
    struct two_way *sync;
    notice_visitor *visit;
    void *ctx;
};

static void put_notice(struct two_way *sync, const char *path, const char *new_path, bool has_arrived) {
    char row[NOTICE_SIZE];
    const int size = snprintf(row, sizeof(row), "%c%s%c%s", has_arrived ? 1 : 0, path, '\0', new_path);
    if (size < (int)sizeof(row)) {
        base_put(&sync->base, BASE_NOTICE, base_path_key(path), row, (size_t)size + 1);
    }
}

void notice_rename(void *ctx, const char *path, const char *new_path) {
    struct two_way *sync = ctx;
    const char *root = sync->params.directory->root;
    cli_warning("%s/%s was edited on one machine, and renamed to %s on another; only the old name has the edit", root,
                path, new_path);
    if (base_count(&sync->base, BASE_NOTICE) < NOTICES_MAX) {
        put_notice(sync, path, new_path, false);
    }
}

/* An editor may remove a file for a moment while it saves it. */
static bool is_gone(const struct two_way *sync, const char *path) {
    return !base_has(&sync->base, BASE_AGREED, rows_key((struct row_path){path, false})) && read_is_missing(sync, path);
}

static void visit_row(void *ctx, uint64_t key, const uint8_t *value, size_t size) {
    const struct notice_visit *v = ctx;
    const char *path = (const char *)value + 1;
    if (key == UPGRADE_KEY || size < 2 || value[size - 1] != '\0' || strlen(path) + 2 == size) {
        return;
    }
    const char *new_path = path + strlen(path) + 1;
    const bool has_arrived = value[0] != 0;
    if (is_gone(v->sync, path) || (has_arrived && is_gone(v->sync, new_path))) {
        base_drop(&v->sync->base, BASE_NOTICE, key);
        return;
    }
    if (read_is_missing(v->sync, path) || read_is_missing(v->sync, new_path)) {
        return;
    }
    v->visit(v->ctx, path, new_path);
    if (!has_arrived) {
        put_notice(v->sync, path, new_path, true);
    }
}

void notice_each(struct two_way *sync, notice_visitor *visit, void *ctx) {
    if (base_count(&sync->base, BASE_NOTICE) > 0) {
        base_each(&sync->base, BASE_NOTICE, visit_row, &(struct notice_visit){sync, visit, ctx});
        (void)home_save(sync);
    }
}

/* Its paths are empty, so release 0.9.0 drops this notice after each pass. */
void notice_upgrade(struct two_way *sync) {
    static const uint8_t row[] = {false, '\0', '\0'};
    base_put(&sync->base, BASE_NOTICE, UPGRADE_KEY, row, sizeof(row));
}

bool notice_is_upgraded(const struct two_way *sync) {
    return base_has(&sync->base, BASE_NOTICE, UPGRADE_KEY);
}

/* ---- ignore rules ------------------------------------------------------------------------------------------------ */

/* A path has one notice, the latest, and one warning. */
static void put_rule_notice(struct two_way *sync, const char *path, const char *text, uint64_t time_ms) {
    uint8_t row[sizeof(time_ms) + PATH_MAX + SYNC_TEXT_SIZE];
    const uint64_t key = rows_key((struct row_path){path, time_ms == 0});
    const size_t size = sizeof(time_ms) + strlen(path) + strlen(text) + 2;
    size_t old_size = 0;
    const uint8_t *old = base_value(&sync->base, BASE_RULE_NOTICE, key, &old_size);
    const bool is_known = old && old_size == size && memcmp(old + size - strlen(text) - 1, text, strlen(text)) == 0;
    if (size <= sizeof(row) && !is_known) {
        cli_warning("%s/%s: %s", sync->params.directory->root, path, text);
        put_u64(row, time_ms);
        (void)snprintf((char *)row + sizeof(time_ms), size - sizeof(time_ms), "%s%c%s", path, '\0', text);
        base_put(&sync->base, BASE_RULE_NOTICE, key, row, size);
    }
}

void notice_rules(struct two_way *sync, const char *path, const char *text) {
    put_rule_notice(sync, path, text, sys_wall_ms());
}

void notice_covered(void *sync, const char *path, uint64_t count) {
    char text[SYNC_TEXT_SIZE];
    (void)snprintf(text, sizeof(text),
                   "new rules ignore %" PRIu64 " shared file%s, such as this one; edits no longer travel", count,
                   count == 1 ? "" : "s");
    notice_rules(sync, path, text);
}

void notice_kept(struct two_way *sync, const char *path) {
    put_rule_notice(sync, path, "it was deleted or renamed, but its ignored files stay where they are", 0);
}

struct rule_notices {
    struct two_way *sync;
    struct sync_problems *problems;
    uint64_t hash;
};

/* A warning is remembered while its directory has a row. A notice ends with the rule that it is about. */
static void list_rule_notice(void *ctx, uint64_t key, const uint8_t *value, size_t size) {
    struct rule_notices *n = ctx;
    const char *path = (const char *)value + sizeof(uint64_t);
    if (size <= sizeof(uint64_t) || value[size - 1] != '\0' || sizeof(uint64_t) + strlen(path) + 1 == size) {
        return;
    }
    const bool applies = path[0] == '\0' ? ignore_set_find(&n->sync->ignore.rules, NULL, IGNORE_FORMER) != NULL
                                         : filter_judge(&n->sync->ignore.rules.head, path, true) != FILTER_TAKEN;
    const bool is_warning = get_u64(value) == 0;
    if (is_warning ? !base_has(&n->sync->base, BASE_AGREED, rows_key((struct row_path){path, true})) : !applies) {
        base_drop(&n->sync->base, BASE_RULE_NOTICE, key);
    } else if (get_u64(value) + RULE_NOTICE_MS > sys_wall_ms() && !is_warning) {
        sync_problems_add(n->problems, path, path + strlen(path) + 1);
        n->hash ^= key ^ get_u64(value);
    }
}

uint64_t notice_list_rules(struct two_way *sync, struct sync_problems *out) {
    struct rule_notices n = {sync, out, 0};
    base_each(&sync->base, BASE_RULE_NOTICE, list_rule_notice, &n);
    EACH_IGNORE_FILE(file, &sync->ignore.rules) {
        if (file->mistake && file->holders != IGNORE_FORMER &&
            filter_descends(&sync->ignore.rules.head, file->directory)) {
            char text[SYNC_TEXT_SIZE];
            (void)snprintf(text, sizeof(text), "%s%s", file->mistake[1] == ' ' ? "" : "line ",
                           file->mistake + strspn(file->mistake, ": "));
            sync_problems_add(out, file->path, text);
            n.hash ^= get_u64(file->digest.bytes);
        }
    }
    (void)home_save(sync);
    return n.hash;
}

/* See oracle.h. No content that a machine's rules have covered is stored, unless a user of that machine uncovers it.
 * No machine stores rules with a mistake. */
#include <inttypes.h>
#include <string.h>

#include "cli/tree/plan/own_names.h"
#include "tests/sync/two_way/oracle.h"

static bool is_private[MODEL_DISKS][ORACLE_CONTENTS_MAX], was_stored[ORACLE_CONTENTS_MAX];
/* The uncovered path that a content has left during the present run, which may already be storing it under that name.
 */
static char left_path[MODEL_DISKS][ORACLE_CONTENTS_MAX][MODEL_PATH_SIZE];

void privacy_reset(void) {
    memset(is_private, 0, sizeof(is_private));
    memset(was_stored, 0, sizeof(was_stored));
}

static const char *name_of(const char *path) {
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

static bool is_shared_rules(const struct model_file *file) {
    return strcmp(name_of(file->path), IGNORE_SHARED_PATH) == 0;
}

static bool is_own_rules(const struct model_file *file) {
    return strcmp(file->path, IGNORE_OWN_PATH) == 0;
}

/* A file that the engine has extended has a text, and so no number. */
static enum model_rule rule_of(const struct model_file *file) {
    return file->content == 0 ? RULE_NONE : (enum model_rule)(file->size / RULE_SIZE % RULES);
}

static bool has_mistake(const struct model_file *file) {
    const bool is_top = name_of(file->path) == file->path || is_own_rules(file);
    return rule_of(file) == RULE_FOREIGN || rule_of(file) == RULE_MIXED || (rule_of(file) == RULE_ALL && is_top);
}

static bool starts_with_path(const char *path, const char *start) {
    return strncmp(path, start, strlen(start)) == 0 && (path[strlen(start)] == '\0' || path[strlen(start)] == '/');
}

static bool covers(const struct model_file *rules, const char *path) {
    const size_t size = is_own_rules(rules) ? 0 : (size_t)(name_of(rules->path) - rules->path);
    if (has_mistake(rules) || strncmp(path, rules->path, size) != 0) {
        return false;
    }
    const enum model_rule rule = rule_of(rules);
    return rule == RULE_ALL || (rule == RULE_B && strcmp(name_of(path), "b") == 0) ||
           (rule == RULE_D && starts_with_path(path + size, "d")) ||
           (rule == RULE_G && starts_with_path(path + size, "d/g"));
}

static bool is_covered(const struct model_listing *disk, const struct model_file *file) {
    for (const struct model_file *f = disk->files; f < disk->files + disk->count; f++) {
        if ((is_shared_rules(f) || is_own_rules(f)) && covers(f, file->path)) {
            return true;
        }
    }
    return false;
}

/* A restored directory can have one content under several names. A user who uncovers one of them shares it. */
static bool are_copies_covered(const struct model_listing *disk, const struct model_file *file) {
    for (const struct model_file *f = disk->files; f < disk->files + disk->count; f++) {
        if (f->content == file->content && is_of_user(f) && !is_covered(disk, f)) {
            return false;
        }
    }
    return true;
}

static bool is_watched(const struct model_file *file) {
    return is_of_user(file) && !is_shared_rules(file) && file->content > 0 && file->content < ORACLE_CONTENTS_MAX;
}

static const struct model_file *find_same(const struct model_listing *listing, const struct model_file *file) {
    for (const struct model_file *f = listing->files; f < listing->files + listing->count; f++) {
        if (f->content == file->content && f->size == file->size && strcmp(f->path, file->path) == 0) {
            return f;
        }
    }
    return NULL;
}

void privacy_run_begins(size_t machine) {
    static struct model_listing disk;
    for (size_t content = 0; content < ORACLE_CONTENTS_MAX; content++) {
        left_path[machine][content][0] = '\0';
    }
    world_list(machine, &disk);
    for (const struct model_file *f = disk.files; f < disk.files + disk.count; f++) {
        if (is_watched(f) && are_copies_covered(&disk, f)) {
            is_private[machine][f->content] = true;
        }
    }
}

/* A running sync may already be storing an older file that a new rule covers, so only a saved one counts at once. */
void privacy_side_changed(size_t side, const struct model_listing *before) {
    static struct model_listing after;
    bool has_lost_own_rules = false;
    world_list(side, &after);
    for (const struct model_file *f = before->files; f < before->files + before->count; f++) {
        has_lost_own_rules |= is_own_rules(f) && !find_same(&after, f);
        if (side != FOLDER && is_watched(f) && !is_private[side][f->content] && !find_same(&after, f)) {
            memcpy(left_path[side][f->content], f->path, MODEL_PATH_SIZE);
        }
    }
    for (const struct model_file *f = after.files; f < after.files + after.count; f++) {
        const struct model_file *old = find_same(before, f);
        if (side == FOLDER && f->content < ORACLE_CONTENTS_MAX) {
            was_stored[f->content] = true;
        } else if (side != FOLDER && !old && is_of_user(f) && f->content < ORACLE_CONTENTS_MAX) {
            is_private[side][f->content] = is_watched(f) && are_copies_covered(&after, f);
        } else if (is_watched(f) && (has_lost_own_rules || is_covered(before, old))) {
            is_private[side][f->content] &= is_covered(&after, f);
        }
    }
}

void privacy_check_stored(const struct model_file *file) {
    if (!is_of_user(file) || file->content >= ORACLE_CONTENTS_MAX || was_stored[file->content]) {
        return;
    }
    const size_t machine = world_machine();
    if (is_private[machine][file->content] && strcmp(left_path[machine][file->content], file->path) != 0) {
        model_fail("%s is stored as %" PRIu64 ", although it was ignored here", file->path, file->content);
    }
    if (is_shared_rules(file) && has_mistake(file)) {
        model_fail("%s is stored with its mistake", file->path);
    }
    was_stored[file->content] = true;
}

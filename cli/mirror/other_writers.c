/* See other_writers_internal.h. Two clocks take part, so the result decides only a warning (I10). */
#include "cli/mirror/other_writers_internal.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>

#include "cli/term/format.h"
#include "node/base/codec.h"
#include "node/system/system.h"

#define CLOCK_TOLERANCE_MS 1000
#define KNOWN_MAX 65536

void other_writers_open(struct other_writers *writers, const struct tree *source, const struct tree *target) {
    uint8_t bytes[sizeof(uint64_t)];
    *writers = (struct other_writers){.is_enabled = source->swarm && target->swarm};
    state_find_file(source, target, ".last-pass", writers->file);
    if (sys_read_file(AT_FDCWD, writers->file, 0, bytes, sizeof(bytes)) == (ssize_t)sizeof(bytes)) {
        writers->since_ms = get_u64(bytes);
    }
}

void other_writers_close(struct other_writers *writers) {
    file_set_clear(&writers->known);
}

/* Returns the file of the target that this action replaces or deletes, or NULL. */
static const struct tree_entry *victim_of(const struct plan_action *action) {
    if (action->entry->is_directory) {
        return NULL;
    }
    if (action->kind == ACTION_TRANSFER) {
        return action->entry->counterpart;
    }
    return action->kind == ACTION_DELETE ? action->entry : NULL;
}

static bool is_of_other_writer(struct other_writers *writers, const struct tree_entry *file) {
    if (file->stored_ms <= writers->since_ms + CLOCK_TOLERANCE_MS) {
        return false;
    }
    return !file_set_has(&writers->known, file_set_key(file->path));
}

void other_writers_warn(struct other_writers *writers, const struct transfer *t) {
    char time[FORMAT_TIME_MAX];
    struct file_set found = {0}; /* An addition to the other set would make its next search sort it. */
    const char *example = NULL;
    if (!writers->is_enabled || writers->since_ms == 0) {
        return;
    }
    for (size_t i = 0; i < t->plan.count; i++) {
        const struct tree_entry *victim = victim_of(&t->plan.actions[i]);
        if (victim && is_of_other_writer(writers, victim)) {
            file_set_add(&found, file_set_key(victim->path));
            example = victim->name;
        }
    }
    if (example) {
        format_time(writers->since_ms, time);
        cli_warning("the mirror replaces or deletes files that another client has stored in %s since %s (%zu, such as "
                    "%s); after a failover, stop the mirror, and bring them back with 'shoal undo'",
                    t->to, time, found.count, example);
    }
    for (size_t i = 0; i < found.count; i++) {
        file_set_add(&writers->known, found.keys[i]);
    }
    file_set_clear(&found);
}

/* A lost note costs at most a needless warning, so it is not synced. */
static void save_time(const struct other_writers *writers, uint64_t time_ms) {
    char temporary[PATH_MAX + sizeof(".tmp")];
    uint8_t bytes[sizeof(time_ms)];
    const struct sys_file content = {.bytes = bytes, .size = sizeof(bytes), .mode = 0600, .no_sync = true};
    put_u64(bytes, time_ms);
    (void)snprintf(temporary, sizeof(temporary), "%s.tmp", writers->file);
    if (writers->file[0] != '\0' && sys_make_parents(writers->file, 0700)) {
        (void)sys_replace_file(AT_FDCWD, temporary, writers->file, &content);
    }
}

void other_writers_remember(struct other_writers *writers, const struct transfer *t) {
    const uint64_t now_ms = sys_wall_ms();
    if (!writers->is_enabled) {
        return;
    }
    save_time(writers, now_ms);
    for (size_t i = 0; t->is_partial && i < t->source.count; i++) {
        if (t->source.all[i]->plan.changes) {
            file_set_add(&writers->known, file_set_key(t->source.all[i]->path));
        }
    }
    if (!t->is_partial || writers->known.count > KNOWN_MAX) {
        writers->since_ms = now_ms;
        file_set_clear(&writers->known);
    }
}

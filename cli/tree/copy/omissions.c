/* Names the files whose copies lack a part of their metadata. As with a special file, that is no failure: no retry
 * could succeed, and a failure would stop the deletions of every run. */
#include "cli/tree/copy/omissions.h"

#include <limits.h>
#include <stdio.h>

#include "cli/tree/copy/folder.h"
#include "crypto/count_of.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"

#define NAMED_MAX 10 /* files in one run */

void omissions_warn_of_xattrs(const char *name) {
    cli_warning("%s: some extended attributes are left out: a copy holds 2000 bytes of them, and no ACL from a "
                "mount; 'cp -a' through a mount keeps all",
                name);
}

void omissions_warn_of_name(const struct volume *volume, const char *folder, const char *name, const char *substitute) {
    const bool is_allowed = volume_allows_name(volume, sys_base_name(name));
    cli_warning("%s%s: %s; its path is %s", folder, name,
                is_allowed ? "the name collides with another one on this disk" : "this disk does not allow the name",
                substitute);
}

void omissions_warn_of_volume(const char *path, uint32_t losses) {
    static const struct {
        enum volume_limit limit;
        const char *text;
    } parts[] = {{VOLUME_NO_MODES, "modes"},
                 {VOLUME_NO_OWNERS, "owners"},
                 {VOLUME_NO_TIMES, "times"},
                 {VOLUME_NO_HARD_LINKS, "hard links"},
                 {VOLUME_NO_XATTRS, "extended attributes"}};
    char list[128];
    size_t used = 0;
    if (!SYS_HAS_MODES) {
        losses &= ~(uint32_t)VOLUME_NO_MODES; /* Every run would warn of them. */
    }
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        if (losses & parts[i].limit) {
            used += (size_t)snprintf(list + used, sizeof(list) - used, "%s%s", used > 0 ? ", " : "", parts[i].text);
        }
    }
    if (used > 0) {
        cli_warning("%s: restored without the metadata that the disk cannot hold: %s", path, list);
    }
}

static const char *name_of(const struct transfer *t, const struct tree_entry *entry, char out[PATH_MAX]) {
    if (entry->name) {
        return entry->name;
    }
    (void)snprintf(out, PATH_MAX, "%s/%s", t->from, entry->path);
    return out;
}

static void warn_of_xattrs(const struct transfer *t) {
    char name[PATH_MAX];
    size_t count = 0;
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        const bool is_due = t->is_partial ? entry->plan.changes && !entry->is_directory : entry->plan.taken;
        if (!is_due || !(entry->metadata.flags & METADATA_MORE_XATTRS)) {
            continue;
        }
        count++;
        if (count <= NAMED_MAX) {
            omissions_warn_of_xattrs(name_of(t, entry, name));
        }
    }
    if (count > NAMED_MAX) {
        cli_warning("some extended attributes of %zu more files are left out", count - NAMED_MAX);
    }
}

static const struct tree_entry *find_copied_link(const struct transfer *t) {
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        if (entry->plan.changes && (entry->listed.is_hard_link || (entry->metadata.flags & METADATA_LINKED))) {
            return entry;
        }
    }
    return NULL;
}

/* Each put makes an inode. */
static void warn_of_links(const struct transfer *t) {
    const struct tree_entry *link = find_copied_link(t);
    char name[PATH_MAX];
    bool is_fs = false;
    if (!link || folder_find_layout(t->target_side.tree, &is_fs) != CLI_DONE || !is_fs) {
        return;
    }
    cli_warning("a mount shows the copies of hard links, such as %s, as separate files; 'cp -a' through a mount "
                "keeps them linked",
                name_of(t, link, name));
}

void omissions_warn(struct transfer *t) {
    const struct tree_options *options = t->options;
    const bool renames = options->plan.direction == PLAN_MOVE && folder_is_one_bucket(t);
    if (renames || t->gave_up != CLI_DONE) {
        return;
    }
    progress_clear(&t->progress);
    const bool is_put = options->plan.direction == PLAN_STORE && !options->plan.skip_unchanged; /* It has failed. */
    if (options->policy.xattrs && !is_put) {
        warn_of_xattrs(t);
    }
    if (t->target_side.tree->swarm) {
        warn_of_links(t);
    }
}

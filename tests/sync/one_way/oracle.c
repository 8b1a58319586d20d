/* See oracle.h. */
#include "tests/sync/one_way/oracle.h"

#include <string.h>
#include <strings.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"

#define CONTENTS_MAX 4096
#define LOSS_MIN 4
#define COPIED (1u << 16) /* beside the permissions of a content: the engine has copied it */
#define NEVER_STORED (1u << 17)
#define HIDDEN (1u << 18) /* only the base can reveal that */

struct path_facts {
    char path[MODEL_PATH_SIZE];
    bool is_known;                 /* the last run has found it equal, and has stored that */
    bool was_ever_known;           /* likewise some run, since the base was last harmed */
    bool was_present;              /* in the source, during the whole run */
    bool was_planned;              /* The source had it at the last plan, so no hold covers it yet. */
    bool was_missing;              /* at some plan since the last success, so an old hold may cover it */
    bool is_touched;               /* a user has written it in the target during this run */
    bool is_rewritten;             /* likewise in the source */
    bool is_overwritten;           /* a user has written it in the target since the engine has */
    bool is_fresh;                 /* a user has written it in the target since the plan */
    bool has_hidden_edit;          /* in the source */
    bool has_hidden_target_edit;   /* in the target */
    bool is_held, is_held_for_now; /* for good; in this run */
    uint64_t last_copy;            /* the content that only the target has since a rollback */
};

struct oracle_counts oracle_counts;
static const struct sync_setup *setup;
static struct oracle {
    struct path_facts paths[2 * MODEL_FILES_MAX];
    size_t path_count;
    uint32_t granted[CONTENTS_MAX]; /* all permissions that users have given each content */
    struct model_listing source;    /* at the start of the run */
    const char *away;
    bool has_plan, has_acted, has_edits, was_disturbed, had_file, needs_bookmark, has_bookmark, saw_no_root;
    bool lacks_bookmark; /* in this run */
    bool has_bad_rules;
    /* Since the trees were last equal, only the source's users have acted, and the base was kept. */
    bool is_calm;
    bool may_hold_all; /* A corrupt base does, until a run has seen files in the target, which may be unmounted. */
    size_t most_files, fewest_files; /* of the source, in that time */
    uint64_t losses;
    uint64_t target_changes; /* by users, since the last whole plan; a partial one cannot count them */
} o;

/* ---- facts ------------------------------------------------------------------------------------------------------- */

static struct path_facts *facts_of(const char *path) {
    for (size_t i = 0; i < o.path_count; i++) {
        if (strcmp(o.paths[i].path, path) == 0) {
            return &o.paths[i];
        }
    }
    CHECK(o.path_count < COUNT_OF(o.paths));
    o.paths[o.path_count] = (struct path_facts){0};
    memcpy(o.paths[o.path_count].path, path, strlen(path));
    return &o.paths[o.path_count++];
}

const struct model_file *listing_find(const struct model_listing *listing, const char *path) {
    for (size_t i = 0; i < listing->count; i++) {
        if (strcmp(listing->files[i].path, path) == 0) {
            return &listing->files[i];
        }
    }
    return NULL;
}

static bool is_temporary(const char *path) {
    return strstr(path, ".shoal-") != NULL;
}

static bool is_excluded(const char *path) {
    return setup->excludes && (strstr(path, ".o") != NULL || strcmp(path, RULES_PATH) == 0);
}

static bool is_clutter(const char *path) {
    return strstr(path, ".DS_Store") != NULL;
}

/* A disk that ignores case may have a file under a substitute, or under its old spelling. */
static bool has_unclear_name(const char *path) {
    const char *name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    return setup->disk.is_exfat && strncasecmp(name, "a", 1) == 0;
}

static const struct model_file *find_content(const struct model_listing *listing, uint64_t content,
                                             const char *except) {
    for (const struct model_file *f = listing->files; f < listing->files + listing->count; f++) {
        if (f->content == content && !is_excluded(f->path) && strcmp(f->path, except) != 0) {
            return f;
        }
    }
    return NULL;
}

void oracle_reset(const struct sync_setup *new_setup) {
    setup = new_setup;
    memset(&o, 0, sizeof(o));
}

/* ---- events ------------------------------------------------------------------------------------------------------ */

static size_t count_files(const struct model_listing *listing) {
    size_t count = 0;
    for (size_t i = 0; i < listing->count; i++) {
        count += !is_clutter(listing->files[i].path) && !is_excluded(listing->files[i].path);
    }
    return count;
}

static void note_source(void) {
    struct model_listing source;
    setup->source->list(&source);
    for (struct path_facts *p = o.paths; p < o.paths + o.path_count; p++) {
        const bool is_present = listing_find(&source, p->path);
        p->was_present &= is_present;
        p->is_held &= !is_present;
        p->is_held_for_now &= !is_present;
    }
    for (size_t i = 0; i < source.count; i++) {
        const bool are_foreign_rules = setup->lists_rules && strcmp(source.files[i].path, RULES_PATH) == 0;
        o.had_file |= are_foreign_rules || (!is_clutter(source.files[i].path) && !is_excluded(source.files[i].path));
    }
}

void oracle_user_changed(const struct model_side *side, const char *path) {
    struct path_facts *p = facts_of(path);
    p->is_known = p->has_hidden_edit = p->has_hidden_target_edit = false;
    p->last_copy = 0;
    o.was_disturbed = o.has_edits = true;
    p->is_rewritten |= side == setup->source;
    if (side == setup->target) {
        o.is_calm = false;
        o.target_changes++;
        p->is_touched = p->is_overwritten = true;
        p->is_fresh = o.has_plan;
        p->is_held = p->is_held_for_now = false;
    }
    note_source();
}

void oracle_user_grants(uint64_t content, uint32_t mode) {
    CHECK(content < CONTENTS_MAX);
    o.granted[content] |= mode;
}

bool oracle_expect_hidden_edit(const struct model_side *side, const char *path) {
    struct path_facts *p = facts_of(path);
    if (!p->is_known || has_unclear_name(path)) {
        return false;
    }
    oracle_user_changed(side, path);
    p->has_hidden_edit = side == setup->source;
    p->has_hidden_target_edit = side == setup->target;
    oracle_counts.hidden_edits++;
    return true;
}

void oracle_user_edits_target(uint64_t content, bool is_hidden) {
    o.granted[content] |= is_hidden ? HIDDEN : NEVER_STORED;
}

void oracle_rules_spoiled(bool are_spoiled) {
    o.has_bad_rules = are_spoiled;
    oracle_counts.refusals += are_spoiled;
}

/* The source may have seemed absent, which a run remembers even if it ends before its plan. */
void oracle_call_failed(void) {
    o.was_disturbed = true;
    o.is_calm = false;
}

/* A corrupt base still keeps its holds, because the engine can tell that it had one. */
void oracle_base_harmed(bool is_gone) {
    for (struct path_facts *p = o.paths; p < o.paths + o.path_count; p++) {
        p->is_known = p->was_ever_known = p->has_hidden_edit = p->has_hidden_target_edit = false;
        p->is_held &= !is_gone;
        p->last_copy = o.needs_bookmark ? 0 : p->last_copy;
    }
    for (size_t content = 0; content < CONTENTS_MAX; content++) {
        o.granted[content] &= ~HIDDEN;
    }
    o.has_bookmark = o.is_calm = false;
    o.may_hold_all |= !is_gone;
    o.saw_no_root &= !is_gone;
}

/* A run may then hold the deletions of an interrupted deployment. */
void oracle_base_thinned(void) {
    o.is_calm = false;
}

void oracle_disk_away(const char *prefix) {
    o.away = prefix;
    o.is_calm = false;
    note_source();
}

void oracle_rolled_back(uint64_t last_content, bool is_recorded) {
    struct model_listing source, target;
    setup->source->list(&source);
    setup->target->list(&target);
    o.needs_bookmark = !is_recorded;
    o.is_calm = false;
    for (struct path_facts *p = o.paths; p < o.paths + o.path_count; p++) {
        p->is_known = p->has_hidden_edit = p->has_hidden_target_edit = false;
        p->last_copy = 0;
    }
    for (const struct model_file *f = target.files; f < target.files + target.count; f++) {
        facts_of(f->path)->is_held &= !find_content(&source, f->content, ""); /* It may return under another path. */
        const bool is_fetched = f->content > last_content && (o.granted[f->content] & COPIED);
        if (is_fetched && (is_recorded || o.has_bookmark) && !is_temporary(f->path) && !has_unclear_name(f->path)) {
            facts_of(f->path)->last_copy = f->content;
            oracle_counts.last_copies++;
        }
    }
    o.was_disturbed = true;
    note_source();
}

void oracle_loss_accepted(void) {
    for (struct path_facts *p = o.paths; p < o.paths + o.path_count; p++) {
        p->last_copy = 0;
    }
}

/* ---- a run ------------------------------------------------------------------------------------------------------- */

void oracle_begin_run(void) {
    setup->source->list(&o.source);
    for (size_t i = 0; i < o.source.count; i++) {
        (void)facts_of(o.source.files[i].path);
    }
    for (struct path_facts *p = o.paths; p < o.paths + o.path_count; p++) {
        p->was_present = true;
        p->is_touched = p->is_rewritten = p->is_fresh = p->is_held_for_now = false;
        p->is_held &= !setup->allows_empty;
    }
    o.has_plan = o.has_acted = o.has_edits = o.was_disturbed = o.had_file = o.lacks_bookmark = false;
    o.losses = 0;
    o.most_files = MAX(o.most_files, count_files(&o.source));
    o.fewest_files = MIN(o.fewest_files, count_files(&o.source));
    oracle_counts.runs++;
    note_source();
}

static bool is_lost(const struct model_file *copy) {
    return !listing_find(&o.source, copy->path) && !find_content(&o.source, copy->content, "") &&
           !is_excluded(copy->path) && !is_temporary(copy->path) && !has_unclear_name(copy->path);
}

/* The source had the files of `known` at the last plan. The target's other files may stem from any earlier source. */
static bool has_shrunk(size_t known, size_t lost) {
    const size_t offered = count_files(&o.source);
    if (offered == 0) {
        return false; /* Such a run deletes nothing, and the next one decides. */
    }
    if (folder_has_loss()) {
        return false; /* The loss keeps its last copies, until a user accepts it. */
    }
    return lost > 0 && ((o.saw_no_root && offered < known) || (2 * offered <= known && known - offered >= LOSS_MIN));
}

/* A plan that finds most files lost must hold them, and so must the first after the source's root was missing. By
 * default, that needs a smaller source. */
void oracle_planned(bool is_partial) {
    struct model_listing target;
    size_t lost = 0, files = 0, known = 0;
    setup->target->list(&target);
    o.has_plan = true;
    for (size_t i = 0; i < target.count; i++) {
        const char *path = target.files[i].path;
        const bool may_be_covered = strcmp(path, "d") == 0 || strcmp(path, "d/g") == 0; /* as a held directory */
        struct path_facts *p = facts_of(path);
        lost += is_lost(&target.files[i]) && p->was_planned && !p->was_missing && !may_be_covered && !is_clutter(path);
        files += !is_clutter(path);
        known += p->was_planned && !p->was_missing && !may_be_covered && !is_clutter(path) && !is_excluded(path) &&
                 !has_unclear_name(path);
        p->was_missing |= !p->was_present;
    }
    o.target_changes = is_partial ? o.target_changes : 0;
    const bool is_strictly_due = o.saw_no_root || (lost >= LOSS_MIN && 2 * lost > files + o.target_changes);
    const bool is_due = setup->holds ? is_strictly_due : setup->holds_by_default && has_shrunk(known, lost);
    for (size_t i = 0; is_due && !o.was_disturbed && i < target.count; i++) {
        if (is_lost(&target.files[i])) {
            facts_of(target.files[i].path)->is_held_for_now = true;
            oracle_counts.holds++;
            oracle_counts.default_holds += !setup->holds;
        }
    }
    for (struct path_facts *p = o.paths; p < o.paths + o.path_count; p++) {
        p->was_planned = p->was_present;
    }
    o.saw_no_root = false;
}

/* New names do not matter, even if runs were killed between their copies and their deletions. */
void oracle_plan_holds(uint64_t files) {
    o.is_calm &= !o.was_disturbed && !disk_refuses_state;
    o.is_calm &= !setup->disk.has_mount; /* One without files counts as a lost disk. */
    o.is_calm &= !setup->disk.is_exfat;  /* It has fewer names than the folder. */
    if (!setup->holds_by_default || !o.is_calm || 2 * o.fewest_files <= o.most_files) {
        return;
    }
    if (files > 0) {
        model_fail("deletions are held back, although the source has not shrunk by half");
    }
    size_t gone = 0;
    for (const struct path_facts *p = o.paths; p < o.paths + o.path_count; p++) {
        gone += !p->is_known && p->was_ever_known && !p->was_present;
    }
    oracle_counts.deployments += gone >= LOSS_MIN && 2 * gone > o.most_files;
}

bool oracle_has_acted(void) {
    return o.has_acted;
}

void oracle_end_run(bool is_whole) {
    const bool has_saved = !disk_refuses_state && (is_whole || o.has_acted);
    for (struct path_facts *p = o.paths; p < o.paths + o.path_count; p++) {
        p->is_held |= p->is_held_for_now && has_saved;
    }
    o.saw_no_root |= (setup->holds || setup->holds_by_default) && is_whole && has_saved && o.away && o.away[0] == '\0';
    o.has_plan = false;
}

static void check_side(const struct model_side *side, const char *path) {
    if (side != setup->target) {
        model_fail("the engine changes %s in its source", path);
    }
    if (o.has_bad_rules && setup->rules == &disk_side && !is_temporary(path)) {
        model_fail("the engine changes %s, although it cannot use the rules", path);
    }
    if (is_excluded(path)) {
        model_fail("the engine changes the excluded %s", path);
    }
    o.has_acted |= !is_temporary(path);
}

/* A run still copies new files then. No bookmark can reveal a rollback of those until a later run has stored one. */
void oracle_bookmark_failed(void) {
    o.lacks_bookmark = true;
}

void oracle_write(const struct model_side *side, const struct model_file *file) {
    check_side(side, file->path);
    if (file->content == 0) {
        return;
    }
    facts_of(is_temporary(file->path) ? "" : file->path)->is_overwritten = false;
    o.granted[file->content] |= COPIED;
    o.has_bookmark = !disk_refuses_state && !o.lacks_bookmark;
    if (!setup->disk.is_exfat && (file->mode & 077 & ~o.granted[file->content])) {
        model_fail("%s gets the mode %o, which no user has granted", file->path, file->mode);
    }
}

/* A file that is rewritten with more bytes between its opening and its first read looks like one that has grown. */
static bool is_beginning_of_grown_file(const struct model_file *copy) {
    struct model_listing source;
    setup->source->list(&source);
    const struct model_file *file = listing_find(&source, copy->path);
    return setup->source == &disk_side && facts_of(copy->path)->is_rewritten && file && file->size > copy->size;
}

static void check_replacement(const struct model_file *old, const struct model_file *replacement) {
    const struct path_facts *p = facts_of(old->path);
    const bool is_incomplete = replacement->content == 0 && !is_beginning_of_grown_file(replacement);
    if ((!replacement->is_durable && !p->is_touched) || is_incomplete) {
        model_fail("%s is replaced by a file that is incomplete or not flushed", old->path);
    }
    if (setup->disk.is_exfat && setup->source == &disk_side && (replacement->mode & ~old->mode & 077) && !p->is_fresh &&
        !o.was_disturbed) {
        model_fail("a disk without modes opens %s", old->path);
    }
    /* Root restores the stored group and ACL instead. */
    if (setup->target == &disk_side && setup->disk.user != 0 && !p->is_touched) {
        access_check(old, replacement);
    }
    if (!setup->updates || replacement->content == old->content) {
        return;
    }
    if (p->is_fresh || p->has_hidden_target_edit || (old->mtime_ns > replacement->mtime_ns && !o.has_edits)) {
        model_fail("--update replaces the newer %s", old->path);
    }
}

/* Whether the source has this content under another path. Without a base, a file with the same size and time at that
 * path hides the move, and the deletion counts as a loss. */
static bool has_moved(const struct model_file *old) {
    struct model_listing target;
    setup->target->list(&target);
    const struct model_file *moved = old->content != 0 ? find_content(&o.source, old->content, "") : NULL;
    const struct model_file *there = moved ? listing_find(&target, moved->path) : NULL;
    const bool is_hidden = there && there->content != moved->content && there->size == moved->size &&
                           there->mtime_ns == moved->mtime_ns && !facts_of(moved->path)->was_ever_known;
    return moved && !is_hidden;
}

static void check_move(const struct model_file *old) {
    struct model_listing target;
    setup->target->list(&target);
    const struct model_file *successor = find_content(&target, old->content, old->path);
    const bool may_be_kept_out = setup->updates || folder_has_loss() || disk_is_full || folder_is_full;
    const bool is_overwritten = facts_of(find_content(&o.source, old->content, "")->path)->is_overwritten;
    if (!may_be_kept_out && !is_overwritten && !o.has_edits && (!successor || !successor->is_durable)) {
        model_fail("%s is deleted before its new path is durable", old->path);
    }
    oracle_counts.moves++;
}

static void check_deletion(const struct model_file *old) {
    const struct path_facts *p = facts_of(old->path);
    oracle_counts.deletions++;
    if (o.has_bad_rules) {
        model_fail("%s is deleted, although a line of the stored rules cannot be used", old->path);
    }
    if (!setup->deletes || is_excluded(old->path) || p->was_present || p->is_fresh) {
        model_fail("%s is deleted, although it is %s", old->path, p->is_fresh ? "new" : "in the source or protected");
    }
    if (p->is_held || p->is_held_for_now) {
        model_fail("%s is deleted during a hold", old->path);
    }
    if (!setup->allows_empty && !o.had_file && !is_clutter(old->path)) {
        model_fail("an empty source deletes %s", old->path);
    }
    if (!setup->allows_empty && o.away && strncmp(old->path, o.away, strlen(o.away)) == 0) {
        model_fail("%s is deleted while its disk is missing", old->path);
    }
    if (has_moved(old)) {
        check_move(old);
    } else if (++o.losses > setup->max_delete && !o.has_edits) {
        model_fail("%s is deleted beyond --max-delete", old->path);
    }
}

static void check_trash(const struct model_file *old) {
    if (setup->target != &disk_side || !(o.granted[old->content] & (NEVER_STORED | HIDDEN))) {
        return;
    }
    if (!disk_has_in_trash(old->content)) {
        model_fail("%s was never stored, and is not in the trash", old->path);
    }
    oracle_counts.trashed++;
}

void oracle_exchange(const struct model_file *old, const struct model_file *replacement) {
    model_fail("a one-way sync exchanges %s", old->path);
}

void oracle_destroy(const struct model_side *side, const struct model_file *old, const struct model_file *replacement) {
    check_side(side, old->path);
    if (is_temporary(old->path)) {
        return;
    }
    model_log("the engine %s %s", replacement ? "replaces" : "deletes", old->path);
    struct path_facts *p = facts_of(old->path);
    if (p->last_copy == old->content && old->content != 0 && (!replacement || replacement->content != old->content)) {
        model_fail("the last copy of %s is destroyed after a rollback", old->path);
    }
    check_trash(old);
    if (replacement) {
        check_replacement(old, replacement);
    } else {
        check_deletion(old);
    }
    p->is_known = p->was_ever_known = p->is_held = false;
}

/* ---- the result -------------------------------------------------------------------------------------------------- */

static void check_copy(const struct model_file *file, const struct model_file *copy) {
    struct path_facts *p = facts_of(file->path);
    if (!copy || !copy->is_durable) {
        model_fail("%s has no durable copy", file->path);
    }
    if (setup->updates && (copy->mtime_ns > file->mtime_ns || p->has_hidden_target_edit)) {
        return;
    }
    const bool looks_equal = copy->size == file->size && copy->mtime_ns == file->mtime_ns;
    if (copy->content != file->content && looks_equal && !p->has_hidden_edit && !p->has_hidden_target_edit) {
        return; /* No base has known the two as equal. */
    }
    if (copy->content != file->content || !looks_equal) {
        model_fail("the copy of %s differs", file->path);
    }
    if (!setup->disk.is_exfat && (copy->mode != file->mode || (setup->disk.user == 0 && copy->owner != file->owner))) {
        model_fail("the copy of %s has another mode or owner", file->path);
    }
    p->is_known = p->was_ever_known = !disk_refuses_state;
    p->has_hidden_edit = p->has_hidden_target_edit = false;
}

void oracle_check_converged(void) {
    struct model_listing source, target;
    setup->source->list(&source);
    setup->target->list(&target);
    for (const struct model_file *f = source.files; f < source.files + source.count; f++) {
        if (!is_excluded(f->path) && !has_unclear_name(f->path)) {
            check_copy(f, listing_find(&target, f->path));
        }
    }
    for (const struct model_file *f = target.files; setup->deletes && f < target.files + target.count; f++) {
        if (!listing_find(&source, f->path) && !is_excluded(f->path) && !has_unclear_name(f->path)) {
            model_fail("%s stays in the target", f->path);
        }
    }
    for (struct path_facts *p = o.paths; p < o.paths + o.path_count; p++) {
        p->was_missing &= disk_refuses_state || !p->was_present;
    }
    o.is_calm = setup->holds_by_default && !o.may_hold_all;
    o.may_hold_all &= count_files(&target) == 0;
    o.most_files = o.fewest_files = count_files(&source);
    oracle_counts.convergences++;
}

/* See oracle.h. */
#include "tests/sync/two_way/oracle.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "crypto/check.h"

struct oracle_counts oracle_counts;
static const struct shared_setup *setup;
static bool must_survive[ORACLE_CONTENTS_MAX], was_moved[ORACLE_CONTENTS_MAX];
static uint64_t last_content;
static size_t sole_writer;
static struct model_listing unseen[MODEL_DISKS];
static bool changes_only_mode; /* the put that is being reported */

bool is_of_user(const struct model_file *file) {
    return !strstr(file->path, ".shoal-");
}

void oracle_reset(const struct shared_setup *new_setup) {
    setup = new_setup;
    sole_writer = setup->sole_writer;
    last_content = 0;
    privacy_reset();
    for (size_t machine = 0; machine < MODEL_DISKS; machine++) {
        unseen[machine].count = 0;
    }
}

uint64_t oracle_new_content(void) {
    CHECK(last_content + 1 < ORACLE_CONTENTS_MAX);
    oracle_counts.saves++;
    must_survive[++last_content] = true;
    was_moved[last_content] = false;
    return last_content;
}

static size_t count_copies(const struct model_listing *listing, uint64_t content) {
    size_t count = 0;
    for (const struct model_file *f = listing->files; f < listing->files + listing->count; f++) {
        count += f->content == content && is_of_user(f);
    }
    return count;
}

/* ---- no edit is lost --------------------------------------------------------------------------------------------- */

void oracle_user_changed(size_t side, const struct model_listing *before) {
    static struct model_listing after;
    privacy_side_changed(side, before);
    world_list(side, &after);
    for (const struct model_file *f = before->files; f < before->files + before->count; f++) {
        if (is_of_user(f) && count_copies(&after, f->content) < count_copies(before, f->content)) {
            must_survive[f->content] = false;
        }
    }
}

void oracle_need_not_survive(uint64_t content) {
    must_survive[content] = false;
}

void oracle_user_moved(uint64_t content) {
    was_moved[content] = true;
}

static void find_present(bool counts_slots, bool doubts_moves, bool out[ORACLE_CONTENTS_MAX]) {
    static struct model_listing listing;
    memset(out, 0, ORACLE_CONTENTS_MAX);
    for (size_t side = 0; side <= FOLDER; side++) {
        world_list(side, &listing);
        for (const struct model_file *f = listing.files; f < listing.files + listing.count; f++) {
            /* A running sync may give up the old path of a file that the folder had when it was listed. */
            const bool may_go = doubts_moves && side != FOLDER && world_is_running(side) &&
                                f->content < ORACLE_CONTENTS_MAX && was_moved[f->content];
            const bool is_slot = strstr(f->path, "/swap/") && !strstr(f->path, "/swap/.");
            const bool counts = (is_of_user(f) && !may_go) || (counts_slots && is_slot);
            out[counts && f->content < ORACLE_CONTENTS_MAX ? f->content : 0] = true;
        }
    }
}

/* A move to an ignored path deletes the old one everywhere, so the copies that other disks still have do not count. */
static bool has_lost_ignored_file(size_t side, uint64_t content) {
    static struct model_listing after, stored;
    if (!world_has_rules() || !was_moved[content]) {
        return false;
    }
    world_list(side, &after);
    world_list(FOLDER, &stored);
    return side != FOLDER && count_copies(&after, content) == 0 && count_copies(&stored, content) == 0;
}

void oracle_side_harmed(size_t side, const struct model_listing *before) {
    bool is_present[ORACLE_CONTENTS_MAX];
    privacy_side_changed(side, before);
    find_present(false, side == FOLDER, is_present);
    for (const struct model_file *f = before->files; f < before->files + before->count; f++) {
        if (f->content < ORACLE_CONTENTS_MAX && (is_of_user(f) || !f->is_durable)) {
            must_survive[f->content] &= is_present[f->content] && !has_lost_ignored_file(side, f->content);
        }
    }
}

void oracle_check_nothing_lost(void) {
    bool is_present[ORACLE_CONTENTS_MAX];
    find_present(true, false, is_present);
    for (uint64_t content = 1; content <= last_content; content++) {
        if (must_survive[content] && !is_present[content]) {
            model_fail("the save %" PRIu64 " is lost", content);
        }
    }
}

/* ---- absence is no deletion -------------------------------------------------------------------------------------- */

static struct model_file *find_unseen(size_t machine, const char *path) {
    for (struct model_file *f = unseen[machine].files; f < unseen[machine].files + unseen[machine].count; f++) {
        if (strcmp(f->path, path) == 0) {
            return f;
        }
    }
    return NULL;
}

void oracle_file_unseen(size_t machine, const char *path) {
    if (!find_unseen(machine, path)) {
        CHECK(unseen[machine].count < MODEL_FILES_MAX);
        memcpy(unseen[machine].files[unseen[machine].count++].path, path, strlen(path) + 1);
    }
}

void oracle_file_seen(size_t machine, const char *path) {
    struct model_file *f = find_unseen(machine, path);
    if (f) {
        *f = unseen[machine].files[--unseen[machine].count];
    }
}

/* A stored file that gives way to a directory arrives under its conflict name. */
static void note_written(const struct model_file *file) {
    static struct model_listing stored;
    char original[MODEL_PATH_SIZE];
    const char *tag = strstr(file->path, ".conflict-");
    oracle_file_seen(world_machine(), file->path);
    if (!tag) {
        return;
    }
    (void)snprintf(original, sizeof(original), "%.*s", (int)(tag - file->path), file->path);
    world_list(FOLDER, &stored);
    for (const struct model_file *f = stored.files; f < stored.files + stored.count; f++) {
        if (f->content == file->content && strcmp(f->path, original) == 0) {
            oracle_file_seen(world_machine(), original);
        }
    }
}

void oracle_machine_blinded(size_t machine) {
    sole_writer = machine == sole_writer ? NO_WRITER : sole_writer;
}

/* ---- the engine's steps ------------------------------------------------------------------------------------------ */

static bool is_sole_writer(const struct model_side *side) {
    if (side == &folder_side) {
        return sole_writer == FOLDER;
    }
    return sole_writer == world_machine() && !world_lacks_disk();
}

void oracle_bookmark_failed(void) {
}

/* After a kill, two changes of a mode may merge, so a reader may store the same content again. It is then a second
 * writer. */
void oracle_write(const struct model_side *side, const struct model_file *file) {
    const bool is_trashed = strstr(file->path, "/trash/") != NULL,
               is_conflict = strstr(file->path, ".conflict-") != NULL;
    const bool is_from_reader = side == &folder_side && sole_writer != world_machine();
    if (is_from_reader && changes_only_mode && world_was_killed()) {
        sole_writer = NO_WRITER;
    }
    changes_only_mode = false;
    if (!is_of_user(file) && !is_trashed) {
        return;
    }
    model_log("%zu writes %s as %" PRIu64 " in the %s, mode %o", world_machine(), file->path, file->content,
              side == &disk_side ? "disk" : "folder", file->mode);
    if (!world_lacks_disk()) {
        note_written(file);
    }
    if (side == &folder_side) {
        privacy_check_stored(file);
    }
    oracle_counts.writes++;
    oracle_counts.conflicts += side == &folder_side && is_conflict;
    if (sole_writer != NO_WRITER && (is_conflict || is_from_reader || (is_trashed && is_sole_writer(side)))) {
        model_fail("a sole writer gets a conflict or a change: %s", file->path);
    }
    const bool has_modes = side == &folder_side || !setup->disks[world_machine()].is_exfat;
    if (setup->is_private && has_modes && (file->mode & 007)) {
        model_fail("%s gets the mode %o, which no user has granted", file->path, file->mode);
    }
}

void oracle_exchange(const struct model_file *old, const struct model_file *replacement) {
    if (!world_has_raced()) {
        access_check(old, replacement);
    }
}

void oracle_destroy(const struct model_side *side, const struct model_file *old, const struct model_file *replacement) {
    if (!is_of_user(old)) {
        return;
    }
    const bool keeps_content = replacement && replacement->content == old->content;
    changes_only_mode = keeps_content && replacement->mode != old->mode;
    if (!replacement) {
        model_log("%zu removes %s", world_machine(), old->path);
        oracle_counts.writes++;
    }
    if (!replacement && !world_lacks_disk() && find_unseen(world_machine(), old->path)) {
        model_fail("%s is removed, although the sync did not see its deletion", old->path);
    }
    if (side == &disk_side || (is_sole_writer(side) && !keeps_content)) {
        model_fail("%s is destroyed without the trash, or against its sole writer", old->path);
    }
}

/* ---- convergence ------------------------------------------------------------------------------------------------- */

/* A disk that ignores case holds only one of two such names. */
static bool may_collide(const char *path) {
    return strncasecmp(path, "a", 1) == 0;
}

static void check_has_all(const struct model_listing *from, const struct model_listing *to, size_t machine) {
    const bool is_exfat = setup->disks[machine].is_exfat;
    for (const struct model_file *f = from->files; f < from->files + from->count; f++) {
        const struct model_file *copy = to->files;
        while (copy < to->files + to->count && strcmp(copy->path, f->path) != 0) {
            copy++;
        }
        const bool is_missing = copy == to->files + to->count;
        if (!is_of_user(f) || (is_missing && is_exfat && may_collide(f->path))) {
            continue;
        }
        /* The folder has the narrower mode that is safe without the ACL. */
        const bool has_mode = !is_exfat && !is_missing && !f->has_acl && !copy->has_acl;
        if (is_missing || copy->content != f->content || (has_mode && copy->mode != f->mode)) {
            model_fail("machine %zu and the folder differ in %s", machine, f->path);
        }
    }
}

void oracle_check_converged(void) {
    static struct model_listing folder, disk;
    world_list(FOLDER, &folder);
    for (size_t machine = 0; machine < MODEL_DISKS; machine++) {
        world_list(machine, &disk);
        check_has_all(&folder, &disk, machine);
        check_has_all(&disk, &folder, machine);
        for (const struct model_file *f = disk.files; f < disk.files + disk.count; f++) {
            if (strstr(f->path, "/swap/")) {
                model_fail("%s stays", f->path);
            }
        }
    }
    oracle_check_nothing_lost();
}

/* Shared flushes and resumed downloads: their limits for the small files of the models, a check of each download, and
 * their stories. */
#include <stdio.h>
#include <string.h>

#include "cli/sync/twoway/flush_internal.h"
#include "cli/sync/twoway/parts_internal.h"
#include "node/base/codec.h"
#include "node/base/time_units.h"
#include "tests/sync/two_way/stories.h"

#define MACHINE 0
#define SMALL_SIZE 8
#define FILES_FOR_ONE 64 /* Two files of a model then share a flush. */
#define BREAK_DRAWS 4
#define MANY_FILES 6
#define POWER_SEEDS 4
#define RESERVE_BYTES 21000 /* of the smallest disk */
#define QUIET ((struct run_plot){0})

/* ---- the engine's surroundings ----------------------------------------------------------------------------------- */

static bool has_real_limits(void) {
    return model_seed % 6 == 0;
}

extern __typeof__(flush_is_small) real_flush_is_small __asm__("__real_flush_is_small");
REPLACE(bool, flush_is_small, uint64_t size) {
    return has_real_limits() ? real_flush_is_small(size) : size <= SMALL_SIZE;
}

extern __typeof__(flush_begin) real_flush_begin __asm__("__real_flush_begin");
REPLACE(struct shared_flush, flush_begin, const struct two_way *sync, size_t count) {
    return real_flush_begin(sync, has_real_limits() ? count : count * FILES_FOR_ONE);
}

/* Random events would rarely hit a download between two of its writes, nor would another pass lack space just then. */
extern __typeof__(part_open) real_part_open __asm__("__real_part_open");
REPLACE(int, part_open, const struct two_way *sync, const struct merge_item *item, struct temp_file *temp) {
    const int error = real_part_open(sync, item, temp);
    for (int i = 0; error == 0 && i < BREAK_DRAWS; i++) {
        folder_breaks_next_get |= model_loses_reply();
    }
    if (background_has_claimed(sync, item->key) && one_in(4)) {
        (void)parts_remove_all(sync);
    }
    return error;
}

extern __typeof__(local_install) real_local_install __asm__("__real_local_install");
REPLACE(void, local_install, const struct two_way_pass *pass, struct merge_item *item, const char *slot) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    if (!disk_has_bytes(pass->sync->swap, slot, folder_bytes_of(get_u64(stored->version.bytes)), stored->size)) {
        model_fail("the download of %s differs from its version", stored->path);
    }
    real_local_install(pass, item, slot);
}

/* ---- helpers ----------------------------------------------------------------------------------------------------- */

enum interruption { BY_KILL, BY_POWER_CUT, BY_OUTAGE, INTERRUPTIONS };

static struct {
    unsigned calls, fault_at;
    uint64_t kept_bytes, bytes_read;
    enum interruption interruption;
    struct model_listing files;
} story;

static void begin(const char *name, uint64_t seed, size_t sole_writer, bool is_exfat) {
    world_begin_story(seed, sole_writer, is_exfat);
    model_log("story: %s", name);
    story.calls = 0;
    story.interruption = BY_KILL;
    folder_files = FILES_PLAIN;
}

static void expect(bool holds, const char *otherwise) {
    if (!holds) {
        model_fail("%s", otherwise);
    }
}

/* It is not durable yet. Returns its content. */
static uint64_t save(size_t side, const char *path, uint64_t size) {
    struct model_file file = {.content = oracle_new_content(),
                              .size = size,
                              .mtime_ns = model_now_ns - NS_PER_SECOND,
                              .mode = 0640,
                              .owner = MODEL_NO_OWNER};
    (void)snprintf(file.path, sizeof(file.path), "%s", path);
    world_list(side, &story.files);
    (side == FOLDER ? &folder_side : &disk_side)->save(&file, true);
    oracle_user_changed(side, &story.files);
    return file.content;
}

static void remove_stored(const char *path) {
    world_list(FOLDER, &story.files);
    folder_side.remove(path);
    oracle_user_changed(FOLDER, &story.files);
}

/* Returns a file with this text in its path, which is valid until the next call; or NULL. */
static const struct model_file *find(size_t side, const char *text) {
    world_list(side, &story.files);
    for (const struct model_file *f = story.files.files; f < story.files.files + story.files.count; f++) {
        if (strstr(f->path, text)) {
            return f;
        }
    }
    return NULL;
}

static uint64_t size_of_part(void) {
    const struct model_file *part = find(MACHINE, MODEL_PART);
    return part ? part->size : 0;
}

static int run(struct run_plot plot) {
    model_now_ns += NS_PER_SECOND;
    return world_run_story(plot);
}

/* Returns the bytes that it has downloaded. */
static uint64_t run_and_count(void) {
    const uint64_t before = folder_bytes_read;
    (void)run(QUIET);
    return folder_bytes_read - before;
}

static bool interrupt_at_fault(void) {
    const bool is_due = ++story.calls == story.fault_at;
    folder_is_unreachable |= is_due && story.interruption == BY_OUTAGE;
    return !is_due || story.interruption == BY_OUTAGE;
}

static bool has_met_fault(void) {
    return story.calls >= story.fault_at;
}

/* ---- shared flushes ---------------------------------------------------------------------------------------------- */

static void save_many(size_t side) {
    for (int i = 0; i < MANY_FILES; i++) {
        char path[MODEL_PATH_SIZE];
        (void)snprintf(path, sizeof(path), "d%d/note%d", i % 2, i);
        (void)save(side, path, SMALL_SIZE);
    }
}

static size_t count_whole_notes(size_t side) {
    size_t count = 0;
    world_list(side, &story.files);
    for (const struct model_file *f = story.files.files; f < story.files.files + story.files.count; f++) {
        count += strstr(f->path, "note") && f->content != 0;
    }
    return count;
}

static void power_fails_in_a_first_run(size_t writer, enum shared_sync sharing, uint64_t seed) {
    begin("the power fails during or after a first run", seed, writer, false);
    disk_shared_sync = sharing;
    save_many(writer);
    (void)run((struct run_plot){.before_call = interrupt_at_fault});
    world_cut_power();
    const bool has_ended = !has_met_fault() && sharing != SHARED_SYNC_FAILS;
    if (has_ended || (writer == MACHINE && count_whole_notes(FOLDER) > 0)) {
        expect(count_whole_notes(MACHINE) == MANY_FILES, "a power cut takes a file that the base may have");
    }
    disk_shared_sync = SHARED_SYNC_WORKS;
    world_settle();
}

static void power_fails_at_each_call(size_t writer, enum shared_sync sharing) {
    story.fault_at = 0;
    do {
        story.fault_at++;
        power_fails_in_a_first_run(writer, sharing, 1 + story.fault_at % POWER_SEEDS);
    } while (has_met_fault());
}

static void shared_flush_of_downloads_fails(void) {
    begin("the shared flush of downloads fails", 1, FOLDER, false);
    (void)save(FOLDER, "a", SMALL_SIZE);
    (void)save(FOLDER, "note", SMALL_SIZE);
    disk_shared_sync = SHARED_SYNC_FAILS;
    expect(run(QUIET) != 0 && !find(MACHINE, "note"), "a file gets its name although its flush has failed");
}

static void files_share_a_flush(size_t writer) {
    begin("further files need no further flushes", 1, writer, false);
    save_many(writer);
    (void)run(QUIET);
    save_many(writer);
    const uint64_t before = disk_flushes;
    (void)run(QUIET);
    expect(disk_flushes - before <= MANY_FILES + 1, "each file has a flush of its own");
}

static void edit_has_its_own_flush(size_t writer) {
    begin("a single edit does not wait for the writes of other programs", 1, writer, false);
    disk_shared_sync = SHARED_SYNC_FAILS;
    (void)save(writer, "note", SMALL_SIZE);
    expect(run(QUIET) == 0, "a single file takes a shared flush");
}

/* ---- resumed downloads ------------------------------------------------------------------------------------------- */

static void download_is_interrupted(enum interruption interruption, enum file_kind kind, bool is_exfat) {
    begin("a download is interrupted", 1 + story.fault_at % POWER_SEEDS, FOLDER, is_exfat);
    story.interruption = interruption;
    folder_files = kind;
    (void)save(FOLDER, "film", PHOTO_SIZE);
    (void)run((struct run_plot){.before_call = interrupt_at_fault});
    folder_is_unreachable = false;
    if (interruption == BY_POWER_CUT) {
        world_cut_power();
    }
    const uint64_t kept_bytes = size_of_part();
    const uint64_t bytes_read = run_and_count();
    if (interruption != BY_POWER_CUT && kind != FILES_UNVERIFIABLE && kept_bytes > 0) {
        expect(bytes_read < PHOTO_SIZE - kept_bytes + MODEL_CHUNK_SIZE, "the kept bytes are downloaded again");
    }
    expect(find(MACHINE, "film") && !find(MACHINE, MODEL_PART), "the next run does not complete the download");
}

static void download_is_interrupted_at_each_call(enum interruption interruption, enum file_kind kind) {
    for (int is_exfat = 0; is_exfat <= 1; is_exfat++) {
        story.fault_at = 0;
        do {
            story.fault_at++;
            download_is_interrupted(interruption, kind, is_exfat);
        } while (has_met_fault());
    }
}

static bool interrupt_midway(void) {
    const bool is_due = size_of_part() >= MODEL_SIZE_MAX / 2;
    folder_is_unreachable |= is_due && story.interruption == BY_OUTAGE;
    return !is_due || story.interruption == BY_OUTAGE;
}

/* The directory then has at least half of "d/film". Returns those bytes. */
static uint64_t begin_with_part(const char *name, enum interruption interruption) {
    begin(name, 1, NO_WRITER, false);
    story.interruption = interruption;
    (void)save(FOLDER, "d/kept", SMALL_SIZE);
    (void)run(QUIET);
    (void)save(FOLDER, "d/film", MODEL_SIZE_MAX);
    (void)run((struct run_plot){.before_call = interrupt_midway});
    folder_is_unreachable = false;
    expect(size_of_part() >= MODEL_SIZE_MAX / 2, "an interruption leaves no part");
    return size_of_part();
}

static void part_is_corrupt(enum file_kind kind) {
    (void)begin_with_part("a part is corrupt", BY_OUTAGE);
    struct model_file part = *find(MACHINE, MODEL_PART);
    part.content = 1;
    part.size = MODEL_SIZE_MAX / 2;
    disk_side.save(&part, true);
    folder_files = kind;
    expect(run(QUIET) == 0 && find(MACHINE, "film"), "a corrupt part keeps its file from arriving");
}

static void expect_no_part(void) {
    expect(!find(MACHINE, MODEL_PART), "a needless part stays");
}

static void part_becomes_needless(void) {
    (void)begin_with_part("the file of a part is replaced", BY_KILL);
    (void)save(FOLDER, "d/film", MODEL_SIZE_MAX);
    (void)run((struct run_plot){.before_steps = expect_no_part});

    (void)begin_with_part("the file of a part is deleted", BY_KILL);
    remove_stored("d/film");
    (void)run((struct run_plot){.before_steps = expect_no_part});

    (void)begin_with_part("the file of a part is excluded", BY_KILL);
    (void)run((struct run_plot){.before_steps = expect_no_part, .excludes = true});
}

static void name_of_part_is_taken(void) {
    begin("a disk takes the name of an interrupted download for that of a later file", 1, NO_WRITER, true);
    (void)save(FOLDER, "a", MODEL_SIZE_MAX);
    (void)run((struct run_plot){.before_call = interrupt_midway});
    (void)save(FOLDER, "A", SMALL_SIZE);
    (void)run(QUIET);
    expect_no_part();
}

static void part_has_other_access(uint32_t group, bool has_acl) {
    (void)begin_with_part("a part has inherited a group or an ACL that its directory no longer passes on", BY_KILL);
    disk_set_access(find(MACHINE, MODEL_PART)->path, group, has_acl);
    (void)run(QUIET);
    const struct model_file *film = find(MACHINE, "film");
    expect(film && film->group == MODEL_USER && !film->has_acl, "a part brings its old access along");
}

static bool expect_private_part(void) {
    const struct model_file *part = find(MACHINE, MODEL_PART);
    expect(!part || part->size <= story.kept_bytes || part->size == MODEL_SIZE_MAX || part->mode == 0600,
           "a part grows while others may read it");
    return true;
}

static void part_has_other_mode(void) {
    story.kept_bytes = begin_with_part("a part has a wider mode", BY_KILL);
    disk_side.change_mode(find(MACHINE, MODEL_PART)->path, 0644);
    (void)run((struct run_plot){.before_call = expect_private_part});
}

static bool kill_after_first_bytes(void) {
    return folder_bytes_read == story.bytes_read;
}

static void directory_cannot_be_locked(void) {
    begin("the directory cannot be locked", 1, FOLDER, false);
    disk_refuses_locks = true;
    (void)save(FOLDER, "film", PHOTO_SIZE);
    story.bytes_read = folder_bytes_read;
    (void)run((struct run_plot){.before_call = kill_after_first_bytes});
    expect(!find(MACHINE, MODEL_PART), "two processes could write one part");
}

/* ---- parts and space --------------------------------------------------------------------------------------------- */

static void part_is_not_needed_twice(void) {
    const uint64_t kept_bytes = begin_with_part("the disk has space only for the rest of a download", BY_KILL);
    disk_restrict(LIMIT_SIZE, MODEL_SIZE_MAX - kept_bytes + RESERVE_BYTES + MODEL_CHUNK_SIZE);
    expect(run_and_count() < MODEL_SIZE_MAX && find(MACHINE, "film"), "the kept bytes need space again");
}

/* Its download waits for an unreadable file of that name. */
static void begin_with_idle_part(const char *name) {
    (void)begin_with_part(name, BY_KILL);
    (void)save(MACHINE, "d/film", SMALL_SIZE);
    disk_hide("d/film", HIDING_DENIED);
    (void)run(QUIET);
    expect(size_of_part() > 0, "a part goes although it may be needed");
}

static void part_gives_way_to_the_reserve(void) {
    begin_with_idle_part("a disk with a part has less than its reserve");
    disk_restrict(LIMIT_SIZE, RESERVE_BYTES / 2);
    (void)run((struct run_plot){.before_steps = expect_no_part});
}

static void part_gives_way_to_a_download(void) {
    (void)begin_with_part("the rest of a download does not fit, and another one needs the space of its part", BY_KILL);
    (void)save(FOLDER, "a-photo", MODEL_SIZE_MAX / 2);
    disk_restrict(LIMIT_SIZE, RESERVE_BYTES);
    (void)run(QUIET);
    expect(find(MACHINE, "a-photo") != NULL, "a part keeps another file from arriving");
}

static void part_gives_way_to_the_base(void) {
    (void)begin_with_part("a disk with a part has no space for a new base", BY_KILL);
    disk_side.remove(TWO_WAY_HOME "/spare");
    (void)disk_corrupt(MODEL_HOME);
    (void)save(MACHINE, "note", SMALL_SIZE);
    disk_restrict(LIMIT_SIZE, 0);
    (void)run(QUIET);
    expect(find(FOLDER, "note") != NULL, "a part keeps an edit from the folder");
}

static void part_gives_way_under_a_lazy_quota(void) {
    begin_with_idle_part("a download needs the space of a part, under a quota that cannot be measured");
    (void)save(FOLDER, "a-photo", MODEL_SIZE_MAX / 4);
    disk_side.remove(TWO_WAY_HOME "/reserve");
    disk_restrict(LIMIT_LAZY_QUOTA, MODEL_CHUNK_SIZE);
    (void)run(QUIET);
    expect(find(MACHINE, "a-photo") != NULL, "a part keeps another file from arriving");
}

void downloads_run_stories(void) {
    for (size_t writer = MACHINE; writer <= FOLDER; writer += FOLDER) {
        power_fails_at_each_call(writer, SHARED_SYNC_WORKS);
        power_fails_at_each_call(writer, SHARED_SYNC_IGNORED);
        power_fails_at_each_call(writer, SHARED_SYNC_FAILS);
        files_share_a_flush(writer);
        edit_has_its_own_flush(writer);
    }
    shared_flush_of_downloads_fails();
    for (enum file_kind kind = FILES_PLAIN; kind < FILE_KINDS; kind++) {
        for (enum interruption interruption = BY_KILL; interruption < INTERRUPTIONS; interruption++) {
            download_is_interrupted_at_each_call(interruption, kind);
        }
        part_is_corrupt(kind);
    }
    part_becomes_needless();
    name_of_part_is_taken();
    part_has_other_access(MODEL_SHARED_GROUP, false);
    part_has_other_access(MODEL_USER, true);
    part_has_other_mode();
    directory_cannot_be_locked();
    part_is_not_needed_twice();
    part_gives_way_to_the_reserve();
    part_gives_way_to_a_download();
    part_gives_way_to_the_base();
    part_gives_way_under_a_lazy_quota();
}

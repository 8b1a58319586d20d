/* The home of a sync is DIR/.shoal-sync. It has the base, and its lock admits one pass at a time. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cli/term/state_home.h"
#include "cli/sync/base_file.h"
#include "cli/tree/disk/volume_probe.h"
#include "cli/sync/twoway/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/codec.h"
#include "node/system/file_tree.h"
#include "node/system/kernel.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define LOCK_WAIT_MS 10000
#define LOCK_RETRY_MS 50

/* The keys of BASE_FOLDER. The numbers are stored. A reader ignores an unknown key, but refuses an unknown kind. */
enum folder_key {
    FOLDER_NAME,                 /* with its final zero */
    FOLDER_REFUSED_EMPTY,        /* empty */
    FOLDER_IGNORED_CONFIRMATION, /* the stamp of that record, in 8 bytes */
};

static const char *root_of(const struct two_way *sync) {
    return sync->params.directory->root;
}

static bool is_dry(const struct two_way *sync) {
    return sync->params.options->dry_run;
}

static int fail(const struct two_way *sync, const char *name) {
    cli_error("%s%s%s: %s", root_of(sync), name[0] != '\0' ? "/" : "", name, strerror(errno));
    return CLI_FAILED;
}

/* ---- the base ---------------------------------------------------------------------------------------------------- */

void home_adopt_base(struct two_way *sync) {
    const char *folder = sync->params.folder->root;
    uint8_t identity[sizeof(uint64_t)];
    sync->is_copy = false;
    put_u64(identity, sync->identity);
    base_put(&sync->base, BASE_FOLDER, FOLDER_NAME, folder, strlen(folder) + 1);
    base_put(&sync->base, BASE_IDENTITY, 0, identity, sizeof(identity));
}

/* Without rows, each path that only one side has is new, and each difference is a conflict. */
void home_doubt(struct two_way *sync, const char *cause) {
    cli_warning("%s, so %s and %s are merged anew; nothing is deleted, and deleted files may return", cause,
                root_of(sync), sync->params.folder->root);
    base_release(&sync->base);
    sync->base.is_corrupt = true;
    sync->generation++;
    home_adopt_base(sync);
}

bool home_has_refused_empty(const struct two_way *sync) {
    return base_has(&sync->base, BASE_FOLDER, FOLDER_REFUSED_EMPTY);
}

int home_note_allow_empty(struct two_way *sync) {
    if (!sync->params.options->plan.allow_empty) {
        base_put(&sync->base, BASE_FOLDER, FOLDER_REFUSED_EMPTY, "", 0);
    } else {
        base_drop(&sync->base, BASE_FOLDER, FOLDER_REFUSED_EMPTY);
    }
    return home_save(sync);
}

bool home_ignores_confirmation(const struct two_way *sync, uint64_t stamp) {
    uint8_t ignored[sizeof(uint64_t)];
    return base_get(&sync->base, BASE_FOLDER, FOLDER_IGNORED_CONFIRMATION, ignored, sizeof(ignored)) &&
           get_u64(ignored) == stamp;
}

int home_ignore_confirmation(struct two_way *sync, uint64_t stamp) {
    uint8_t ignored[sizeof(uint64_t)];
    put_u64(ignored, stamp);
    base_put(&sync->base, BASE_FOLDER, FOLDER_IGNORED_CONFIRMATION, ignored, sizeof(ignored));
    return home_save(sync);
}

/* It shows whether another process has written the base since the last pass. Returns 0 with errno set. */
static uint64_t stamp_of_base(const struct two_way *sync) {
    struct stat st;
    if (fstatat(sync->home, HOME_BASE, &st, 0) != 0) {
        return 0;
    }
    return read_stamp(&sync->volume, &st);
}

int home_save(struct two_way *sync) {
    if (is_dry(sync) || sync->base.changes.size == 0) {
        return CLI_DONE;
    }
    while (!base_file_write(sync->home, HOME_BASE, &sync->base)) {
        const int error = errno;
        sync->base.is_corrupt = true; /* The file may have a part of the changes, so the next attempt replaces it. */
        if (!space_free_for_base(sync, error)) {
            errno = error;
            return fail(sync, TWO_WAY_HOME "/" HOME_BASE);
        }
    }
    sync->has_base = true;
    sync->base_stamp = stamp_of_base(sync);
    return CLI_DONE;
}

/* A copy may lack files, which would then seem deleted. It has another birth time, inode or path. */
static int find_identity(const struct two_way *sync, bool has_inodes, uint64_t *out) {
    char path[PATH_MAX] = "";
    struct sys_birth birth;
    if (!sys_read_birth(sync->root, TWO_WAY_HOME, &birth)) {
        return fail(sync, TWO_WAY_HOME);
    }
    if (birth.time.tv_sec == 0 && !realpath(root_of(sync), path)) {
        return fail(sync, "");
    }
    const uint64_t born = has_inodes ? metadata_time_of(&birth.time) : (uint64_t)birth.time.tv_sec / 2;
    *out = stamp_of_local(&(const struct volume){0}, has_inodes ? birth.inode : 0, base_path_key(path), born, 0);
    return CLI_DONE;
}

static int check_head(struct two_way *sync) {
    const char *folder = base_text(&sync->base, BASE_FOLDER, FOLDER_NAME);
    uint8_t identity[sizeof(uint64_t)] = {0};
    if (folder && strcmp(folder, sync->params.folder->root) != 0) {
        cli_error("sync: %s is synced with %s; to merge it with %s instead, first remove %s/" TWO_WAY_HOME
                  "/" HOME_BASE,
                  root_of(sync), folder, sync->params.folder->root, root_of(sync));
        return CLI_USAGE;
    }
    (void)base_get(&sync->base, BASE_IDENTITY, 0, identity, sizeof(identity));
    if (!folder) {
        home_doubt(sync, "the base is corrupt");
    } else if (get_u64(identity) != sync->identity) {
        cli_warning("%s is a copy, or has been restored, so the files that it lacks are fetched, and not deleted",
                    root_of(sync));
        sync->is_copy = true;
        unseen_mark_copy(&sync->base);
    }
    return CLI_DONE;
}

static int load_base(struct two_way *sync) {
    base_release(&sync->base);
    sync->base_stamp = 0;
    sync->is_copy = false;
    sync->generation++;
    if (!base_file_read(sync->home, HOME_BASE, &sync->base) && errno != 0) {
        return fail(sync, TWO_WAY_HOME "/" HOME_BASE);
    }
    if (sync->base.is_later) {
        cli_error("sync: %s/" TWO_WAY_HOME " was written by a newer release of shoal; install that release",
                  root_of(sync));
        return CLI_USAGE;
    }
    return check_head(sync);
}

/* ---- the home ---------------------------------------------------------------------------------------------------- */

/* Some network file systems cannot lock a directory. Each write is conditional even then. */
static int lock_home(struct two_way *sync) {
    for (unsigned waited_ms = 0;; waited_ms += LOCK_RETRY_MS) {
        sync->has_lock = flock(sync->home, LOCK_EX | LOCK_NB) == 0;
        if (sync->has_lock || errno != EWOULDBLOCK) {
            return CLI_DONE;
        }
        if (waited_ms >= LOCK_WAIT_MS) {
            cli_error("sync: another two-way sync is copying files of %s; retry later, or see its state with --dry-run",
                      root_of(sync));
            return CLI_FAILED;
        }
        (void)poll(NULL, 0, LOCK_RETRY_MS);
    }
}

static int open_swap(struct two_way *sync) {
    if (sys_make_directory(sync->home, HOME_SWAP, S_IRWXU)) {
        sync->swap = safe_open(sync->home, HOME_SWAP, O_RDONLY | O_DIRECTORY);
    }
    return sync->swap >= 0 ? CLI_DONE : fail(sync, TWO_WAY_HOME "/" HOME_SWAP);
}

/* The probe writes files, so it runs in the home, and only for a disk that is new to this process. */
static int examine_home(struct two_way *sync) {
    uint64_t identity = 0;
    struct stat st;
    const struct volume guess = volume_guess(sync->root, NULL);
    if (fstat(sync->root, &st) != 0 || guess.device != (uint64_t)st.st_dev) {
        return fail(sync, ""); /* A wrong guess would change every stamp. */
    }
    TRY(find_identity(sync, guess.basis == VOLUME_NATIVE, &identity));
    if (identity == sync->identity && sync->volume.basis != VOLUME_GUESSED) {
        return CLI_DONE;
    }
    sync->base_stamp = identity == sync->identity ? sync->base_stamp : 0;
    sync->identity = identity;
    sync->volume = guess;
    if (is_dry(sync)) {
        return CLI_DONE;
    }
    if (sync->volume.basis == VOLUME_NATIVE) {
        sync->volume.time_unit_ns = volume_probe_time_unit(sync->home);
    } else {
        sync->volume = volume_probe(sync->home, &guess);
    }
    return CLI_DONE;
}

static int refuse_if_nested(const struct two_way *sync) {
    char path[PATH_MAX], base[PATH_MAX + sizeof(TWO_WAY_HOME "/" HOME_BASE "/")];
    if (!realpath(root_of(sync), path)) {
        return CLI_DONE;
    }
    for (char *slash = strrchr(path, '/'); slash; slash = strrchr(path, '/')) {
        *slash = '\0';
        (void)snprintf(base, sizeof(base), "%s/" TWO_WAY_HOME "/" HOME_BASE, path);
        if (access(base, F_OK) == 0) {
            cli_error("sync: %s is inside %s/, which has a two-way sync of its own", root_of(sync), path);
            return CLI_USAGE;
        }
    }
    return CLI_DONE;
}

static int begin_without_base(struct two_way *sync) {
    if (sync->has_base) {
        cli_error("sync: %s has lost its " TWO_WAY_HOME
                  ", so nothing is copied or deleted; mount its disk, or write its "
                  "private paths into " IGNORE_OWN_PATH " again, and restart this command to merge it with %s",
                  root_of(sync), sync->params.folder->root);
        return CLI_FAILED;
    }
    sys_close(sync->home);
    sync->home = -1;
    base_release(&sync->base);
    sync->volume = sync->root >= 0 ? volume_guess(sync->root, NULL) : (struct volume){0};
    return CLI_DONE;
}

static int open_home(struct two_way *sync) {
    sync->root = open(root_of(sync), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (sync->root < 0) {
        return errno == ENOENT && (is_dry(sync) || sync->has_base) ? begin_without_base(sync) : fail(sync, "");
    }
    TRY(refuse_if_nested(sync));
    sync->home = safe_open(sync->root, TWO_WAY_HOME, O_RDONLY | O_DIRECTORY);
    if (sync->home < 0 || stamp_of_base(sync) == 0) {
        return errno == ENOENT ? begin_without_base(sync) : fail(sync, TWO_WAY_HOME);
    }
    if (!is_dry(sync)) {
        TRY(lock_home(sync));
    }
    TRY(examine_home(sync));
    const uint64_t stamp = stamp_of_base(sync);
    if (stamp == 0 || stamp != sync->base_stamp) {
        TRY(load_base(sync));
    }
    sync->base_stamp = stamp;
    sync->has_base = true;
    if (is_dry(sync)) {
        return CLI_DONE;
    }
    TRY(open_swap(sync));
    return local_recover(sync);
}

/* A failed step may have left a slot. Its recovery needs the intent, which this pass would settle. */
int home_enter(struct two_way *sync) {
    return sync->users++ > 0 ? local_recover(sync) : open_home(sync);
}

void home_leave(struct two_way *sync) {
    CHECK(sync->users > 0);
    if (--sync->users > 0) {
        return;
    }
    sys_close(sync->swap);
    sys_close(sync->home);
    sys_close(sync->root);
    sync->swap = sync->home = sync->root = -1;
}

static int refuse_inner_home(const struct two_way *sync, const struct tree_entries *local) {
    for (size_t i = 1; i < local->count; i++) {
        const struct tree_entry *entry = local->all[i];
        char base[PATH_MAX + sizeof("/" HOME_BASE)];
        if (!entry->parent->parent || strcmp(sys_base_name(entry->path), TWO_WAY_HOME) != 0) {
            continue;
        }
        (void)snprintf(base, sizeof(base), "%s/" HOME_BASE, entry->path);
        if (faccessat(sync->root, base, F_OK, 0) == 0) {
            cli_error("sync: %s/%s has a two-way sync of its own; end that by removing its " TWO_WAY_HOME,
                      root_of(sync), entry->parent->path);
            return CLI_USAGE;
        }
    }
    return CLI_DONE;
}

/* This comes after the first listings, so a wrong folder or login leaves nothing behind. */
int home_create(struct two_way *sync, const struct tree_entries *local) {
    TRY(refuse_inner_home(sync, local));
    if (is_dry(sync)) {
        return CLI_DONE;
    }
    if (sys_make_directory(sync->root, TWO_WAY_HOME, SYS_HAS_MODES ? S_IRWXU : ACCESSPERMS)) {
        sync->home = safe_open(sync->root, TWO_WAY_HOME, O_RDONLY | O_DIRECTORY);
    }
    if (sync->home < 0 || fsync(sync->root) != 0) {
        return fail(sync, TWO_WAY_HOME);
    }
    TRY(lock_home(sync));
    if (stamp_of_base(sync) != 0 || errno != ENOENT) {
        cli_error("sync: another two-way sync of %s has just begun; retry", root_of(sync));
        return CLI_FAILED;
    }
    sync->identity = 0;
    TRY(examine_home(sync));
    TRY(open_swap(sync));
    home_adopt_base(sync);
    return local_recover(sync);
}

void home_find_watcher_file(const char *directory, const char *suffix, char out[PATH_MAX]) {
    char name[HEX_SIZE(sizeof(uint64_t))];
    (void)snprintf(name, sizeof(name), "%016" PRIx64, base_path_key(directory));
    state_home_find("watchers", name, suffix, out);
}

/* This lock lasts between passes, so it is not on the synced disk. Two watchers would be safe, but useless. */
int home_lock_watcher(struct two_way *sync) {
    char real[PATH_MAX], file[PATH_MAX];
    if (!realpath(root_of(sync), real)) {
        return fail(sync, "");
    }
    home_find_watcher_file(real, ".lock", file);
    if (file[0] != '\0' && sys_make_parents(file, S_IRWXU)) {
        sync->watcher_lock = openat(AT_FDCWD, file, O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
    }
    if (sync->watcher_lock >= 0 && flock(sync->watcher_lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        cli_error("sync: another 'sync --two-way --watch' is running for %s", root_of(sync));
        return CLI_USAGE;
    }
    return CLI_DONE;
}

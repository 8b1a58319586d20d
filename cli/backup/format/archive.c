/* The backup directory: its lock, its header and its snapshots; see archive.h. */
#include "cli/backup/format/archive.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup/format/place.h"
#include "cli/term/command.h"
#include "cli/term/parse.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/clutter.h"
#include "node/system/disk.h"
#include "node/system/kernel.h"
#include "node/system/system.h"

#define HEADER "shoal-backup"
#define SAVED_SNAPSHOTS "snapshots"
#define TEMPORARY "shoal-backup.tmp"
#define NAME_SIZE 64
#define SEALED_MAX ((size_t)256 * 1024 * 1024)
#define SAVED_SNAPSHOT_NUMBER_MAX UINT32_MAX

static bool is_disk_full(int error) {
    return error == ENOSPC || error == EDQUOT;
}

bool archive_defers_error(const struct archive *a) {
    if (!a->full_errno || !is_disk_full(errno)) {
        return false;
    }
    *a->full_errno = errno;
    return true;
}

int archive_fail(const struct archive *a, const char *action, const char *name) {
    if (archive_defers_error(a)) {
        return CLI_FAILED;
    }
    const bool full = is_disk_full(errno);
    const bool can_prune = errno == ENOSPC && a->is_prepared && a->count > 1;
    cli_error("cannot %s %s/%s: %s%s%s%s", action, a->path, name, strerror(errno),
              full ? "; the disk is full, so free some space and run the command again" : "",
              full && a->is_prepared ? ", or back up to a new directory on a larger disk" : "",
              can_prune ? "; a lower --keep deletes the older snapshots for good, even if that frees too little" : "");
    return CLI_FAILED;
}

/* ---- files ------------------------------------------------------------------------------------------------------ */

static char *read_whole(int fd, size_t size_max, size_t *ret_size) {
    struct stat st;
    if (fstat(fd, &st) != 0) {
        return NULL;
    }
    *ret_size = (size_t)st.st_size;
    if ((uint64_t)st.st_size > size_max) {
        errno = EFBIG;
        return NULL;
    }

    char *bytes = malloc(*ret_size + 1);
    if (!bytes) {
        return NULL;
    }
    const ssize_t count = sys_read_all(fd, bytes, *ret_size);
    if (count < 0 || (size_t)count < *ret_size) {
        const int cause = count < 0 ? errno : EIO;
        free(bytes);
        errno = cause;
        return NULL;
    }
    bytes[*ret_size] = '\0';
    return bytes;
}

char *archive_read(const struct archive *a, const char *name, size_t size_max, size_t *ret_size) {
    int fd = openat(a->fd, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return NULL;
    }
    char *bytes = read_whole(fd, size_max, ret_size);
    sys_close(fd);
    return bytes;
}

static int sync_directory(const struct archive *a, const char *name) {
    if (!sys_sync_directory(a->fd, name)) {
        return archive_fail(a, "sync", name);
    }
    return CLI_DONE;
}

/* Blocks are written without fsync, so a durable write first flushes them all with one syncfs. That call uses a->fd,
 * which was opened before any write, because it reports only the write errors since its descriptor was opened. */
int archive_write(struct archive *a, const char *name, const void *bytes, size_t size, bool durable) {
    char temporary[NAME_SIZE];
    (void)snprintf(temporary, sizeof(temporary), TEMPORARY "/%" PRIu64, (uint64_t)a->temporary_count++);
    const bool no_sync = !durable && sys_syncfs_reports_errors();
    const struct sys_file file = {.bytes = bytes, .size = size, .mode = 0600, .no_sync = no_sync};
    if (durable && !sys_sync_file_system(a->fd)) {
        return archive_fail(a, "write", name);
    }
    if (!sys_replace_file(a->fd, temporary, name, &file)) {
        return archive_fail(a, "write", name);
    }
    a->written_bytes += size;
    return CLI_DONE;
}

static const char *system_temporary(void) {
    const char *directory = getenv("TMPDIR");
    return directory && directory[0] ? directory : "/tmp";
}

int archive_open_temporary(const struct archive *a) {
    char path[PATH_MAX];
    const char *directory;
    if (a->is_prepared) {
        directory = a->path;
    } else {
        directory = system_temporary();
    }
    const char *folder = a->is_prepared ? TEMPORARY "/" : "";
    if ((size_t)snprintf(path, sizeof(path), "%s/%sshoal-XXXXXX", directory, folder) >= sizeof(path)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    const int fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0) {
        (void)unlink(path);
    }
    return fd;
}

int archive_fail_temporary(const struct archive *a) {
    if (a->is_prepared) {
        return archive_fail(a, "write a file in", TEMPORARY);
    }
    cli_error("cannot write a temporary file in %s: %s; set TMPDIR to another directory", system_temporary(),
              strerror(errno));
    return CLI_FAILED;
}

/* Reads a JSON file with a checksum. Returns NULL and sets errno on failure, to EBADMSG if the file is corrupt. */
static json_t *read_sealed(const struct archive *a, const char *name, struct digest *ret_id) {
    size_t size = 0;
    char *line = archive_read(a, name, SEALED_MAX, &size);
    if (!line) {
        return NULL;
    }
    const char *text = record_unseal(line, size);
    json_t *value = NULL;
    if (text) {
        value = json_loads(text, 0, NULL);
    }
    if (value) {
        digest_of(text, strlen(text), ret_id);
    }
    free(line);
    errno = EBADMSG;
    return value;
}

static int write_sealed(struct archive *a, const char *name, json_t *value) {
    char *text = record_text(value);
    char *line = record_seal(text);
    int rc = archive_write(a, name, line, strlen(line), true);
    free(line);
    free(text);
    return rc;
}

static int write_header(struct archive *a) {
    return write_sealed(
        a, HEADER,
        record_pack("{soso}", "format", record_number(a->format), "swarm", record_hex(&a->swarm, DIGEST_SIZE)));
}

bool archive_read_restored(const struct archive *a, uint64_t *ret_era) {
    struct digest id;
    *ret_era = 0;
    json_t *record = read_sealed(a, ARCHIVE_RESTORED, &id);
    if (!record) {
        return errno == ENOENT;
    }
    const bool is_valid = record_get_number(record, "era", ret_era);
    json_decref(record);
    return is_valid;
}

/* The file is readable for all, because root may restore the backup of another user. */
bool archive_write_restored(const struct archive *a, uint64_t era) {
    char *text = record_text(record_pack("{so}", "era", record_number(era)));
    char *line = record_seal(text);
    const struct sys_file file = {.bytes = line, .size = strlen(line), .mode = 0644};
    const bool is_written = sys_replace_file(a->fd, ARCHIVE_RESTORED ".tmp", ARCHIVE_RESTORED, &file);
    free(line);
    free(text);
    return is_written;
}

static int visit_entries(struct archive *a, const char *directory, DIR *entries, archive_visitor *visit, void *ctx) {
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(entries);
        if (!entry) {
            break;
        }
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 && !clutter_is_name(entry->d_name)) {
            TRY(visit(a, dirfd(entries), entry->d_name, ctx));
        }
    }
    if (errno != 0) {
        return archive_fail(a, "read", directory);
    }
    return CLI_DONE;
}

int archive_each(struct archive *a, const char *directory, archive_visitor *visit, void *ctx) {
    int fd = openat(a->fd, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *entries = NULL;
    if (fd >= 0) {
        entries = fdopendir(fd);
    }
    if (!entries) {
        int rc = CLI_DONE;
        if (errno != ENOENT) {
            rc = archive_fail(a, "read", directory);
        }
        sys_close(fd);
        return rc;
    }
    const int rc = visit_entries(a, directory, entries, visit, ctx);
    (void)closedir(entries);
    return rc;
}

/* ---- snapshots -------------------------------------------------------------------------------------------------- */

static void saved_snapshot_name(uint64_t number, char out[NAME_SIZE]) {
    (void)snprintf(out, NAME_SIZE, SAVED_SNAPSHOTS "/%08" PRIu64, number);
}

static void add_number(struct archive *a, uint64_t number) {
    uint64_t *numbers = reallocarray(a->numbers, a->count + 1, sizeof(*numbers));
    CHECK(numbers);
    size_t at = a->count++;
    for (; at > 0 && numbers[at - 1] > number; at--) {
        numbers[at] = numbers[at - 1];
    }
    numbers[at] = number;
    a->numbers = numbers;
}

static int note_saved_snapshot(struct archive *a, int directory_fd, const char *name, void *ctx) {
    char canonical[NAME_SIZE];
    uint64_t number = 0;
    (void)directory_fd;
    (void)ctx;
    if (parse_count(name, 1, SAVED_SNAPSHOT_NUMBER_MAX, &number) == 0) {
        saved_snapshot_name(number, canonical);
        if (strcmp(canonical + sizeof(SAVED_SNAPSHOTS), name) == 0) {
            add_number(a, number);
        }
    }
    return CLI_DONE;
}

static bool is_known_format(uint64_t format) {
    return format >= ARCHIVE_FORMAT_LOG && format <= ARCHIVE_FORMAT_NEWEST;
}

static bool decode_saved_snapshot(const json_t *record, struct saved_snapshot *out) {
    if (!record_get_number(record, "format", &out->format) || !is_known_format(out->format)) {
        return false;
    }
    if (!record_get_digest(json_object_get(record, "swarm"), &out->swarm)) {
        return false;
    }
    if (!record_get_number(record, "began_ms", &out->began_ms)) {
        return false;
    }
    if (!record_get_number(record, "era", &out->era) || out->era >= UINT16_MAX) {
        return false;
    }
    out->lacks_keys = json_is_true(json_object_get(record, "key_gaps"));
    out->has_gaps = json_is_true(json_object_get(record, "gaps"));
    if (json_object_get(record, "last_node") && !record_get_number(record, "last_node", &out->last_node)) {
        return false;
    }
    if (json_object_get(record, "loss_stamp") && !record_get_number(record, "loss_stamp", &out->loss_stamp)) {
        return false;
    }
    struct digest bookmark;
    if (record_get_digest(json_object_get(record, "bookmark"), &bookmark)) {
        memcpy(&out->bookmark, &bookmark, sizeof(out->bookmark));
    }
    if (!record_get_number(record, "keep", &out->retention.keep) || out->retention.keep == 0) {
        return false;
    }
    const bool is_chosen = json_is_true(json_object_get(record, "keep_chosen"));
    out->retention.keeps_days = out->retention.keep == ARCHIVE_KEEP_DEFAULT && !is_chosen;
    if (!json_is_array(json_object_get(record, "catalog"))) {
        return false;
    }
    return out->format == ARCHIVE_FORMAT_LOG || record_get_number(record, "lost_versions", &out->lost_versions);
}

bool saved_snapshot_try(const struct archive *a, uint64_t number, struct saved_snapshot *out) {
    char name[NAME_SIZE];
    saved_snapshot_name(number, name);
    *out = (struct saved_snapshot){.number = number};
    json_t *record = read_sealed(a, name, &out->id);
    if (!record) {
        return false;
    }

    const bool valid = decode_saved_snapshot(record, out);
    if (valid) {
        out->catalog = json_incref(json_object_get(record, "catalog"));
    }
    json_decref(record);
    errno = EBADMSG;
    return valid;
}

int saved_snapshot_read(const struct archive *a, uint64_t number, struct saved_snapshot *out) {
    char name[NAME_SIZE];
    saved_snapshot_name(number, name);
    if (!saved_snapshot_try(a, number, out)) {
        if (errno != EBADMSG) {
            return archive_fail(a, "read", name);
        }
        cli_error("%s/%s is corrupt: it does not match its checksum or the format", a->path, name);
        return CLI_FAILED;
    }
    if (!digest_equal(&out->swarm, &a->swarm)) {
        cli_error("%s/%s belongs to another swarm than its directory; move it away", a->path, name);
        json_decref(out->catalog);
        out->catalog = NULL;
        return CLI_FAILED;
    }
    return CLI_DONE;
}

int saved_snapshot_commit(struct archive *a, struct saved_snapshot *snapshot) {
    char name[NAME_SIZE];
    snapshot->number = a->count > 0 ? a->numbers[a->count - 1] + 1 : 1;
    saved_snapshot_name(snapshot->number, name);
    if (snapshot->has_gaps) {
        snapshot->format = MAX(snapshot->format, ARCHIVE_FORMAT_GAPS);
    }
    if (snapshot->format > a->format) {
        a->format = snapshot->format;
        TRY(write_header(a));
    }

    json_t *record = record_pack(
        "{sososososososososososO}", "format", record_number(snapshot->format), "swarm",
        record_hex(&a->swarm, DIGEST_SIZE), "began_ms", record_number(snapshot->began_ms), "era",
        record_number(snapshot->era), "last_node", record_number(snapshot->last_node), "keep",
        record_number(snapshot->retention.keep), "release", json_string(SHOAL_VERSION), "lost_versions",
        record_number(snapshot->lost_versions), "loss_stamp", record_number(snapshot->loss_stamp), "bookmark",
        record_hex(&snapshot->bookmark, sizeof(snapshot->bookmark)), "catalog", snapshot->catalog);
    if (!snapshot->retention.keeps_days) {
        CHECK(json_object_set_new(record, "keep_chosen", json_true()) == 0);
    }
    if (snapshot->has_gaps) {
        CHECK(json_object_set_new(record, "gaps", json_true()) == 0);
        CHECK(json_object_set_new(record, "key_gaps", json_boolean(snapshot->lacks_keys)) == 0);
    }
    TRY(write_sealed(a, name, record));
    add_number(a, snapshot->number);
    return CLI_DONE;
}

int saved_snapshots_trim(struct archive *a, const bool *kept) {
    char name[NAME_SIZE];
    for (size_t i = 0; i < a->count; i++) {
        saved_snapshot_name(a->numbers[i], name);
        if (!kept[i] && unlinkat(a->fd, name, 0) != 0) {
            return archive_fail(a, "remove", name);
        }
    }
    return sync_directory(a, SAVED_SNAPSHOTS);
}

/* ---- the directory ---------------------------------------------------------------------------------------------- */

static int refuse_foreign(struct archive *a, int directory_fd, const char *name, void *ctx) {
    (void)directory_fd;
    (void)ctx;
    if (strcmp(name, TEMPORARY) == 0) {
        return CLI_DONE;
    }
    cli_error("%s is neither empty nor a Shoal backup; choose a new directory", a->path);
    return CLI_FAILED;
}

/* Rebuilds a missing or corrupt header from the snapshots, which each repeat the swarm and the format. Without a
 * readable snapshot, the directory is accepted only for a first backup, and only if it is empty. */
static int recover_header(struct archive *a, enum archive_use use) {
    for (size_t i = a->count; i-- > 0;) {
        struct saved_snapshot snapshot;
        if (saved_snapshot_try(a, a->numbers[i], &snapshot)) {
            json_decref(snapshot.catalog);
            if (!a->header_corrupt) {
                a->swarm = snapshot.swarm;
            }
            a->format = MAX(a->format, snapshot.format);
            a->header_corrupt = true;
        }
    }
    if (a->header_corrupt) {
        cli_log("%s/" HEADER " is missing or corrupt; 'shoal backup' repairs it", a->path);
        return CLI_DONE;
    }
    if (use == ARCHIVE_WRITE) {
        a->is_new = true;
        return archive_each(a, ".", refuse_foreign, NULL);
    }
    cli_error("%s is not a Shoal backup: it has no valid file " HEADER, a->path);
    return CLI_FAILED;
}

static int read_header(struct archive *a, enum archive_use use) {
    struct digest id;
    uint64_t format = 0;
    json_t *header = read_sealed(a, HEADER, &id);
    bool has_format = record_get_number(header, "format", &format);
    bool has_swarm = record_get_digest(json_object_get(header, "swarm"), &a->swarm);
    json_decref(header);
    if (has_format && !is_known_format(format)) {
        cli_error("%s has backup format %" PRIu64 ", and this release reads up to format %d; use a newer release",
                  a->path, format, ARCHIVE_FORMAT_NEWEST);
        return CLI_FAILED;
    }
    a->format = has_format ? format : ARCHIVE_FORMAT_LOG;
    if (!has_format || !has_swarm) {
        return recover_header(a, use);
    }
    return CLI_DONE;
}

/* An unreadable snapshot may have any time. */
static uint64_t find_newest_ms(const struct archive *a) {
    struct saved_snapshot newest;
    if (a->count == 0) {
        return 0;
    }
    if (!saved_snapshot_try(a, a->numbers[a->count - 1], &newest)) {
        return UINT64_MAX;
    }
    json_decref(newest.catalog);
    return newest.began_ms;
}

bool archive_exists(const char *path) {
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool has_parts = faccessat(fd, SAVED_SNAPSHOTS, F_OK, 0) == 0 && faccessat(fd, ARCHIVE_BLOCKS, F_OK, 0) == 0;
    const bool exists = has_parts || faccessat(fd, HEADER, F_OK, 0) == 0;
    sys_close(fd);
    return exists;
}

int archive_open(struct archive *a, const char *path, enum archive_use use) {
    *a = (struct archive){.path = path, .fd = -1};
    if (use != ARCHIVE_WRITE || sys_make_directory(AT_FDCWD, path, 0700)) {
        a->fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    }
    if (a->fd < 0) {
        int rc = errno == ENOENT ? CLI_NOT_FOUND : CLI_FAILED;
        cli_error("cannot open the backup directory %s: %s%s", path, strerror(errno),
                  rc == CLI_NOT_FOUND ? "; for a file that was just removed or replaced, use 'shoal undo NAME'" : "");
        return rc;
    }

    if (flock(a->fd, (use == ARCHIVE_READ ? LOCK_SH : LOCK_EX) | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK) {
            return archive_fail(a, "lock", ".");
        }
        cli_error("%s is in use by another backup, restore or verification; retry when that has ended", path);
        return CLI_FAILED;
    }

    TRY(archive_each(a, SAVED_SNAPSHOTS, note_saved_snapshot, NULL));
    TRY(read_header(a, use));
    if (use == ARCHIVE_WRITE) {
        return CLI_DONE;
    }
    place_check_source(path, find_newest_ms(a));
    if (a->count == 0) {
        cli_error("%s has no complete backup; run 'shoal backup' again to finish the first one", path);
        return CLI_NOT_FOUND;
    }
    return CLI_DONE;
}

void archive_close(struct archive *a) {
    sys_close(a->fd);
    free(a->numbers);
}

int archive_make_directory(const struct archive *a, const char *name) {
    if (!sys_make_directory(a->fd, name, 0700)) {
        return archive_fail(a, "create", name);
    }
    return CLI_DONE;
}

static int remove_temporary(struct archive *a, int directory_fd, const char *name, void *ctx) {
    (void)ctx;
    if (unlinkat(directory_fd, name, 0) != 0) {
        return archive_fail(a, "empty", TEMPORARY);
    }
    return CLI_DONE;
}

struct digest archive_id_of_space(const struct digest *swarm, const char *space) {
    const struct digest_part parts[] = {{swarm->bytes, sizeof(swarm->bytes)}, {space, strlen(space)}};
    struct digest id;
    digest_of_parts(parts, COUNT_OF(parts), &id);
    return id;
}

int archive_prepare(struct archive *a, const struct digest *swarm) {
    if (!a->is_new && !digest_equal(&a->swarm, swarm)) {
        cli_error("%s has the backups of another swarm, or was written with another --space; use a new directory, also "
                  "after a restore or a rescue",
                  a->path);
        return CLI_PRECONDITION;
    }
    a->swarm = *swarm;
    if (a->is_new) {
        a->format = ARCHIVE_FORMAT_PACKS;
    }
    a->is_prepared = true;

    TRY(archive_make_directory(a, TEMPORARY));
    TRY(archive_each(a, TEMPORARY, remove_temporary, NULL));
    if (a->is_new || a->header_corrupt) {
        TRY(write_header(a));
    }
    TRY(archive_make_directory(a, SAVED_SNAPSHOTS));
    TRY(archive_make_directory(a, ARCHIVE_PACKS));
    return archive_make_directory(a, ARCHIVE_BLOCKS);
}

/* Transfers the files of an attempt: its inputs, its outputs and its state directory. */
#include "cli/jobs/task_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/jobs/input_pin.h"
#include "cli/jobs/output_check.h"
#include "cli/tree/metadata.h"
#include "cli/tree/safe_path.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/codec.h"
#include "node/base/name_escape.h"

#define STATE_ARCHIVE "state.tar"
#define UPLOAD_TRIES 3
#define UPLOAD_RETRY_MS 30000
#define UPLOAD_PAUSE_MS 250
#define UPLOAD_BLOCK_SIZE ((size_t)128 * 1024)

static const struct shoal_job_pin unpinned;

struct input_target {
    const struct task_files *files;
    const char *path; /* of the file or the directory, in the workspace */
    struct shoal_version version;
    bool from_copy;
};

static int fetch_file(void *ctx, const char *name, const char *below, struct shoal_digest *out,
                      char error[INPUT_ERROR_SIZE]) {
    const struct input_target *target = ctx;
    const struct workspace *workspace = target->files->launch->workspace;
    char path[SHOAL_NAME_MAX + 1];
    const int size = snprintf(path, sizeof(path), "%s%s", target->path, below);
    if (size >= (int)sizeof(path) || !job_path_is_safe(path)) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "%s is not a valid path", name);
        return SHOAL_ERR_INVALID;
    }
    if (!target->from_copy && !input_is_allowed(name, error)) {
        return SHOAL_ERR_INVALID;
    }

    name_unescape(path + strlen(target->path));
    int fd = -1;
    if (workspace_make_parents(workspace, path)) {
        fd = workspace_open(workspace, path, O_WRONLY | O_CREAT | O_TRUNC);
    }
    if (fd < 0) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "cannot create %s: %s", path, strerror(errno));
        return SHOAL_ERR_IO;
    }
    const int rc = input_fetch(target->files->shoal, name, target->version, fd, out, error);
    close(fd);
    return rc;
}

/* The error is SHOAL_ERR_PRECONDITION if the content does not match the pin. */
static int fetch_from(struct input_target target, const char *name, const struct shoal_job_pin *pin,
                      char error[INPUT_ERROR_SIZE]) {
    struct shoal_digest digest;
    if (input_is_directory(name)) {
        TRY(input_walk(target.files->shoal, name, fetch_file, &target, &digest, error));
    } else {
        TRY(fetch_file(&target, name, "", &digest, error));
    }
    const bool is_pinned = memcmp(&pin->digest, &unpinned.digest, sizeof(digest)) != 0;
    if (is_pinned && memcmp(&digest, &pin->digest, sizeof(digest)) != 0) {
        return SHOAL_ERR_PRECONDITION;
    }
    return 0;
}

static bool is_missing(int rc) {
    return rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_PRECONDITION;
}

/* Fetches the job's own copy of an input, which may still be incomplete. A directory is therefore compared with the pin
 * before the download, because a wrong one would leave files behind. */
static int fetch_copy(struct input_target target, const char *copy, const struct shoal_job_pin *pin,
                      char error[INPUT_ERROR_SIZE]) {
    if (shoal_check_name(copy, strlen(copy), NULL) != 0) {
        return SHOAL_ERR_NOT_FOUND;
    }

    if (input_is_directory(copy)) {
        struct shoal_digest digest;
        TRY(input_pin_directory(target.files->shoal, copy, &digest, error));
        if (memcmp(&digest, &pin->digest, sizeof(digest)) != 0) {
            return SHOAL_ERR_PRECONDITION;
        }
    }
    target.from_copy = true;

    const int rc = fetch_from(target, copy, pin, error);
    if (is_missing(rc) && input_is_directory(copy)) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "the job's copy of %s has changed during its download", target.path);
        return SHOAL_ERR_STALE;
    }
    return rc;
}

/* Tries the sources of an input in turn: the job's own copy, the pinned version, and the current version, which may
 * have the same content. Each download overwrites the previous one. */
static int fetch_pinned(struct input_target target, const char *name, const struct shoal_job_pin *pin,
                        char error[INPUT_ERROR_SIZE]) {
    const struct shoal_attempt *attempt = target.files->attempt;
    int rc = SHOAL_ERR_NOT_FOUND;

    if (attempt->spec->kind != SHOAL_BATCH) {
        const struct input_copies copies = input_copies_of(attempt->job_files, name, pin);
        rc = fetch_copy(target, copies.name, pin, error);
        if (is_missing(rc)) {
            rc = fetch_copy(target, copies.name_0_4, pin, error);
        }
    }

    const bool pins_version = memcmp(&pin->version, &unpinned.version, sizeof(pin->version)) != 0;
    if (is_missing(rc) && !input_is_directory(name) && pins_version) {
        struct input_target old = target;
        old.version = pin->version;
        rc = fetch_from(old, name, pin, error);
    }
    if (!is_missing(rc)) {
        return rc;
    }
    return fetch_from(target, name, pin, error);
}

static bool fetch_input(struct task_files *t, const char *path, const struct shoal_job_pin *pin,
                        char message[JOB_MESSAGE_SIZE]) {
    const struct input_target current = {.files = t, .path = path};
    char name[SHOAL_NAME_MAX + 1], error[INPUT_ERROR_SIZE];
    if (!name_escape_unless_text(path, name, sizeof(name))) {
        t->permanent = true;
        return job_fail(message, "the name of an input is too long");
    }

    const int rc = fetch_pinned(current, name, pin, error);
    t->permanent = rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_INVALID || rc == SHOAL_ERR_PRECONDITION;
    if (rc == SHOAL_ERR_PRECONDITION) {
        return job_fail(message, "input %.100s does not match the digest that the job has signed; submit the job again",
                        name);
    }
    if (rc != 0) {
        return job_fail(message, "input: %s", error);
    }
    return true;
}

bool task_files_fetch(struct task_files *t, char message[JOB_MESSAGE_SIZE]) {
    const struct shoal_job_spec *spec = t->attempt->spec;
    for (size_t i = 0; spec->inputs && spec->inputs[i]; i++) {
        if (!fetch_input(t, spec->inputs[i], spec->pins ? &spec->pins[i] : &unpinned, message)) {
            return false;
        }
    }

    struct output_check check = {0};
    for (shoal_strings name = spec->outputs; name && *name; name++) {
        const int rc = output_check(&check, t->shoal, *name);
        if (rc != 0) {
            t->permanent = rc == SHOAL_ERR_ENCRYPTED;
            return job_fail(message, "%s", check.error);
        }
        if (!workspace_make_parents(t->launch->workspace, *name)) {
            return job_fail(message, "cannot create the directory of the output %.120s: %s", *name, strerror(errno));
        }
    }
    return true;
}

/* Returns as the library does, or SHOAL_ERR_IO with *ret_error. */
static int send_content(struct shoal_op *op, int fd, off_t size, int *ret_error) {
    uint8_t block[UPLOAD_BLOCK_SIZE];
    for (off_t at = 0; at < size;) {
        const ssize_t got = pread(fd, block, (size_t)MIN(size - at, (off_t)sizeof(block)), at);
        if (got <= 0) {
            *ret_error = got < 0 ? errno : ENODATA;
            return SHOAL_ERR_IO;
        }
        TRY(shoal_write(op, block, (size_t)got, NULL));
        at += got;
    }
    TRY(shoal_write_end(op));
    return shoal_wait(op);
}

/* Pauses, and returns whether to try again. Both the tries and the time must be used up, because a handle that has
 * never reached its node fails at once, and a few tries would not outlast the node's restart. */
static bool pause_for_retry(int tries, uint64_t began_ms) {
    (void)poll(NULL, 0, UPLOAD_PAUSE_MS);
    return tries < UPLOAD_TRIES || shoal_now_ms() < began_ms + UPLOAD_RETRY_MS;
}

static bool upload(struct shoal *shoal, int fd, const char *name, const char *label, uint32_t flags,
                   char message[JOB_MESSAGE_SIZE]) {
    struct stat st;
    int rc, error = 0;
    if (fstat(fd, &st) != 0) {
        return job_fail(message, "cannot read %.120s: %s", label, strerror(errno));
    }

    const uint64_t began_ms = shoal_now_ms();
    int tries = 0;
    do { /* the library repeats no put that may have succeeded, but only this attempt writes the name */
        struct shoal_op *op = shoal_put(shoal, name,
                                        SHOAL_OPTIONS(shoal_change_options, .expected_size = (uint64_t)st.st_size,
                                                      .rewindable = true, .attributes.mode = flags));
        do {
            rc = send_content(op, fd, st.st_size, &error);
        } while (rc == SHOAL_REWIND);
        shoal_op_free(op);
        tries++;
    } while (error == 0 && shoal_status_is_transient(rc) && pause_for_retry(tries, began_ms));
    if (rc != 0) {
        return job_fail(message, "cannot store %.60s: %s", label, error ? strerror(error) : shoal_status_text(rc));
    }
    return true;
}

static const char *output_problem(int error) {
    switch (error) {
    case ENOENT:
        return "the command did not create it";
    case ELOOP:
    case ENOTDIR:
        return "its path contains a symbolic link or another file in place of a directory";
    case EINVAL:
    case ENXIO:
        return "it is not a regular file";
    default:
        return strerror(error);
    }
}

/* `below` is the path within an output directory, or "". */
static bool collect_file(const struct task_files *t, size_t index, const char *below, char message[JOB_MESSAGE_SIZE]) {
    const char *output = t->attempt->spec->outputs[index];
    char path[SHOAL_NAME_MAX + 1], name[SHOAL_NAME_MAX + 1];
    const size_t size =
        (size_t)snprintf(name, sizeof(name), "%sout/%zu%s", t->attempt->files, index, below[0] != '\0' ? "/" : "");
    const int path_size = snprintf(path, sizeof(path), "%s%s", output, below);
    if (path_size >= (int)sizeof(path) || !name_escape(below, name + size, sizeof(name) - size)) {
        return job_fail(message, "output %.100s: %s", path, strerror(ENAMETOOLONG));
    }
    const int fd = workspace_open(t->launch->workspace, path, O_RDONLY);
    if (fd < 0) {
        return job_fail(message, "output %.100s: %s", path, output_problem(errno));
    }

    const bool is_escaped = name_has_escapes(name) || !cbor_is_text((const uint8_t *)output, strlen(output));
    const bool stored = upload(t->shoal, fd, name, path, is_escaped ? METADATA_ESCAPED : 0, message);
    close(fd);
    return stored;
}

/* Stores the files of one directory of an output, and appends the terminated paths of its subdirectories to `queue`. */
static bool collect_entries(const struct task_files *t, size_t index, const char *below, struct buf *queue,
                            char message[JOB_MESSAGE_SIZE]) {
    const struct workspace *workspace = t->launch->workspace;
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "work/%s%s", t->attempt->spec->outputs[index], below);
    path[strlen(path) - 1] = '\0'; /* the slash */
    account_enter(&workspace->site->account);
    const int fd = safe_open(workspace->fd, path, O_RDONLY | O_DIRECTORY);
    int error = errno;
    account_leave(&workspace->site->account);
    if (fd < 0) {
        return job_fail(message, "output %.100s: %s", path + strlen("work/"), output_problem(error));
    }

    DIR *directory = fdopendir(fd);
    CHECK(directory);
    bool stored = true;
    while (stored) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        error = errno;
        if (!entry) {
            break;
        }

        struct stat st;
        const bool is_directory = fstatat(fd, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode);
        char inner[SHOAL_NAME_MAX + 1];
        const int size = snprintf(inner, sizeof(inner), "%s%s%s", below, entry->d_name, is_directory ? "/" : "");
        if (size >= (int)sizeof(inner)) {
            stored = job_fail(message, "output %.100s: %s", inner, strerror(ENAMETOOLONG));
        } else if (!is_directory) {
            stored = collect_file(t, index, inner, message);
        } else if (job_path_is_safe(entry->d_name)) {
            buf_append(queue, inner, strlen(inner) + 1);
        }
    }

    closedir(directory);
    if (stored && error != 0) {
        return job_fail(message, "output %.100s: %s", path + strlen("work/"), output_problem(error));
    }
    return stored;
}

static bool collect_directory(const struct task_files *t, size_t index, char message[JOB_MESSAGE_SIZE]) {
    char below[SHOAL_NAME_MAX + 1];
    struct buf queue;
    buf_init(&queue, SIZE_MAX);
    bool stored = collect_entries(t, index, "", &queue, message);
    for (size_t at = 0; stored && at < queue.size; at += strlen(below) + 1) {
        (void)snprintf(below, sizeof(below), "%s", (const char *)queue.bytes + at);
        stored = collect_entries(t, index, below, &queue, message);
    }
    CHECK(!queue.error);
    buf_release(&queue);
    return stored;
}

bool task_files_collect(const struct task_files *t, char message[JOB_MESSAGE_SIZE]) {
    shoal_strings outputs = t->attempt->spec->outputs;
    bool stored = true;
    for (size_t i = 0; stored && outputs && outputs[i]; i++) {
        if (input_is_directory(outputs[i])) {
            stored = collect_directory(t, i, message);
        } else {
            stored = collect_file(t, i, "", message);
        }
    }
    return stored;
}

/* ---- the state directory ----------------------------------------------------------------------------------------- */

static int open_archive(const struct task_files *t) {
    const int directory = t->launch->workspace->fd;
    const int fd = openat(directory, STATE_ARCHIVE, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void)unlinkat(directory, STATE_ARCHIVE, 0);
    }
    return fd;
}

bool task_files_restore_state(const struct task_files *t, char message[JOB_MESSAGE_SIZE]) {
    static const char *const unpack[] = {"/bin/tar", "-C", "../state", "-xpf", "-", NULL};
    char name[SHOAL_NAME_MAX + 1], error[INPUT_ERROR_SIZE];
    struct shoal_digest digest;
    const int fd = open_archive(t);
    if (fd < 0) {
        return job_fail(message, "cannot restore the state: %s", strerror(errno));
    }

    (void)snprintf(name, sizeof(name), "%s" STATE_ARCHIVE, t->attempt->state_from);
    bool restored = false;
    if (input_fetch(t->shoal, name, unpinned.version, fd, &digest, error) != 0) {
        (void)job_fail(message, "cannot restore the state: %s", error);
    } else if (lseek(fd, 0, SEEK_SET) == 0) {
        restored = launch_run(t->launch, unpack, fd, -1, message);
    }
    close(fd);
    return restored;
}

bool task_files_store_state(const struct task_files *t, char message[JOB_MESSAGE_SIZE]) {
    static const char *const pack[] = {"/bin/tar", "-C", "../state", "-cf", "-", ".", NULL};
    char name[SHOAL_NAME_MAX + 1];
    const int fd = open_archive(t);
    if (fd < 0) {
        return job_fail(message, "cannot store the state: %s", strerror(errno));
    }
    (void)snprintf(name, sizeof(name), "%s" STATE_ARCHIVE, t->attempt->state_to);
    bool stored = false;
    if (launch_run(t->launch, pack, -1, fd, message)) {
        stored = upload(t->shoal, fd, name, "the state", 0, message);
    }
    close(fd);
    return stored;
}

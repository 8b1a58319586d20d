/* Transfers the files of an attempt: its inputs, its outputs and its state directory. */
#include "cli/jobs/runner/task_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/jobs/input_program.h"
#include "cli/jobs/output_check.h"
#include "cli/jobs/runner/task_trees.h"
#include "cli/term/last_error.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "crypto/s3_master_keys.h"
#include "node/base/codec.h"
#include "node/base/item_tag.h"
#include "node/base/name_escape.h"

#define STATE_ARCHIVE "state.tar"
#define SSE_REMEDY "start the agent with " S3_KEYS_FILE_VARIABLE " set"
#define DATA_REMEDY "remove it, or give the directory with --pin"
#define DATA_PERMISSIONS 0644
#define UPLOAD_TRIES 3
#define UPLOAD_RETRY_MS 30000
#define UPLOAD_PAUSE_MS 250

static const struct shoal_job_pin unpinned;

struct input_target {
    const struct task_files *files;
    const char *path; /* of the file or the directory, in the workspace */
    struct shoal_version version;
    bool from_copy;
    bool is_data; /* it follows its name, and must not be executable */
};

typedef int input_fetcher(struct input_target target, const char *name, const struct shoal_job_pin *pin,
                          char error[INPUT_ERROR_SIZE]);

static bool is_missing(int rc) {
    return rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_PRECONDITION;
}

static bool pins_version(const struct shoal_job_pin *pin) {
    return memcmp(&pin->version, &unpinned.version, sizeof(pin->version)) != 0;
}

static int check_digest(struct shoal_digest digest, const struct shoal_job_pin *pin) {
    const bool is_pinned = memcmp(&pin->digest, &unpinned.digest, sizeof(digest)) != 0;
    if (is_pinned && memcmp(&digest, &pin->digest, sizeof(digest)) != 0) {
        return SHOAL_ERR_PRECONDITION;
    }
    return 0;
}

static int check_name(const struct input_target *target, const char *name, const char *path,
                      char error[INPUT_ERROR_SIZE]) {
    if (!job_path_is_safe(path)) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "%s is not a valid path", name);
        return SHOAL_ERR_INVALID;
    }
    if (!target->from_copy && !input_is_allowed(name, error)) {
        return SHOAL_ERR_INVALID;
    }
    return 0;
}

static int forbid_execution(const struct input_target *target, int fd, char error[INPUT_ERROR_SIZE]) {
    const struct job_account *account = &target->files->launch->workspace->site->account;
    account_enter(account);
    const int cause = fchmod(fd, DATA_PERMISSIONS) == 0 ? 0 : errno;
    account_leave(account);
    if (cause != 0) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "cannot set the mode of %s: %s", target->path, strerror(cause));
        return SHOAL_ERR_IO;
    }
    return 0;
}

static int fetch_file(const struct input_target *target, const char *name, const struct shoal_job_pin *pin,
                      char error[INPUT_ERROR_SIZE]) {
    const struct workspace *workspace = target->files->launch->workspace;
    struct shoal_digest digest;
    int fd = -1;
    TRY(check_name(target, name, target->path, error));
    if (workspace_make_parents(workspace, target->path)) {
        fd = workspace_open(workspace, target->path, O_WRONLY | O_CREAT | O_TRUNC);
    }
    if (fd < 0) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "cannot create %s: %s", target->path, strerror(errno));
        return SHOAL_ERR_IO;
    }
    int rc = input_fetch(target->files->shoal, name, target->version, fd, &digest, error);
    if (rc == 0 && target->is_data) {
        rc = forbid_execution(target, fd, error);
    }
    close(fd);
    TRY(rc);
    return check_digest(digest, pin);
}

/* The job's own copy may still be incomplete. It is therefore compared with the pin before the download, because a
 * wrong one would leave files behind. */
static int check_members(const struct input_target *target, struct input_listing *listing,
                         const struct shoal_job_pin *pin, char error[INPUT_ERROR_SIZE]) {
    const struct shoal_version modes = input_listing_pin(listing).version;
    if (pins_version(pin) && memcmp(&modes, &pin->version, sizeof(modes)) != 0) {
        return SHOAL_ERR_PRECONDITION;
    }
    if (target->from_copy) {
        TRY(input_listing_stat(listing, target->files->shoal, error));
        TRY(check_digest(input_listing_pin(listing).digest, pin));
    }
    for (size_t i = 0; i < listing->count; i++) {
        if (!input_is_directory(listing->members[i].name)) {
            TRY(check_name(target, listing->members[i].name, listing->members[i].path, error));
        }
    }
    return 0;
}

static int fetch_members(const struct input_target *target, struct input_listing *listing,
                         const struct shoal_job_pin *pin, char error[INPUT_ERROR_SIZE]) {
    TRY(check_members(target, listing, pin, error));
    const bool has_modes = pins_version(pin) || memcmp(pin, &unpinned, sizeof(*pin)) == 0;
    enum input_modes modes = has_modes ? INPUT_MODES_PINNED : INPUT_MODES_NONE;
    if (target->is_data) {
        modes = INPUT_MODES_DATA;
    }
    int rc = task_tree_fetch(target->files, listing, modes, target->path, error);
    if (rc == 0) {
        rc = check_digest(input_listing_pin(listing).digest, pin);
    }
    if (is_missing(rc) && target->from_copy) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "the job's copy of %s has changed during its download", target->path);
        return SHOAL_ERR_STALE;
    }
    return rc;
}

/* The error is SHOAL_ERR_PRECONDITION if the content does not match the pin. */
static int fetch_from(struct input_target target, const char *name, const struct shoal_job_pin *pin,
                      char error[INPUT_ERROR_SIZE]) {
    struct input_listing listing;
    if (!input_is_directory(name)) {
        return fetch_file(&target, name, pin, error);
    }
    int rc = input_list(target.files->shoal, name, &listing, error);
    if (rc == 0) {
        rc = fetch_members(&target, &listing, pin, error);
    }
    input_listing_release(&listing);
    return rc;
}

static int fetch_copy(struct input_target target, const char *copy, const struct shoal_job_pin *pin,
                      char error[INPUT_ERROR_SIZE]) {
    if (shoal_check_name(copy, strlen(copy), NULL) != 0) {
        return SHOAL_ERR_NOT_FOUND;
    }
    target.from_copy = true;
    return fetch_from(target, copy, pin, error);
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
            rc = fetch_copy(target, copies.short_name, pin, error);
        }
    }

    if (is_missing(rc) && !input_is_directory(name) && pins_version(pin)) {
        struct input_target old = target;
        old.version = pin->version;
        rc = fetch_from(old, name, pin, error);
    }
    if (!is_missing(rc)) {
        return rc;
    }
    return fetch_from(target, name, pin, error);
}

/* Release 0.9.0 pinned all inputs of a schedule, although its users meant the present ones. */
static bool must_be_current(const struct shoal_job_spec *spec, size_t index) {
    for (shoal_strings need = spec->needs; need && *need; need++) {
        if (strcmp(*need, JOBS_FEATURE_0_10) == 0) {
            return false;
        }
    }
    return spec->kind == SHOAL_PERIODIC && !input_is_program(spec->command, spec->inputs[index]);
}

static int collect_target(void *ctx, const uint8_t *bytes, size_t size) {
    struct buf *target = ctx;
    buf_append(target, bytes, size);
    return target->error;
}

/* Links that only descend cannot leave their directory, even through each other. */
static int check_data_link(struct shoal *shoal, struct input_member *link, char error[INPUT_ERROR_SIZE]) {
    struct buf target;
    buf_init(&target, PATH_MAX);
    int rc = input_read(shoal, link->name, link->version, collect_target, &target, &link->digest, error);
    buf_append(&target, "", 1);
    const char *path = target.error ? "" : (const char *)target.bytes;
    if (starts_with(path, "./")) {
        path += strlen("./");
    }
    if (target.error || (rc == 0 && !job_path_is_safe(path))) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "%.80s is a symbolic link that may leave its directory; " DATA_REMEDY,
                       link->name);
        rc = SHOAL_ERR_INVALID;
    }
    buf_release(&target);
    return rc;
}

/* A writer of the directory needs no job key. It must not add a module that the job imports, or a link through which
 * the job reads its own credentials. */
static int check_data(const struct task_files *t, struct input_listing *listing, char error[INPUT_ERROR_SIZE]) {
    for (size_t i = 0; i < listing->count; i++) {
        struct input_member *member = &listing->members[i];
        if (input_is_program(t->attempt->spec->command, member->name)) {
            (void)snprintf(error, INPUT_ERROR_SIZE, "%.80s is a program that the job has not signed; " DATA_REMEDY,
                           member->name);
            return SHOAL_ERR_INVALID;
        }
        if (S_ISLNK(member->mode)) {
            TRY(check_data_link(t->shoal, member, error));
        }
    }
    return 0;
}

static int fetch_data_members(const struct input_target *target, struct input_listing *listing,
                              char error[INPUT_ERROR_SIZE]) {
    TRY(check_data(target->files, listing, error));
    return fetch_members(target, listing, &unpinned, error);
}

static int fetch_followed(struct input_target target, const char *name, struct input_listing *listing,
                          char error[INPUT_ERROR_SIZE]) {
    int rc;
    target.is_data = true;
    if (input_is_directory(name)) {
        rc = fetch_data_members(&target, listing, error);
    } else {
        target.version = listing->members[0].version;
        rc = fetch_file(&target, listing->members[0].name, &unpinned, error);
    }
    if (!is_missing(rc)) {
        return rc;
    }
    (void)snprintf(error, INPUT_ERROR_SIZE, "%.100s has changed since the run began, and its version is not kept",
                   name);
    return SHOAL_ERR_NOT_FOUND;
}

static bool stored_name(struct task_files *t, size_t index, char out[SHOAL_NAME_MAX + 1],
                        char message[JOB_MESSAGE_SIZE]) {
    if (!name_escape_unless_text(t->attempt->spec->inputs[index], out, SHOAL_NAME_MAX + 1)) {
        t->permanent = true;
        return job_fail(message, "the name of an input is too long");
    }
    return true;
}

static bool list_followed(struct task_files *t, size_t index, struct input_listing *out,
                          char message[JOB_MESSAGE_SIZE]) {
    char name[SHOAL_NAME_MAX + 1], escaped[SHOAL_NAME_MAX + 1], error[INPUT_ERROR_SIZE];
    if (!stored_name(t, index, name, message)) {
        return false;
    }
    int rc = input_list_for_run(t->shoal, t->attempt, name, out, error);
    if (rc == SHOAL_ERR_NOT_FOUND && input_escaped_name(name, escaped)) {
        rc = input_list_for_run(t->shoal, t->attempt, escaped, out, error);
    }
    t->permanent = rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_INVALID || rc == SHOAL_ERR_STALE;
    if (rc != 0) {
        return job_fail(message, "input: %s", error);
    }
    return true;
}

/* `followed` is empty for a pinned input. */
static bool fetch_input(struct task_files *t, size_t index, struct input_listing *followed,
                        char message[JOB_MESSAGE_SIZE]) {
    const struct shoal_job_spec *spec = t->attempt->spec;
    const struct shoal_job_pin *pin = spec->pins ? &spec->pins[index] : &unpinned;
    const struct input_target current = {.files = t, .path = spec->inputs[index]};
    const bool is_old_schedule = followed->count == 0 && must_be_current(spec, index);
    char name[SHOAL_NAME_MAX + 1], escaped[SHOAL_NAME_MAX + 1], error[INPUT_ERROR_SIZE];
    if (!stored_name(t, index, name, message)) {
        return false;
    }

    int rc;
    if (followed->count > 0) {
        rc = fetch_followed(current, name, followed, error);
    } else {
        input_fetcher *fetch = is_old_schedule ? fetch_from : fetch_pinned;
        rc = fetch(current, name, pin, error);
        if (rc == SHOAL_ERR_NOT_FOUND && input_escaped_name(name, escaped)) {
            rc = fetch(current, escaped, pin, error);
        }
    }
    t->permanent = rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_INVALID || rc == SHOAL_ERR_PRECONDITION;
    if (is_old_schedule && is_missing(rc)) {
        return job_fail(message,
                        "input %.80s was replaced or removed, and a schedule from release 0.9.0 or earlier cannot "
                        "follow it; add the job again",
                        name);
    }
    if (rc == SHOAL_ERR_PRECONDITION) {
        return job_fail(message, "input %.100s does not match the digest that the job has signed; submit the job again",
                        name);
    }
    if (rc != 0) {
        return job_fail(message, "input: %s", error);
    }
    return true;
}

/* A run takes the versions of all inputs before it downloads any. Single files come first, because a directory may
 * hold one of them as a link or read-only. */
static bool fetch_inputs(struct task_files *t, char message[JOB_MESSAGE_SIZE]) {
    const struct shoal_job_spec *spec = t->attempt->spec;
    struct input_listing followed[SHOAL_JOB_FILES_MAX] = {0};
    size_t count = 0;
    bool has_all = true;

    for (; has_all && spec->inputs && spec->inputs[count]; count++) {
        if (input_follows(spec, count)) {
            has_all = list_followed(t, count, &followed[count], message);
        }
    }
    for (int directories = 0; directories < 2; directories++) {
        for (size_t i = 0; has_all && i < count; i++) {
            if (input_is_directory(spec->inputs[i]) == directories) {
                has_all = fetch_input(t, i, &followed[i], message);
            }
        }
    }
    for (size_t i = 0; i < count; i++) {
        input_listing_release(&followed[i]);
    }
    return has_all;
}

bool task_files_fetch(struct task_files *t, char message[JOB_MESSAGE_SIZE]) {
    const struct shoal_job_spec *spec = t->attempt->spec;
    if (!fetch_inputs(t, message)) {
        return false;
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

/* Pauses, and returns whether to try again. Both the tries and the time must be used up, because a handle that has
 * never reached its node fails at once, and a few tries would not outlast the node's restart. */
static bool pause_for_retry(int tries, uint64_t began_ms) {
    (void)poll(NULL, 0, UPLOAD_PAUSE_MS);
    return tries < UPLOAD_TRIES || shoal_now_ms() < began_ms + UPLOAD_RETRY_MS;
}

static int store_file(const struct task_files *t, int fd, const char *path, const char *name,
                      char message[JOB_MESSAGE_SIZE]) {
    uint8_t block[UPLOAD_BLOCK];
    struct file_metadata metadata = {.flags = cbor_is_text((const uint8_t *)path, strlen(path)) ? 0 : METADATA_ESCAPED};
    struct progress progress;
    struct upload u = {.shoal = t->shoal,
                       .options.attributes = t->pairs,
                       .progress = &progress,
                       .block = block,
                       .path = path,
                       .fd = fd,
                       .was_read = true,
                       .in_tree = true,
                       .metadata = &metadata,
                       .name = name};
    if (fstat(fd, &u.opened) != 0) {
        (void)job_fail(message, "cannot read %.120s: %s", path, strerror(errno));
        return CLI_FAILED;
    }
    u.expected_size = (uint64_t)u.opened.st_size;
    progress_init(&progress, path, u.expected_size);
    progress.enabled = false;

    const int exit_code = upload_run(&u);
    if (exit_code != CLI_DONE) {
        (void)job_fail(message, "cannot store %.60s: %s", path,
                       u.status ? shoal_status_text(u.status) : cli_last_error());
    }
    return exit_code;
}

/* The library repeats no put that may have succeeded, but only this attempt writes these names. */
static bool store(const struct task_files *t, int fd, const char *path, const char *name,
                  char message[JOB_MESSAGE_SIZE]) {
    uint64_t began_ms = 0; /* the first failure */
    int exit_code, tries = 0;
    do {
        if (input_is_directory(name)) {
            exit_code = task_tree_store(t, fd, path, name, message);
        } else {
            exit_code = store_file(t, fd, path, name, message);
        }
        if (tries++ == 0) {
            began_ms = shoal_now_ms();
        }
    } while ((exit_code == CLI_UNAVAILABLE || exit_code == CLI_UNSURE) && pause_for_retry(tries, began_ms));
    return exit_code == CLI_DONE;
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

static bool is_empty_file(int fd) {
    struct stat st;
    return fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_size == 0;
}

static bool check_plain_output(struct task_files *t, const char *name, char message[JOB_MESSAGE_SIZE]) {
    const uint64_t began_ms = shoal_now_ms();
    struct output_check check = {0};
    int rc, sse, tries = 0;
    do {
        rc = output_find_sse(&check, t->shoal, name, &sse);
        tries++;
    } while (shoal_status_is_transient(rc) && pause_for_retry(tries, began_ms));
    if (rc != 0) {
        return job_fail(message, "output %.60s: %s", name, check.error);
    }

    if (sse != SHOAL_SSE_OFF) {
        t->permanent = true;
        return job_fail(message, "output %.60s: the bucket's server-side encryption refuses plain text; " SSE_REMEDY,
                        name);
    }
    return true;
}

/* The staged copy is already on the nodes' disks, so it must follow the encryption of the output's own bucket. */
static bool prepare_staging(struct task_files *t, int fd, const char *path, const char *staged,
                            char message[JOB_MESSAGE_SIZE]) {
    char name[SHOAL_NAME_MAX + 1];
    if (!name_escape_unless_text(path, name, sizeof(name))) {
        t->permanent = true;
        return job_fail(message, "the name of an output is too long");
    }
    if (shoal_stage_for(t->shoal, staged, name) != 0) {
        return job_fail(message, "%s", shoal_error());
    }
    if (shoal_has_master_keys(t->shoal) || is_empty_file(fd)) {
        return true;
    }
    return check_plain_output(t, name, message);
}

static bool collect_output(struct task_files *t, size_t index, char message[JOB_MESSAGE_SIZE]) {
    const char *path = t->attempt->spec->outputs[index];
    char name[SHOAL_NAME_MAX + 1];
    int fd;
    if (input_is_directory(path)) {
        fd = workspace_open_tree(t->launch->workspace, path);
    } else {
        fd = workspace_open(t->launch->workspace, path, O_RDONLY);
    }
    if (fd < 0) {
        return job_fail(message, "output %.100s: %s", path, output_problem(errno));
    }

    (void)snprintf(name, sizeof(name), "%sout/%zu%s", t->attempt->files, index, input_is_directory(path) ? "/" : "");
    bool stored = false;
    if (prepare_staging(t, fd, path, name, message)) {
        stored = store(t, fd, path, name, message);
    }
    close(fd);
    return stored;
}

bool task_files_collect(struct task_files *t, char message[JOB_MESSAGE_SIZE]) {
    shoal_strings outputs = t->attempt->spec->outputs;
    const struct item_tag tag = item_tag_of(t->attempt->item);
    if (t->attempt->item[0] != '\0' && job_has_output_directory(t->attempt->spec)) {
        t->pairs = (struct shoal_attributes){.user = tag.bytes, .user_size = sizeof(tag.bytes)};
    }
    bool stored = true;
    for (size_t i = 0; stored && outputs && outputs[i]; i++) {
        stored = collect_output(t, i, message);
    }
    t->pairs = (struct shoal_attributes){0};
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
        stored = store(t, fd, "the state", name, message);
    }
    close(fd);
    return stored;
}

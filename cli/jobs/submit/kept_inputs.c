/* Keeps copies of the inputs of a service or a schedule, which must still start after the originals have changed. */
#include "cli/jobs/submit/kept_inputs.h"

#include <stdio.h>
#include <string.h>

#include "cli/jobs/input_pin.h"
#include "cli/lib/shoal_access.h"
#include "cli/lib/shoal_encryption.h"
#include "cli/term/command.h"

void kept_inputs_init(struct kept_inputs *k, struct shoal_op *view, const char *job, struct shoal_job_pin *pins,
                      size_t count) {
    const struct shoal_job_info *old;
    if (shoal_pool_job(view, job, 0, &old) != 0) {
        old = NULL;
    }
    *k = (struct kept_inputs){.may_prune = old && !old->updating};
    if (!old || !old->spec->pins) {
        return;
    }

    /* A file with the same content keeps its pin, so that the job counts as unchanged. */
    for (; old->spec->inputs[k->old_count]; k->old_count++) {
        const size_t i = k->old_count;
        k->old[i] = old->spec->pins[i];
        const bool is_file = !input_is_directory(old->spec->inputs[i]);
        if (is_file && i < count && memcmp(&pins[i].digest, &k->old[i].digest, sizeof(pins[i].digest)) == 0) {
            pins[i].version = k->old[i].version;
        }
    }
}

static int copy_file(struct shoal *shoal, const char *name, const char *folder, const char *path,
                     char error[INPUT_ERROR_SIZE]) {
    char to[3 * SHOAL_NAME_MAX];
    if (!input_is_allowed(name, error)) {
        return SHOAL_ERR_INVALID;
    }
    (void)snprintf(to, sizeof(to), "%s%s", folder, path);
    struct shoal_op *op = shoal_copy(shoal, name, to, NULL);
    const int rc = shoal_wait(op);
    (void)snprintf(error, INPUT_ERROR_SIZE, "%s", shoal_op_error(op));
    shoal_op_free(op);
    return rc;
}

static bool is_copy_of(const char *name, const char *files, const struct shoal_job_pin *pins, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const struct input_copies copies = input_copies_of(files, "", &pins[i]);
        const struct input_copies of_directory = input_copies_of(files, "/", &pins[i]);
        if (strncmp(name, copies.name, strlen(copies.name)) == 0 ||
            strncmp(name, of_directory.name, strlen(copies.name)) == 0 ||
            strncmp(name, copies.short_name, strlen(copies.short_name)) == 0) {
            return true;
        }
    }
    return false;
}

/* A failure leaves the copies to the next update. */
static void prune(const struct kept_inputs *k, struct shoal *shoal, const char *files, const char *folder,
                  const struct shoal_job_pin *pins, size_t count) {
    char prefix[SHOAL_NAME_MAX + 1];
    const struct shoal_file *file;
    (void)snprintf(prefix, sizeof(prefix), "%s%s", files, folder);
    struct shoal_op *list = shoal_list(shoal, prefix, NULL);
    while (shoal_file_next(list, &file) == 0) {
        if (!is_copy_of(file->name, files, pins, count) && !is_copy_of(file->name, files, k->old, k->old_count)) {
            (void)shoal_finish(shoal_remove(shoal, file->name, SHOAL_OPTIONS(shoal_change_options, .purge = true)));
        }
    }
    shoal_op_free(list);
}

static bool has_pinned_content(struct shoal *shoal, const char *name, const struct shoal_job_pin *pin) {
    char error[INPUT_ERROR_SIZE];
    struct shoal_job_pin current = {0};
    struct shoal_op *stat = shoal_stat(shoal, name, NULL);
    const struct shoal_file *file;
    bool matches = false;
    if (shoal_file_info(stat, &file) == 0) {
        matches = memcmp(&file->version, &pin->version, sizeof(pin->version)) == 0;
    }
    if (!matches && input_pin_stat(shoal, name, stat, &current, error) == 0) {
        matches = memcmp(&current.digest, &pin->digest, sizeof(pin->digest)) == 0;
    }
    shoal_op_free(stat);
    return matches;
}

static int copy_input(struct shoal *shoal, const char *name, const char *to, char error[INPUT_ERROR_SIZE]) {
    struct input_listing listing;
    if (!input_is_directory(name)) {
        return copy_file(shoal, name, to, "", error);
    }
    int rc = input_list(shoal, name, &listing, error);
    for (size_t i = 0; rc == 0 && i < listing.count; i++) {
        rc = copy_file(shoal, listing.members[i].name, to, listing.members[i].path, error);
    }
    input_listing_release(&listing);
    return rc;
}

/* Only pieces can name an old version. They cannot be encrypted ones, so a current version is copied instead. */
static int copy_pinned(struct shoal *shoal, const char *name, const struct shoal_job_pin *pin, const char *to,
                       char error[INPUT_ERROR_SIZE]) {
    if (input_is_directory(name) || has_pinned_content(shoal, name, pin)) {
        return copy_input(shoal, name, to, error);
    }
    if (!input_is_allowed(name, error)) {
        return SHOAL_ERR_INVALID;
    }
    const struct shoal_piece whole = {.name = name, .version = pin->version, .length = SHOAL_TO_END};
    struct shoal_op *op = shoal_compose_pieces(shoal, to, &whole, 1, NULL);
    const int rc = shoal_wait(op);
    (void)snprintf(error, INPUT_ERROR_SIZE, "%s", shoal_op_error(op));
    shoal_op_free(op);
    return rc;
}

/* A copy gets the short name only if the other one is too long. */
static int keep_input(struct shoal *shoal, const char *name, const char *files, const struct shoal_job_pin *pin,
                      char error[INPUT_ERROR_SIZE]) {
    const struct input_copies copies = input_copies_of(files, name, pin);
    if (shoal_finish(shoal_check_plain(shoal, name)) == SHOAL_ERR_ENCRYPTED) {
        (void)snprintf(error, INPUT_ERROR_SIZE, "its bucket is encrypted");
        return SHOAL_ERR_ENCRYPTED;
    }
    const int rc = copy_pinned(shoal, name, pin, copies.name, error);
    if (rc == SHOAL_ERR_TOO_LARGE || rc == SHOAL_ERR_INVALID) {
        return copy_pinned(shoal, name, pin, copies.short_name, error);
    }
    return rc;
}

void kept_inputs_store(const struct kept_inputs *k, struct shoal *shoal, const struct shoal_job_spec *spec,
                       const struct shoal_submission *submission) {
    size_t count = 0;
    for (; spec->inputs && spec->inputs[count]; count++) {
        const char *name = spec->inputs[count];
        char escaped[SHOAL_NAME_MAX + 1], error[INPUT_ERROR_SIZE];
        if (input_follows(spec, count)) {
            continue;
        }
        int rc = keep_input(shoal, name, submission->files, &spec->pins[count], error);
        if (rc == SHOAL_ERR_NOT_FOUND && input_escaped_name(name, escaped)) {
            rc = keep_input(shoal, escaped, submission->files, &spec->pins[count], error);
        }
        if (rc != 0) {
            cli_warning("cannot keep a copy of the input %s: %s; add the job again when that input changes", name,
                        error);
        }
    }

    if (k->may_prune && !submission->unchanged) {
        prune(k, shoal, submission->files, "from/", spec->pins, count);
        prune(k, shoal, submission->files, "in/", spec->pins, count);
    }
}

void kept_inputs_warn_if_left(struct shoal *shoal, const struct shoal_job_info *job) {
    const struct shoal_client *client;
    const bool has_copies = job->spec->kind != SHOAL_BATCH && job->spec->inputs && job->spec->inputs[0];
    if (!has_copies || !shoal_is_remote(shoal)) {
        return;
    }
    struct shoal_op *op = shoal_whoami(shoal);
    if (shoal_whoami_result(op, &client) == 0 && client->prefix_count > 0) {
        cli_warning("a client with prefixes cannot list all copies of the job's inputs, so some may remain; an "
                    "admin removes them with 'shoal rm -r --now %s'",
                    job->files);
    }
    shoal_op_free(op);
}

#include "cli/jobs/kept_inputs.h"

#include <stdio.h>
#include <string.h>

#include "cli/jobs/input_pin.h"
#include "cli/term/command.h"

struct input_copy {
    struct shoal *shoal;
    char to[SHOAL_NAME_MAX + 1];
};

void kept_inputs_init(struct kept_inputs *k, const struct shoal_job_info *old, struct shoal_job_pin *pins,
                      size_t count) {
    *k = (struct kept_inputs){.may_prune = old && !old->updating};
    for (; old && old->spec->pins && old->spec->inputs[k->old_count]; k->old_count++) {
        const size_t i = k->old_count;
        k->old[i] = old->spec->pins[i];
        if (i < count && memcmp(&pins[i].digest, &k->old[i].digest, sizeof(pins[i].digest)) == 0) {
            pins[i].version = k->old[i].version;
        }
    }
}

static int copy_file(void *ctx, const char *name, const char *path, struct shoal_digest *out,
                     char error[INPUT_ERROR_SIZE]) {
    const struct input_copy *copy = ctx;
    char to[2 * sizeof(copy->to)];
    (void)out;
    (void)snprintf(to, sizeof(to), "%s%s", copy->to, path);
    struct shoal_op *op = shoal_copy(copy->shoal, name, to, NULL);
    const int rc = shoal_wait(op);
    (void)snprintf(error, INPUT_ERROR_SIZE, "%s", shoal_op_error(op));
    shoal_op_free(op);
    return rc;
}

static bool is_copy_of(const char *name, const char *files, const struct shoal_job_pin *pins, size_t count) {
    char kept[SHOAL_NAME_MAX + 1];
    for (size_t i = 0; i < count; i++) {
        input_kept_name(files, "", &pins[i], kept);
        if (strncmp(name, kept, strlen(kept)) == 0) {
            return true;
        }
    }
    return false;
}

/* A failure leaves the copies to the next update. */
static void prune(const struct kept_inputs *k, struct shoal *s, const char *files, const struct shoal_job_pin *pins,
                  size_t count) {
    char prefix[SHOAL_NAME_MAX + 1];
    const struct shoal_file *file;
    (void)snprintf(prefix, sizeof(prefix), "%sin/", files);
    struct shoal_op *list = shoal_list(s, prefix, NULL);
    while (shoal_file_next(list, &file) == 0) {
        if (!is_copy_of(file->name, files, pins, count) && !is_copy_of(file->name, files, k->old, k->old_count)) {
            (void)shoal_finish(shoal_remove(s, file->name, SHOAL_OPTIONS(shoal_change_options, .purge = true)));
        }
    }
    shoal_op_free(list);
}

void kept_inputs_store(const struct kept_inputs *k, struct shoal *s, const struct shoal_job_spec *spec,
                       const struct shoal_submission *submission) {
    size_t count = 0;
    for (; spec->inputs && spec->inputs[count]; count++) {
        const char *name = spec->inputs[count];
        struct input_copy copy = {.shoal = s};
        struct shoal_digest unused;
        char error[INPUT_ERROR_SIZE];
        input_kept_name(submission->files, name, &spec->pins[count], copy.to);
        if ((input_is_directory(name) ? input_walk(s, name, copy_file, &copy, &unused, error)
                                      : copy_file(&copy, name, "", &unused, error)) != 0) {
            cli_error("warning: cannot keep a copy of the input %s: %s; add the job again when that input changes",
                      name, error);
        }
    }
    if (k->may_prune && !submission->unchanged) {
        prune(k, s, submission->files, spec->pins, count);
    }
}

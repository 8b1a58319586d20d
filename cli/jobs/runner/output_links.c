/* Paths below work/ are the names of stored files. A relative link therefore stays valid if its target is an output, or
 * an input in the link's bucket. A link to a file that the attempt lacks is published too, because it loses nothing. */
#include "cli/jobs/runner/output_links.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/base/name_escape.h"
#include "node/system/system.h"

/* Resolves ".", ".." and repeated slashes in an absolute path. The root becomes "". */
static void normalize(char *path) {
    char *end = path;
    CHECK(path[0] == '/');
    for (const char *part = path; *part != '\0';) {
        const size_t size = 1 + strcspn(part + 1, "/");
        if (size == strlen("/..") && memcmp(part, "/..", size) == 0) {
            char *parent_end = memrchr(path, '/', (size_t)(end - path));
            end = parent_end ? parent_end : path;
        } else if (strncmp(part, "/.", size) != 0) {
            memmove(end, part, size);
            end += size;
        }
        part += size;
    }
    *end = '\0';
}

/* Whether the path is `top` or lies below it. `top` may end with a slash. */
static bool is_within(const char *path, const char *top) {
    size_t size = strlen(top);
    if (size > 0 && top[size - 1] == '/') {
        size--;
    }
    return strncmp(path, top, size) == 0 && (path[size] == '/' || path[size] == '\0');
}

/* The directories above a stored file exist too. */
static bool is_at_or_above(const char *name, shoal_strings names) {
    for (; names && *names; names++) {
        if (is_within(*names, name)) {
            return true;
        }
    }
    return false;
}

static bool is_within_any(const char *name, shoal_strings names) {
    for (; names && *names; names++) {
        if (is_within(name, *names)) {
            return true;
        }
    }
    return false;
}

static int find_directory(struct shoal *shoal, const char *name) {
    char prefix[SHOAL_NAME_MAX + sizeof("/")];
    const struct shoal_file *file;
    (void)snprintf(prefix, sizeof(prefix), "%s/", name);
    struct shoal_op *op = shoal_list(shoal, prefix, SHOAL_OPTIONS(shoal_list_options, .page_size = 1));
    const int rc = shoal_file_next(op, &file);
    shoal_op_free(op);
    return rc == SHOAL_DONE ? SHOAL_ERR_NOT_FOUND : rc;
}

static int find_name(struct shoal *shoal, const char *name, bool is_file) {
    if (shoal_check_name(name, strlen(name), NULL) != 0) {
        return SHOAL_ERR_NOT_FOUND;
    }
    if (!is_file) {
        return find_directory(shoal, name);
    }
    return shoal_finish(shoal_stat(shoal, name, NULL));
}

/* The commands store an escaped name, and other clients a literal one. */
static int find_path(struct shoal *shoal, const char *path, bool is_file) {
    char escaped[SHOAL_NAME_MAX + 1];
    const int rc = find_name(shoal, path, is_file);
    if (rc != SHOAL_ERR_NOT_FOUND || !name_escape(path, escaped, sizeof(escaped))) {
        return rc;
    }
    return find_name(shoal, escaped, is_file);
}

static int check_name(const struct task_files *t, const char *output, const char *name) {
    const struct shoal_job_spec *spec = t->attempt->spec;
    const bool shares_bucket = strncmp(name, output, strcspn(output, "/") + 1) == 0;
    if (is_at_or_above(name, spec->outputs) || is_within_any(name, spec->outputs)) {
        return 0;
    }
    if (shares_bucket && is_at_or_above(name, spec->inputs)) {
        return 0;
    }

    const int fd = workspace_open(t->launch->workspace, name, O_RDONLY);
    const int error = fd < 0 ? errno : 0;
    sys_close(fd);
    if (error == ENOENT) {
        return 0;
    }
    if (!shares_bucket || !is_within_any(name, spec->inputs)) {
        return SHOAL_ERR_NOT_FOUND;
    }
    if (error == ELOOP || error == ENOTDIR) {
        return 0; /* the path has a further link, so it need not be a stored name */
    }
    return find_path(t->shoal, name, error != EINVAL); /* the job may have added it to the input */
}

static int check_relative(const struct task_files *t, const char *output, const char *resolved) {
    const char *work = t->launch->directory;
    if (is_within(resolved, work) && strlen(resolved) > strlen(work)) {
        return check_name(t, output, resolved + strlen(work) + 1);
    }
    for (const char *const *name = workspace_job_directories; *name; name++) {
        char directory[PATH_MAX];
        (void)snprintf(directory, sizeof(directory), "%s/%s", t->launch->workspace->path, *name);
        if (is_within(resolved, directory)) {
            return SHOAL_ERR_NOT_FOUND;
        }
    }
    return 0;
}

static int check_absolute(const struct task_files *t, const char *target) {
    char resolved[PATH_MAX + 1];
    (void)snprintf(resolved, sizeof(resolved), "%s", target);
    normalize(resolved);
    return is_within(resolved, t->launch->workspace->path) ? SHOAL_ERR_NOT_FOUND : 0;
}

int output_link_check(const struct task_files *t, const char *output, const char *path, const char *target) {
    char *resolved;
    if (target[0] == '/') {
        return check_absolute(t, target);
    }
    CHECK(asprintf(&resolved, "%s/%s%s/../%s", t->launch->directory, output, path, target) >= 0);
    normalize(resolved);
    const int rc = check_relative(t, output, resolved);
    free(resolved);
    return rc;
}

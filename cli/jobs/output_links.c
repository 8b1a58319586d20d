/* Paths below work/ are the names of stored files. A relative link therefore stays valid if its target is an output, or
 * an input in the link's bucket. A link to a file that the attempt lacks is published too, because it loses nothing. */
#include "cli/jobs/output_links.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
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
static bool is_stored_with(const char *name, shoal_strings names) {
    for (; names && *names; names++) {
        if (is_within(name, *names) || is_within(*names, name)) {
            return true;
        }
    }
    return false;
}

static bool is_only_local(const struct task_files *t, const char *output, const char *name) {
    const bool shares_bucket = strncmp(name, output, strcspn(output, "/") + 1) == 0;
    if (is_stored_with(name, t->attempt->spec->outputs)) {
        return false;
    }
    if (shares_bucket && is_stored_with(name, t->attempt->spec->inputs)) {
        return false;
    }
    const int fd = workspace_open(t->launch->workspace, name, O_RDONLY);
    if (fd < 0) {
        return errno != ENOENT;
    }
    sys_close(fd);
    return true;
}

static bool is_lost(const struct task_files *t, const char *output, const char *resolved) {
    const char *work = t->launch->directory;
    if (is_within(resolved, work) && strlen(resolved) > strlen(work)) {
        return is_only_local(t, output, resolved + strlen(work) + 1);
    }
    for (const char *const *name = workspace_job_directories; *name; name++) {
        char directory[PATH_MAX];
        (void)snprintf(directory, sizeof(directory), "%s/%s", t->launch->workspace->path, *name);
        if (is_within(resolved, directory)) {
            return true;
        }
    }
    return false;
}

bool output_link_would_dangle(const struct task_files *t, const char *output, const char *path, const char *target) {
    char *resolved;
    if (target[0] == '/') {
        return is_within(target, t->launch->workspace->path);
    }
    CHECK(asprintf(&resolved, "%s/%s%s/../%s", t->launch->directory, output, path, target) >= 0);
    normalize(resolved);
    const bool would_dangle = is_lost(t, output, resolved);
    free(resolved);
    return would_dangle;
}

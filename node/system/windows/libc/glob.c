/* Expands wildcards. FindFirstFile would also match short names, so that *.htm found a.html. */
#include <dirent.h>
#include <fnmatch.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/system/windows/libc/files_internal.h"

#define FOLDED_SIZE (3 * PATH_MAX)

/* Writes the upper case. It replaces '[', which is special only to fnmatch, by a character that no name has. */
static const char *fold(const char *name, size_t size, char out[FOLDED_SIZE]) {
    wchar_t wide[PATH_MAX];
    const int count = MultiByteToWideChar(CP_UTF8, 0, name, (int)size, wide, PATH_MAX - 1);
    (void)LCMapStringEx(LOCALE_NAME_INVARIANT, LCMAP_UPPERCASE, wide, count, wide, count, NULL, NULL, 0);
    out[WideCharToMultiByte(CP_UTF8, 0, wide, count, out, FOLDED_SIZE - 1, NULL, NULL)] = '\0';
    for (char *at = out; (at = strchr(at, '['));) {
        *at = '<';
    }
    return out;
}

/* By custom, *.* also matches a name without a dot. */
static bool matches(const char *pattern, size_t size, const char *name) {
    char folded_pattern[FOLDED_SIZE], folded_name[FOLDED_SIZE];
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
        return false;
    }
    if (size == 3 && strncmp(pattern, "*.*", size) == 0) {
        return true;
    }
    return fnmatch(fold(pattern, size, folded_pattern), fold(name, strlen(name), folded_name), 0) == 0;
}

static int add_path(glob_t *paths, const char *path) {
    if (faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) != 0 && errno == ENOENT) {
        return 0;
    }
    char **all = reallocarray(paths->gl_pathv, paths->gl_pathc + 1, sizeof(*all));
    if (!all) {
        return GLOB_NOSPACE;
    }
    paths->gl_pathv = all;
    all[paths->gl_pathc] = strdup(path);
    return all[paths->gl_pathc++] ? 0 : GLOB_NOSPACE;
}

/* The first `start` bytes of the pattern are literal. */
static int expand(const char *pattern, size_t start, glob_t *paths) {
    char path[PATH_MAX];
    const char *name = strpbrk(pattern + start, "*?");
    if (!name) {
        return add_path(paths, pattern);
    }
    while (name > pattern + start && name[-1] != '/') {
        name--;
    }
    const int above = (int)(name - pattern);
    const size_t size = strcspn(name, "/");
    (void)snprintf(path, sizeof(path), "%.*s.", above, pattern);
    DIR *dir = opendir(path);
    if (!dir) {
        return errno == ENOENT || errno == ENOTDIR ? 0 : GLOB_ABORTED;
    }

    int rc = 0;
    while (rc == 0) {
        errno = 0;
        const struct dirent *entry = readdir(dir);
        if (!entry) {
            rc = errno != 0 ? GLOB_ABORTED : 0;
            break;
        }
        if (!matches(name, size, entry->d_name) || (name[size] == '/' && entry->d_type != DT_DIR)) {
            continue;
        }
        if (snprintf(path, sizeof(path), "%.*s%s%s", above, pattern, entry->d_name, name + size) >= PATH_MAX) {
            errno = ENAMETOOLONG;
            rc = GLOB_ABORTED;
        } else {
            rc = expand(path, (size_t)above + strlen(entry->d_name), paths);
        }
    }
    (void)closedir(dir);
    return rc;
}

static int compare_paths(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

int glob(const char *pattern, int flags, int (*on_error)(const char *, int), glob_t *out) {
    (void)flags, (void)on_error;
    *out = (glob_t){0};
    const int rc = expand(pattern, windows_volume_size(pattern), out);
    if (rc != 0 || out->gl_pathc == 0) {
        globfree(out);
        return rc != 0 ? rc : GLOB_NOMATCH;
    }
    qsort(out->gl_pathv, out->gl_pathc, sizeof(*out->gl_pathv), compare_paths);
    return 0;
}

void globfree(glob_t *paths) {
    for (size_t i = 0; i < paths->gl_pathc; i++) {
        free(paths->gl_pathv[i]);
    }
    free(paths->gl_pathv);
    *paths = (glob_t){0};
}

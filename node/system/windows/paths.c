#include "node/system/paths.h"

#include <glob.h>
#include <string.h>

#include "crypto/check.h"
#include "node/system/windows/libc/files_internal.h"

static bool is_separator(char character) {
    return character == '/' || character == '\\';
}

static char *copy_of(const char *text) {
    char *copy = strdup(text);
    CHECK(copy);
    return copy;
}

/* C:a.txt and \a.txt depend on the state of a drive, and \\?\C:\a.txt has a second spelling. */
static bool needs_resolving(const char *typed) {
    return typed[0] == '\\' || (windows_volume_size(typed) > 0 && sys_path_root_size(typed) == 0);
}

/* It keeps a final separator, which marks a directory. */
static bool resolve(const char *typed, char out[PATH_MAX]) {
    wchar_t wide[WINDOWS_PATH_SIZE];
    if (!windows_path(AT_FDCWD, typed, wide)) {
        return false;
    }
    if (is_separator(typed[strlen(typed) - 1]) && wide[wcslen(wide) - 1] != L'\\') {
        wcscat(wide, L"\\");
    }
    return windows_narrow_path(wide, out, PATH_MAX) && sys_path_root_size(out) > 0;
}

char *sys_path_from_user(char *typed) {
    char full[PATH_MAX];
    if (strcasecmp(typed, "NUL") == 0) {
        return copy_of("/dev/null");
    }
    if (strcasecmp(typed, "CON") == 0) {
        return copy_of("-");
    }
    if (needs_resolving(typed) && resolve(typed, full)) {
        return copy_of(full);
    }
    char *path = copy_of(typed);
    for (char *at = path; (at = strchr(at, '\\'));) {
        *at = '/';
    }
    return path;
}

int sys_path_expand(const char *path, char ***ret_matches) {
    glob_t found;
    if (!strpbrk(path + windows_volume_size(path), "*?")) {
        return 0;
    }
    const int rc = glob(path, 0, NULL, &found);
    if (rc == GLOB_NOMATCH) {
        return windows_refuse(ENOENT);
    }
    *ret_matches = found.gl_pathv;
    return rc == 0 ? (int)found.gl_pathc : -1;
}

size_t sys_path_root_size(const char *path) {
    const size_t size = windows_volume_size(path);
    if (is_separator(path[size])) {
        return size + 1;
    }
    return is_separator(path[0]) ? size : 0;
}

bool sys_path_is_explicit(const char *typed) {
    const size_t dots = strspn(typed, ".");
    return sys_path_root_size(typed) > 0 || (dots > 0 && dots <= 2 && dots == strcspn(typed, "/\\"));
}

bool sys_path_is_name(const char *text) {
    return !strpbrk(text, "\\:");
}

/* Converts paths. It resolves their components itself, because Win32 would drop a final dot and open CON as a device.
 */
#include <ctype.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <windows.h>
#include <winternl.h>

#include "node/system/windows/libc/files_internal.h"
#include "crypto/count_of.h"

#define SEPARATORS "/\\"
#define LONG_PREFIX L"\\\\?\\"
#define SHARE_PREFIX LONG_PREFIX "UNC\\"

static bool refuse(int error) {
    errno = error;
    return false;
}

static bool starts_with(const wchar_t *path, const wchar_t *prefix) {
    return wcsncmp(path, prefix, wcslen(prefix)) == 0;
}

size_t windows_volume_size(const char *path) {
    if (isalpha((unsigned char)path[0]) && path[1] == ':') {
        return 2;
    }
    size_t size = strspn(path, SEPARATORS);
    if (size != 2) {
        return 0;
    }
    size += strcspn(path + size, SEPARATORS);
    size += strspn(path + size, SEPARATORS);
    return size + strcspn(path + size, SEPARATORS);
}

/* Any user can create C:\etc, so the fixed paths of Unix must not lead there. */
static bool is_of_unix(const char *path) {
    static const char *const folders[] = {"/dev/", "/etc/", "/proc/", "/run/", "/sys/", "/usr/", "/var/"};
    for (size_t i = 0; i < COUNT_OF(folders); i++) {
        if (strncmp(path, folders[i], strlen(folders[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* It leaves space for a separator. */
static bool append(wchar_t path[WINDOWS_PATH_SIZE], const char *text, size_t size) {
    const size_t used = wcslen(path);
    if (used + size + 2 > WINDOWS_PATH_SIZE) {
        return refuse(ENAMETOOLONG);
    }
    const int count = MultiByteToWideChar(CP_UTF8, MB_ERR_INVALID_CHARS, text, (int)size, path + used, (int)size);
    if (count == 0 && size > 0) {
        return refuse(EILSEQ);
    }
    path[used + (size_t)count] = L'\0';
    return true;
}

static void end_with_separator(wchar_t *path) {
    if (path[wcslen(path) - 1] != L'\\') {
        wcscat(path, L"\\");
    }
}

/* Includes the separator after the drive or the share. */
static size_t root_size(const wchar_t *path) {
    size_t size = wcslen(LONG_PREFIX);
    for (int left = starts_with(path, SHARE_PREFIX) ? 3 : 1; left > 0 && path[size] != L'\0'; size++) {
        left -= path[size] == L'\\';
    }
    return size;
}

/* `path` ends with a separator, before and after. A colon would select a stream of another file. */
static bool enter(wchar_t path[WINDOWS_PATH_SIZE], const char *name, size_t size) {
    if (size == 1 && name[0] == '.') {
        return true;
    }
    if (size == 2 && name[0] == '.' && name[1] == '.') {
        if (wcslen(path) > root_size(path)) {
            path[wcslen(path) - 1] = L'\0';
            wcsrchr(path, L'\\')[1] = L'\0';
        }
        return true;
    }
    if (memchr(name, ':', size)) {
        return refuse(EINVAL);
    }
    if (!append(path, name, size)) {
        return false;
    }
    end_with_separator(path);
    return true;
}

/* Finds the directory for the first `size` bytes of a path, which may depend on the current drive and directory. */
static bool find_start(const char *path, size_t size, wchar_t out[WINDOWS_PATH_SIZE]) {
    wchar_t full[PATH_MAX];
    out[0] = L'\0';
    if (!append(out, path, size)) {
        return false;
    }
    const DWORD count = GetFullPathNameW(size > 0 ? out : L".", PATH_MAX, full, NULL);
    if (count == 0 || count >= PATH_MAX) {
        return refuse(count == 0 ? ENOENT : ENAMETOOLONG);
    }
    if (starts_with(full, LONG_PREFIX) || starts_with(full, L"\\\\.\\")) {
        wcscat(wcscpy(out, LONG_PREFIX), full + wcslen(LONG_PREFIX));
    } else if (starts_with(full, L"\\\\")) {
        wcscat(wcscpy(out, SHARE_PREFIX), full + 2);
    } else {
        wcscat(wcscpy(out, LONG_PREFIX), full);
    }
    return true;
}

static bool enter_all(wchar_t path[WINDOWS_PATH_SIZE], const char *names) {
    bool needs_directory = false;
    end_with_separator(path);
    while (*names != '\0') {
        const size_t size = strcspn(names, SEPARATORS);
        if (!enter(path, names, size)) {
            return false;
        }
        needs_directory = names[size] != '\0' || (size == 1 && names[0] == '.');
        names += size + strspn(names + size, SEPARATORS);
    }
    if (wcslen(path) > root_size(path)) {
        path[wcslen(path) - 1] = L'\0';
    }
    /* A missing file has all attributes. */
    if (needs_directory && !(GetFileAttributesW(path) & FILE_ATTRIBUTE_DIRECTORY)) {
        return refuse(ENOTDIR);
    }
    return true;
}

/* Wine's GetFinalPathNameByHandle ends at MAX_PATH. Its kernel has the whole path, with the prefix \??\. */
static bool find_path_in_wine(HANDLE file, wchar_t out[WINDOWS_PATH_SIZE]) {
    struct {
        UNICODE_STRING name;
        wchar_t text[WINDOWS_PATH_SIZE - 4];
    } info = {0};
    if (NtQueryObject(file, ObjectNameInformation, &info, sizeof(info), NULL) != 0 ||
        !starts_with(info.text, L"\\??\\")) {
        return false;
    }
    wcscat(wcscpy(out, LONG_PREFIX), info.text + wcslen(LONG_PREFIX));
    return true;
}

bool windows_path_of(HANDLE file, wchar_t out[WINDOWS_PATH_SIZE]) {
    const DWORD size = GetFinalPathNameByHandleW(file, out, WINDOWS_PATH_SIZE - 1, VOLUME_NAME_DOS);
    if (size >= WINDOWS_PATH_SIZE - 1) {
        return refuse(ENAMETOOLONG);
    }
    return windows_result(size > 0 || find_path_in_wine(file, out)) == 0;
}

bool windows_path(int dir, const char *path, wchar_t out[WINDOWS_PATH_SIZE]) {
    if (strcmp(path, "/dev/null") == 0) {
        wcscpy(out, LONG_PREFIX "NUL");
        return true;
    }
    if (path[0] == '\0' || is_of_unix(path)) {
        return refuse(ENOENT);
    }
    if (dir == AT_FDCWD) {
        size_t size = windows_volume_size(path);
        size += strspn(path + size, SEPARATORS) > 0;
        return find_start(path, size, out) && enter_all(out, path + size);
    }
    /* A path below a directory may come from a stored name, so it can have neither a drive nor a backslash. */
    if (path[0] == '/' || strchr(path, '\\')) {
        return refuse(EINVAL);
    }
    return windows_path_of(windows_handle(dir), out) && enter_all(out, path);
}

bool windows_narrow_path(const wchar_t *path, char *out, size_t size) {
    const bool is_share = starts_with(path, SHARE_PREFIX);
    if (is_share) {
        path += wcslen(SHARE_PREFIX) - 2;
    } else if (starts_with(path, LONG_PREFIX)) {
        path += wcslen(LONG_PREFIX);
    }
    if (windows_result(WideCharToMultiByte(CP_UTF8, WC_ERR_INVALID_CHARS, path, -1, out, (int)size, NULL, NULL)) != 0) {
        return false;
    }
    if (is_share) {
        out[0] = '/';
    }
    for (char *at = out; (at = strchr(at, '\\'));) {
        *at = '/';
    }
    return true;
}

char *realpath(const char *path, char *out) {
    wchar_t wide[WINDOWS_PATH_SIZE];
    char own[PATH_MAX];
    HANDLE file = windows_open(AT_FDCWD, path, 0, 0);
    if (!file) {
        return NULL;
    }
    const bool is_found = windows_path_of(file, wide);
    CloseHandle(file);
    if (!is_found || !windows_narrow_path(wide, out ? out : own, PATH_MAX)) {
        return NULL;
    }
    if (!out) {
        return strdup(own);
    }
    return out;
}

char *getcwd(char *out, size_t size) {
    wchar_t wide[WINDOWS_PATH_SIZE];
    if (!windows_path(AT_FDCWD, ".", wide) || !windows_narrow_path(wide, out, size)) {
        return NULL;
    }
    return out;
}

static char *skip_root(char *path) {
    path += windows_volume_size(path);
    return path + strspn(path, SEPARATORS);
}

static char *cut_separators(char *names) {
    char *end = names + strlen(names);
    while (end > names && strchr(SEPARATORS, end[-1])) {
        *--end = '\0';
    }
    return end;
}

/* mingw-w64's basename and dirname change the locale of the process while they run. */
char *basename(char *path) {
    char *names = skip_root(path);
    char *last = cut_separators(names);
    while (last > names && !strchr(SEPARATORS, last[-1])) {
        last--;
    }
    return last;
}

char *dirname(char *path) {
    *basename(path) = '\0';
    (void)cut_separators(skip_root(path));
    return path[0] != '\0' ? path : (char *)".";
}

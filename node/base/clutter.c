/* The names that systems create by themselves; see clutter.h. */
#include "node/base/clutter.h"

#include <string.h>
#include <strings.h>

#include "crypto/count_of.h"

/* A final '*' matches any rest. The disks that have these names often ignore case. */
static const char *const names[] = {
    /* Linux and its desktops */
    "lost+found", ".Trash-*", ".directory",
    /* macOS */
    ".DS_Store", "._*", ".localized", ".Spotlight-V100", ".fseventsd", ".Trashes", ".TemporaryItems",
    ".DocumentRevisions-V100", ".apdisk",
    /* Windows */
    "desktop.ini", "Thumbs.db", "System Volume Information", "$RECYCLE.BIN",
    /* Synology and QNAP */
    "@eaDir", "#recycle", "#snapshot", "@Recycle", "@Recently-Snapshot", ".@__thumb"};

const char *clutter_pattern(size_t index) {
    return index < COUNT_OF(names) ? names[index] : NULL;
}

static bool matches(const char *pattern, const char *name, size_t size) {
    const size_t fixed = strcspn(pattern, "*");
    const bool has_right_size = pattern[fixed] == '*' ? size > fixed : size == fixed;
    return has_right_size && strncasecmp(pattern, name, fixed) == 0;
}

static bool is_component(const char *name, size_t size) {
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (matches(names[i], name, size)) {
            return true;
        }
    }
    return false;
}

bool clutter_is_name(const char *name) {
    return is_component(name, strlen(name));
}

bool clutter_is_path(const char *path) {
    for (;;) {
        const size_t size = strcspn(path, "/");
        if (is_component(path, size)) {
            return true;
        }
        if (path[size] == '\0') {
            return false;
        }
        path += size + 1;
    }
}

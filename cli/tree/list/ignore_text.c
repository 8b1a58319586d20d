/* See ignore_text.h. */
#include "cli/tree/list/ignore_text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/tree/disk/safe_path.h"
#include "cli/tree/plan/own_names.h"
#include "crypto/prefix.h"
#include "node/system/system.h"

static const char *cause_of(const struct text *text, int error) {
    if (error == EFBIG) {
        return "it is larger than 64 KiB; shorten it";
    }
    return error == 0 ? NULL : text_strerror(text, error);
}

const char *ignore_text_decode(const void *bytes, size_t size, struct text *out) {
    *out = (struct text){0};
    if (size > IGNORE_TEXT_MAX) {
        return cause_of(out, EFBIG);
    }
    const int error = text_decode(size > 0 ? bytes : "", size, TEXT_LINES, out);
    return cause_of(out, error);
}

const char *ignore_text_read(int directory, const char *path, struct text *out) {
    struct stat st;
    *out = (struct text){0};
    if (fstatat(directory, path, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return cause_of(out, errno);
    }
    if (S_ISLNK(st.st_mode)) {
        return IGNORE_IS_LINK;
    }
    if (!S_ISREG(st.st_mode)) {
        return "it is not a regular file; rename it";
    }

    const int fd = safe_open(directory, path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (fd < 0) {
        return cause_of(out, errno);
    }
    const int error = text_read(fd, IGNORE_TEXT_MAX, TEXT_LINES, out);
    sys_close(fd);
    return cause_of(out, error);
}

/* Git takes this line of Syncthing for a comment. Returns its number, or 0. */
static size_t find_include(const char *text) {
    size_t line = 1;
    for (const char *at = text; !starts_with(at, "#include "); at++, line++) {
        at = strchr(at, '\n');
        if (!at) {
            return 0;
        }
    }
    return line;
}

bool ignore_text_compile(char *text, struct filter *out, struct filter_file_error *ret_error) {
    const size_t include = find_include(text);
    if (include > 0) {
        *ret_error = (struct filter_file_error){
            .line = include, .cause = "included files are not supported: copy their patterns into this file"};
        return false;
    }
    if (!filter_file_add(out, IGNORE_SHARED_PATH, text, ret_error)) {
        return false;
    }

    for (size_t i = 0; i < out->count && !ret_error->cause; i++) {
        const struct filter_rule *rule = &out->rules[i];
        char line[PATH_MAX];
        (void)snprintf(line, sizeof(line), "%s", rule->text);
        ret_error->line = rule->line;
        ret_error->cause = filter_file_doubt(rule, filter_file_pattern(line));
    }
    return !ret_error->cause;
}

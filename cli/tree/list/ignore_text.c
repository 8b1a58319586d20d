/* See ignore_text.h. */
#include "cli/tree/list/ignore_text.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/tree/disk/live_files.h"
#include "cli/tree/disk/safe_path.h"
#include "cli/tree/list/ignore_lines.h"
#include "cli/tree/plan/own_names.h"
#include "crypto/check.h"
#include "node/system/libc.h"
#include "node/system/paths.h"
#include "node/system/system.h"
#include "node/text/text.h"

#define READ_SIZE 4096
#define WIDE_MARK_BYTE 0xfe /* It and 0xff form the byte order mark of UTF-16. */
#define TOO_LARGE "it is larger than 64 KiB; shorten it"
#define OWN_TEMPORARY IGNORE_OWN_PATH ".new"

void ignore_text_name_root(struct ignore_set *set, const char *directory) {
    char real[PATH_MAX];
    (void)snprintf(set->root_name, sizeof(set->root_name), "%.*s", NAME_MAX,
                   realpath(directory, real) ? sys_base_name(real) : "");
}

/* ---- from bytes to rules ----------------------------------------------------------------------------------------- */

static void set_mistake(struct ignore_file *file, size_t line, const char *cause) {
    CHECK((line > 0 ? asprintf(&file->mistake, ":%zu: %s", line, cause) : asprintf(&file->mistake, ": %s", cause)) > 0);
}

/* Another machine may have stored such a file. Its ASCII characters still show which paths its lines mean. */
static void compile_undecoded(struct ignore_file *file, struct ignore_syntax syntax) {
    static const char mark[] = "\xef\xbb\xbf";
    const bool has_mark = file->size >= strlen(mark) && memcmp(file->bytes.bytes, mark, strlen(mark)) == 0;
    struct filter_file_error unused;
    char *text = calloc(file->size + 1, 1), *end = text;
    CHECK(text);
    for (size_t i = has_mark ? strlen(mark) : 0; i < file->size; i++) {
        const uint8_t byte = file->bytes.bytes[i];
        if (byte == '\r') {
            *end++ = '\n';
        } else if (byte != 0 && byte < WIDE_MARK_BYTE) {
            *end++ = (char)(isascii(byte) ? byte : '?');
        }
    }
    (void)ignore_lines_compile(text, syntax, &file->filter, &unused);
    free(text);
}

static void compile(struct ignore_file *file) {
    const struct ignore_syntax syntax = {ignore_is_rules_path(file->path), file->directory[0] == '\0'};
    struct filter_file_error refused;
    struct text text;
    const int error = text_decode(file->size > 0 ? file->bytes.bytes : (const void *)"", file->size, TEXT_LINES, &text);
    if (error != 0) {
        set_mistake(file, 0, text_strerror(&text, error));
        compile_undecoded(file, syntax);
    } else if (!ignore_lines_compile(text.bytes, syntax, &file->filter, &refused)) {
        set_mistake(file, refused.line, refused.cause);
    }
    text_release(&text);
}

static struct ignore_file *new_file(const char *path, struct ignore_content content) {
    const size_t name_size = strlen(ignore_is_rules_path(path) ? "/" IGNORE_SHARED_PATH : "/" IGNORE_OWN_PATH);
    struct ignore_file *file = calloc(1, sizeof(*file));
    CHECK(file);
    file->path = strdup(path);
    file->directory = strndup(path, strlen(path) > name_size ? strlen(path) - name_size : 0);
    CHECK(file->path && file->directory);
    file->size = content.size;
    file->is_read = !content.cause;
    file->filter.reads_as_windows = SYS_HAS_WINDOWS_PATHS;
    if (content.cause) {
        set_mistake(file, 0, content.cause);
        return file;
    }
    buf_init(&file->bytes, IGNORE_TEXT_MAX);
    buf_append(&file->bytes, content.bytes, content.size);
    CHECK(!file->bytes.error);
    compile(file);
    return file;
}

struct ignore_file *ignore_text_add(struct ignore_set *set, const char *path, struct ignore_content content,
                                    enum ignore_holder holder) {
    struct digest digest;
    if (!content.cause && content.size > IGNORE_TEXT_MAX) {
        content.cause = TOO_LARGE;
    }
    content.bytes = content.size > 0 ? content.bytes : "";
    digest_of(content.cause ? content.cause : content.bytes, content.cause ? strlen(content.cause) : content.size,
              &digest);
    EACH_IGNORE_FILE(file, set) {
        if (file->size == content.size && digest_equal(&file->digest, &digest) && strcmp(file->path, path) == 0) {
            file->holders |= holder;
            return file;
        }
    }

    struct ignore_file *file = new_file(path, content);
    file->digest = digest;
    file->holders = holder;
    if (set->spares_rules && ignore_is_rules_path(path)) {
        (void)filter_add(&file->filter, FILTER_INCLUDE, IGNORE_SHARED_PATH,
                         file->filter.count > 0 ? file->filter.rules->file : IGNORE_SHARED_PATH);
    }
    ignore_set_link(set, file);
    return file;
}

/* ---- local files ------------------------------------------------------------------------------------------------- */

int ignore_text_load(int directory, const char *name, struct buf *out) {
    uint8_t bytes[READ_SIZE];
    const int fd = safe_open(directory, name, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    ssize_t size = fd >= 0 ? 1 : -1;
    while (size > 0 && !out->error && (size = read(fd, bytes, sizeof(bytes))) > 0) {
        buf_append(out, bytes, (size_t)size);
    }
    sys_close(fd);
    if (size < 0) {
        return errno;
    }
    return out->error ? EFBIG : 0;
}

static bool is_absence(int error) {
    return error == ENOENT || error == ENOTDIR || error == ELOOP;
}

/* Notepad adds the extension. A listing shows a misnamed shared file, but not the machine's own. */
static int examine_misnamed(int directory, const char *name, struct ignore_content *out) {
    char misnamed[PATH_MAX];
    struct stat st;
    (void)snprintf(misnamed, sizeof(misnamed), "%s.txt", name);
    out->cause = "its lines are in ignore.txt, where they have no effect; rename that file";
    if (fstatat(directory, misnamed, &st, AT_SYMLINK_NOFOLLOW) == 0) {
        return 0;
    }
    (void)snprintf(misnamed, sizeof(misnamed), "%.*s" IGNORE_SHARED_PATH, (int)(sys_base_name(name) - name), name);
    out->cause =
        "its lines are in " TWO_WAY_HOME "/" IGNORE_SHARED_PATH ", where they have no effect; rename that file";
    return fstatat(directory, misnamed, &st, AT_SYMLINK_NOFOLLOW) == 0 ? 0 : errno;
}

/* Returns an errno, unless the file has a content or a cause. */
static int examine(int directory, const char *name, struct buf *bytes, struct ignore_content *out) {
    struct stat st;
    if (fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return errno == ENOENT && !ignore_is_rules_path(name) ? examine_misnamed(directory, name, out) : errno;
    }
    if (!S_ISREG(st.st_mode)) {
        out->size = S_ISLNK(st.st_mode) ? (uint64_t)st.st_size : 0;
        out->cause = S_ISLNK(st.st_mode) ? IGNORE_IS_LINK : "it is not a regular file; rename it";
        return 0;
    }
    const int error = ignore_text_load(directory, name, bytes);
    if (error == EFBIG || error == EACCES) {
        out->size = (uint64_t)st.st_size;
        out->cause = error == EFBIG ? TOO_LARGE : "it is unreadable; correct its permissions";
        return 0;
    }
    *out = (struct ignore_content){bytes->bytes, bytes->size, NULL};
    return error;
}

/* A half-written file may lack any line. The search for a writer can be slow, so a version gets only one. */
static bool is_half_written(const struct ignore_file *known, const struct buf *bytes, int directory, const char *name) {
    const bool is_known = known && known->is_read && known->size == bytes->size &&
                          (bytes->size == 0 || memcmp(known->bytes.bytes, bytes->bytes, bytes->size) == 0);
    return !is_known && live_find_writer(directory, name) == WRITER_PRESENT;
}

const char *ignore_text_strerror(int error) {
    return error == EBUSY ? "a program is writing it" : strerror(error);
}

int ignore_text_read(struct ignore_set *set, const char *path, int directory, const char *name,
                     struct ignore_file **ret_file) {
    struct ignore_content content = {0};
    struct buf bytes;
    buf_init(&bytes, IGNORE_TEXT_MAX);
    int error = examine(directory, name, &bytes, &content);
    if (error == 0 && !content.cause &&
        is_half_written(ignore_set_find(set, path, IGNORE_LOCAL), &bytes, directory, name)) {
        error = EBUSY;
    }
    *ret_file = error == 0 ? ignore_text_add(set, path, content, IGNORE_LOCAL) : NULL;
    buf_release(&bytes);
    return is_absence(error) ? 0 : error;
}

int ignore_text_reread(struct ignore_set *set, int root, const char *path) {
    struct ignore_file *file;
    const int error = ignore_text_read(set, path, root, path, &file);
    if (error != 0) {
        return error;
    }
    ignore_set_forget(set, path, IGNORE_LOCAL);
    if (file) {
        file->holders |= IGNORE_LOCAL;
    }
    return 0;
}

/* ---- the machine's own file -------------------------------------------------------------------------------------- */

static int load_own(int root, struct buf *out) {
    buf_init(out, IGNORE_TEXT_MAX);
    const int error = ignore_text_load(root, IGNORE_OWN_PATH, out);
    return error == ENOENT ? 0 : error;
}

/* The old lines may be in another encoding, so the result has them as UTF-8. */
static int extend(const struct buf *old, const char *lines, size_t size, struct buf *out) {
    struct ignore_set trial = {0};
    struct text text;
    const int error = text_decode(old->size > 0 ? old->bytes : (const void *)"", old->size, TEXT_LINES, &text);
    if (error != 0) {
        return error;
    }
    buf_append(out, text.bytes, text.size);
    buf_append(out, "\n", text.size > 0 && text.bytes[text.size - 1] != '\n');
    buf_append(out, lines, size);
    text_release(&text);
    const struct ignore_content content = {out->bytes, out->size, NULL};
    const bool is_usable = !out->error && !ignore_text_add(&trial, IGNORE_OWN_PATH, content, IGNORE_LOCAL)->mistake;
    ignore_set_release(&trial);
    return is_usable ? 0 : EFBIG;
}

/* Returns zeros for a missing file. */
static struct stat status_of_own(int root) {
    struct stat st;
    return fstatat(root, IGNORE_OWN_PATH, &st, AT_SYMLINK_NOFOLLOW) == 0 ? st : (struct stat){0};
}

/* The flush takes long enough for a user to save the file. */
static int replace_own(int root, const struct stat *before, const struct buf *text) {
    if (!sys_create_file(root, OWN_TEMPORARY,
                         &(const struct sys_file){text->bytes, text->size, .mode = S_IRUSR | S_IWUSR})) {
        return errno;
    }
    const struct stat now = status_of_own(root);
    if (now.st_size != before->st_size || memcmp(&now.st_ctim, &before->st_ctim, sizeof(now.st_ctim)) != 0) {
        return EBUSY;
    }
    return renameat(root, OWN_TEMPORARY, root, IGNORE_OWN_PATH) == 0 && sys_sync_parent(root, IGNORE_OWN_PATH) ? 0
                                                                                                               : errno;
}

int ignore_text_append_own(int root, const char *lines, size_t size) {
    const struct stat before = status_of_own(root);
    struct buf old, text;
    buf_init(&text, IGNORE_TEXT_MAX);
    int error = load_own(root, &old);
    if (error == 0) {
        error = extend(&old, lines, size, &text);
    }
    if (error == 0) {
        error = replace_own(root, &before, &text);
    }
    buf_release(&old);
    buf_release(&text);
    return error;
}

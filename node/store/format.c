/* Reads the format numbers of a store without opening it. */
#include "node/store/format.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <lmdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/store/file_read_internal.h"
#include "node/store/repair/pages.h"
#include "node/store/store.h"

#define NUMBER_DIGITS_MAX 4
#define JOURNAL_FILE_PREFIX "wal-"
#define JOURNAL_MAGIC_SIZE 16
/* Development snapshots of LMDB 1.0 report themselves as 0.9.90. lmdb.cmake applies the same limit. */
#define LMDB_PATCH_LIMIT 90

/* The number in "PREFIX123", which may be padded with NUL bytes; 0 for any other text. */
static unsigned number_after(const char *prefix, struct slice text) {
    size_t start = strlen(prefix), at = start;
    unsigned number = 0;
    if (text.size < start || memcmp(text.bytes, prefix, start) != 0) {
        return 0;
    }

    const size_t end = MIN(text.size, start + NUMBER_DIGITS_MAX);
    for (; at < end && text.bytes[at] >= '0' && text.bytes[at] <= '9'; at++) {
        number = number * 10 + (unsigned)(text.bytes[at] - '0');
    }
    if (at == text.size || text.bytes[at] == '\0') {
        return number;
    }
    return 0;
}

static int format_row_found(void *ctx, const struct pages_row *row) {
    struct store_formats *out = ctx;
    if (row->key.size == strlen(STORE_FORMAT_KEY)) {
        out->store = number_after(STORE_FORMAT_PREFIX, row->stored);
    }
    return 0;
}

static unsigned header_format(int fd, uint64_t offset) {
    uint8_t magic[JOURNAL_MAGIC_SIZE];
    if (!file_read(fd, magic, sizeof(magic), offset)) {
        return 0;
    }
    return number_after(JOURNAL_FORMAT_PREFIX, (struct slice){magic, sizeof(magic)});
}

/* If either copy of the header has the current format, a different number in the other copy is corruption. */
static unsigned journal_file_format(int dir_fd, const char *name) {
    int fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return 0;
    }
    unsigned format = header_format(fd, JOURNAL_HEADER_COPY);
    if (format != JOURNAL_FORMAT) {
        format = header_format(fd, 0);
    }
    (void)close(fd);
    return format;
}

static unsigned journal_format(const char *path) {
    unsigned highest = 0;
    DIR *dir = opendir(path);
    if (!dir) {
        return 0;
    }
    for (const struct dirent *entry = readdir(dir); entry; entry = readdir(dir)) {
        if (strncmp(entry->d_name, JOURNAL_FILE_PREFIX, strlen(JOURNAL_FILE_PREFIX)) == 0) {
            unsigned format = journal_file_format(dirfd(dir), entry->d_name);
            highest = MAX(format, highest);
        }
    }
    (void)closedir(dir);
    return highest;
}

void store_formats_read(const char *path, struct store_formats *out) {
    const struct slice key = {(const uint8_t *)STORE_FORMAT_KEY, strlen(STORE_FORMAT_KEY)};
    const struct pages_range range = {.table = STORE_FORMAT_TABLE, .first = key, .last = key};
    char file[PATH_MAX];
    *out = (struct store_formats){.journal = journal_format(path)};
    if ((size_t)snprintf(file, sizeof(file), "%s/" STORE_DATA_NAME, path) >= sizeof(file)) {
        return;
    }
    out->foreign_lmdb = pages_format_is_foreign(file);
    /* Errors are reported when the store is opened. */
    (void)pages_scan(file, &range, format_row_found, out);
}

bool store_was_created(const char *path) {
    static const char *const names[] = {STORE_READERS_NAME, JOURNAL_ACKED_NAME, STORE_LOST_NAME};
    char file[PATH_MAX];
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if ((size_t)snprintf(file, sizeof(file), "%s/%s", path, names[i]) < sizeof(file) && access(file, F_OK) == 0) {
            return true;
        }
    }
    return false;
}

bool store_library_supported(struct store_library *ret_version) {
    (void)mdb_version(&ret_version->major, &ret_version->minor, &ret_version->patch);
    return ret_version->major == 0 && ret_version->minor == 9 && ret_version->patch < LMDB_PATCH_LIMIT;
}

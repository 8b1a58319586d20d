/* The file of a base is a head and records. The head is one sector, and commits the records up to its `size`, so a
 * crash during an append leaves the earlier state, and a truncated file is corrupt.
 *
 *   "shoal base 1\n" | size (8 bytes) | size after the last rewrite (8) | CRC-64 of the records (8) | records */
#include "cli/sync/base_file.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/check.h"
#include "node/base/crc64.h"
#include "node/system/system.h"

#define MAGIC_START "shoal base "
#define MAGIC MAGIC_START "1\n"
#define MAGIC_SIZE (sizeof(MAGIC) - 1)
#define HEAD_SIZE (MAGIC_SIZE + 3 * sizeof(uint64_t))
#define GROWTH_MIN 65536 /* A file is rewritten when it has doubled, and grown by this much. */

struct base_head {
    uint64_t size, rewritten_size, checksum;
};

static void encode_head(struct base_head head, uint8_t out[HEAD_SIZE]) {
    memcpy(out, MAGIC, MAGIC_SIZE);
    put_u64(out + MAGIC_SIZE, head.size);
    put_u64(out + MAGIC_SIZE + 8, head.rewritten_size);
    put_u64(out + MAGIC_SIZE + 16, head.checksum);
}

static bool read_head(int fd, struct base_head *out) {
    uint8_t bytes[HEAD_SIZE];
    struct stat st;
    if (fstat(fd, &st) != 0 || pread(fd, bytes, HEAD_SIZE, 0) != HEAD_SIZE || memcmp(bytes, MAGIC, MAGIC_SIZE) != 0) {
        return false;
    }
    const uint8_t *numbers = bytes + MAGIC_SIZE;
    *out = (struct base_head){get_u64(numbers), get_u64(numbers + 8), get_u64(numbers + 16)};
    return out->size <= (uint64_t)st.st_size - HEAD_SIZE;
}

static bool read_rows(int fd, struct sync_base *out) {
    struct base_head head;
    if (!read_head(fd, &head) || lseek(fd, HEAD_SIZE, SEEK_SET) < 0) {
        return false;
    }
    uint8_t *records = malloc(head.size + 1);
    const bool is_read = records && sys_read_all(fd, records, head.size) == (ssize_t)head.size &&
                         crc64_add(0, records, head.size) == head.checksum && base_replay(out, records, head.size);
    free(records);
    return is_read;
}

static bool has_later_format(int fd) {
    char text[MAGIC_SIZE + 8] = "", *end;
    if (pread(fd, text, sizeof(text) - 1, 0) < 0 || strncmp(text, MAGIC_START, strlen(MAGIC_START)) != 0) {
        return false;
    }
    return strtoul(text + strlen(MAGIC_START), &end, 10) > 1 && *end == '\n';
}

bool base_file_read(int directory, const char *file, struct sync_base *out) {
    const int fd = openat(directory, file, O_RDONLY | O_CLOEXEC);
    base_init(out);
    errno = fd < 0 ? errno : 0;
    const bool is_read = fd >= 0 && read_rows(fd, out);
    const int error = errno;
    if (!is_read) {
        base_release(out);
        out->is_later = fd >= 0 && has_later_format(fd);
    }
    sys_close(fd);
    errno = error;
    return is_read;
}

/* Returns the descriptor that holds the lock. */
static int lock_directory(const char *file) {
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof(copy), "%s", file);
    const int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)flock(fd, LOCK_EX);
    }
    return fd;
}

void base_file_load(const char *file, struct sync_base *out) {
    base_init(out);
    if (access(file, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR || errno == EACCES)) {
        return;
    }
    const int lock = lock_directory(file);
    if (!base_file_read(AT_FDCWD, file, out)) {
        base_doubt(out);
    }
    sys_close(lock);
}

static bool append(int fd, struct base_head head, const struct buf *changes) {
    uint8_t bytes[HEAD_SIZE];
    if (lseek(fd, (off_t)(HEAD_SIZE + head.size), SEEK_SET) < 0 || !sys_write_all(fd, changes->bytes, changes->size)) {
        return false;
    }
    head.size += changes->size;
    head.checksum = crc64_add(head.checksum, changes->bytes, changes->size);
    encode_head(head, bytes);
    return fsync(fd) == 0 && pwrite(fd, bytes, HEAD_SIZE, 0) == HEAD_SIZE && fsync(fd) == 0;
}

static bool replace(int directory, const char *file, const struct sync_base *base) {
    char temporary[PATH_MAX + sizeof(".new")];
    struct buf bytes;
    buf_init(&bytes, SIZE_MAX);
    CHECK(buf_extend(&bytes, HEAD_SIZE));
    base_encode(base, &bytes);
    const size_t size = bytes.size - HEAD_SIZE;
    encode_head((struct base_head){size, size, crc64_add(0, bytes.bytes + HEAD_SIZE, size)}, bytes.bytes);
    (void)snprintf(temporary, sizeof(temporary), "%s.new", file);
    const struct sys_file content = {.bytes = bytes.bytes, .size = bytes.size, .mode = 0600};
    const bool is_replaced = sys_replace_file(directory, temporary, file, &content);
    buf_release(&bytes);

    /* The directories may be new as well. An older one above them may be unreadable or read-only. */
    for (char *end = strrchr(temporary, '/'); is_replaced && end && end != temporary; end = strrchr(temporary, '/')) {
        *end = '\0';
        (void)sys_sync_parent(AT_FDCWD, temporary);
    }
    return is_replaced;
}

/* The rewrite of a shared file keeps the rows that other processes have appended. That takes a second base. */
static bool write_changes(int directory, const char *file, const struct sync_base *base, bool is_shared) {
    struct base_head head;
    const int fd = base->is_corrupt ? -1 : openat(directory, file, O_RDWR | O_CLOEXEC);
    if (fd >= 0 && read_head(fd, &head) && head.size + base->changes.size < 2 * head.rewritten_size + GROWTH_MIN) {
        const bool is_appended = append(fd, head, &base->changes);
        sys_close(fd);
        return is_appended;
    }
    struct sync_base merged;
    base_init(&merged);
    const bool is_merged =
        is_shared && fd >= 0 && read_rows(fd, &merged) && base_replay(&merged, base->changes.bytes, base->changes.size);
    sys_close(fd);
    const bool is_replaced = replace(directory, file, is_merged ? &merged : base);
    base_release(&merged);
    return is_replaced;
}

static bool store(int directory, const char *file, struct sync_base *base, bool is_shared) {
    if (base->changes.size > 0 && !write_changes(directory, file, base, is_shared)) {
        return false;
    }
    base->is_corrupt &= base->changes.size == 0;
    buf_release(&base->changes);
    return true;
}

bool base_file_write(int directory, const char *file, struct sync_base *base) {
    return store(directory, file, base, false);
}

bool base_file_save(const char *file, struct sync_base *base) {
    if (base->changes.size == 0) {
        return true;
    }
    errno = ENOENT;
    if (file[0] == '\0' || !sys_make_parents(file, 0700)) {
        return false;
    }
    const int lock = lock_directory(file);
    const bool is_saved = store(AT_FDCWD, file, base, true);
    sys_close(lock);
    return is_saved;
}

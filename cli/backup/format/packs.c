/* Stores small blocks many to a file, each file with a text index; see packs.h and FORMAT.md. */
#include "cli/backup/format/packs.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup/format/digest_map.h"
#include "cli/term/command.h"
#include "cli/term/parse.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/disk.h"
#include "node/system/kernel.h"
#include "node/system/system.h"

#define SIZE_BITS 15
#define OFFSET_BITS 23
#define NUMBER_MAX ((UINT64_C(1) << (64 - OFFSET_BITS - SIZE_BITS)) - 1)
#define PACK_BYTES (UINT64_C(1) << OFFSET_BITS) /* a pack and its index together end after this */
#define INDEX_SUFFIX ".index"
#define DIGITS 8 /* of a pack's name */
#define PATH_SIZE 48
#define LINE_SIZE 96
#define COPIES_MAX 16   /* of one block, that a read tries */
#define REPLACED_MAX 32 /* packs that are rewritten before one sync lets them go */
_Static_assert(PACKED_MAX >> SIZE_BITS == 0, "a place holds the size");

enum pack_file { PACK_DATA, PACK_INDEX, PACK_FILES };

struct pack_list {
    uint32_t *numbers;
    size_t count;
};

struct packs {
    pthread_mutex_t lock;
    struct digest_map places;
    struct pack_list readable, replaced;
    uint32_t highest; /* of all names; the number of the pack that is being written, if `fds` are open */
    int fds[PACK_FILES];
    uint64_t sizes[PACK_FILES];
};

struct block_place {
    uint32_t pack, offset, size;
};

static uint64_t place_encode(struct block_place place) {
    return ((uint64_t)place.pack << OFFSET_BITS | place.offset) << SIZE_BITS | place.size;
}

static struct block_place place_decode(uint64_t value) {
    return (struct block_place){.pack = (uint32_t)(value >> SIZE_BITS >> OFFSET_BITS),
                                .offset = (uint32_t)(value >> SIZE_BITS & (PACK_BYTES - 1)),
                                .size = (uint32_t)(value & PACKED_MAX)};
}

static const char *pack_path(uint32_t number, enum pack_file file, char out[PATH_SIZE]) {
    (void)snprintf(out, PATH_SIZE, ARCHIVE_PACKS "/%0*" PRIu32 "%s", DIGITS, number,
                   file == PACK_INDEX ? INDEX_SUFFIX : "");
    return out;
}

static void list_add(struct pack_list *list, uint32_t number) {
    uint32_t *numbers = reallocarray(list->numbers, list->count + 1, sizeof(*numbers));
    CHECK(numbers);
    numbers[list->count++] = number;
    list->numbers = numbers;
}

static bool list_has(const struct pack_list *list, uint32_t number) {
    for (size_t i = 0; i < list->count; i++) {
        if (list->numbers[i] == number) {
            return true;
        }
    }
    return false;
}

/* ---- indexes ---------------------------------------------------------------------------------------------------- */

static bool parse_line(char *line, struct digest *ret_digest, struct block_place *out) {
    const char *digest = strsep(&line, " ");
    const char *offset = strsep(&line, " ");
    uint64_t at = 0, size = 0;
    if (!line || hex_decode(digest, DIGEST_SIZE, ret_digest->bytes) != 0) {
        return false;
    }
    if (parse_count(offset, 0, PACK_BYTES - 1, &at) != 0) {
        return false;
    }
    if (parse_count(line, 1, PACKED_MAX, &size) != 0) {
        return false;
    }
    out->offset = (uint32_t)at;
    out->size = (uint32_t)size;
    return true;
}

/* Visits the blocks of a pack until one fails. A malformed line costs only its own block. */
typedef int block_visitor(struct archive *a, const struct digest *digest, struct block_place place, void *ctx);
static int each_block(struct archive *a, uint32_t number, block_visitor *visit, void *ctx) {
    char path[PATH_SIZE];
    size_t size = 0;
    char *text = archive_read(a, pack_path(number, PACK_INDEX, path), 2 * PACK_BYTES, &size);
    if (!text) {
        return archive_fail(a, "read", path);
    }
    int rc = CLI_DONE;
    for (char *line = text, *end; (end = memchr(line, '\n', (size_t)(text + size - line))); line = end + 1) {
        struct block_place place = {.pack = number};
        struct digest digest;
        *end = '\0';
        if (!parse_line(line, &digest, &place)) {
            continue;
        }
        rc = visit(a, &digest, place, ctx);
        if (rc != CLI_DONE) {
            break;
        }
    }
    free(text);
    return rc;
}

/* Records where a block is stored. A block beyond the end of a truncated pack is left out, and so counts as missing. */
static int note_block(struct archive *a, const struct digest *digest, struct block_place place, void *data) {
    if (place.offset + place.size <= ((const struct stat *)data)->st_size) {
        digest_map_add(&a->packs->places, digest, place_encode(place));
    }
    return CLI_DONE;
}

static int note_pack(struct archive *a, int directory_fd, const char *name, void *ctx) {
    char digits[DIGITS + 1] = "";
    struct stat data = {.st_size = 0};
    uint64_t number = 0;
    (void)ctx;
    if (strspn(name, "0123456789") != DIGITS) {
        return CLI_DONE;
    }
    memcpy(digits, name, DIGITS);
    if (parse_count(digits, 1, NUMBER_MAX, &number) != 0) {
        return CLI_DONE;
    }
    a->packs->highest = MAX(a->packs->highest, (uint32_t)number);
    if (strcmp(name + DIGITS, INDEX_SUFFIX) != 0) {
        return CLI_DONE;
    }

    if (fstatat(directory_fd, digits, &data, 0) != 0 && errno != ENOENT) {
        (void)archive_fail(a, "read a file in", ARCHIVE_PACKS);
    } else if (each_block(a, (uint32_t)number, note_block, &data) == CLI_DONE) {
        list_add(&a->packs->readable, (uint32_t)number);
    }
    return CLI_DONE;
}

int packs_open(struct archive *a) {
    a->packs = malloc(sizeof(*a->packs));
    CHECK(a->packs);
    *a->packs = (struct packs){.lock = PTHREAD_MUTEX_INITIALIZER, .fds = {-1, -1}};
    return archive_each(a, ARCHIVE_PACKS, note_pack, NULL);
}

void packs_close(struct archive *a) {
    struct packs *p = a->packs;
    if (p) {
        sys_close(p->fds[PACK_DATA]);
        sys_close(p->fds[PACK_INDEX]);
        digest_map_clear(&p->places);
        free(p->readable.numbers);
        free(p->replaced.numbers);
        free(p);
    }
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

/* Returns the unverified bytes, for the caller to free, or NULL with errno set. */
static char *read_place(const struct archive *a, struct block_place place) {
    char path[PATH_SIZE];
    char *bytes = malloc(place.size);
    CHECK(bytes);
    const int fd = openat(a->fd, pack_path(place.pack, PACK_DATA, path), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t count = -1;
    if (fd >= 0) {
        count = pread(fd, bytes, place.size, place.offset);
    }
    const int cause = count < 0 ? errno : EIO;
    sys_close(fd);
    if (count != (ssize_t)place.size) {
        free(bytes);
        errno = cause;
        return NULL;
    }
    return bytes;
}

/* Returns the first intact copy outside the packs that are being replaced. */
static char *read_intact(const struct archive *a, const struct digest *digest, const uint64_t *copies, size_t count,
                         size_t *ret_size, char fault[BLOCK_FAULT_SIZE]) {
    char path[PATH_SIZE];
    for (size_t i = 0; i < count; i++) {
        const struct block_place place = place_decode(copies[i]);
        struct digest found;
        if (list_has(&a->packs->replaced, place.pack)) {
            continue;
        }
        char *bytes = read_place(a, place);
        const char *cause = bytes ? "corrupt" : strerror(errno);
        if (bytes) {
            digest_of(bytes, place.size, &found);
        }
        if (bytes && digest_equal(&found, digest)) {
            *ret_size = place.size;
            return bytes;
        }
        free(bytes);
        (void)snprintf(fault, BLOCK_FAULT_SIZE, "%s at byte %" PRIu32 ": %s", pack_path(place.pack, PACK_DATA, path),
                       place.offset, cause);
    }
    return NULL;
}

static size_t find_copies(const struct archive *a, const struct digest *digest, size_t most, uint64_t *out) {
    pthread_mutex_lock(&a->packs->lock);
    const size_t count = digest_map_find(&a->packs->places, digest, most, out);
    pthread_mutex_unlock(&a->packs->lock);
    return count;
}

bool packs_find(const struct archive *a, const struct digest *digest, size_t *ret_size) {
    uint64_t copy = 0;
    const bool found = find_copies(a, digest, 1, &copy) > 0;
    *ret_size = place_decode(copy).size;
    return found;
}

char *packs_read(const struct archive *a, const struct digest *digest, size_t *ret_size, char fault[BLOCK_FAULT_SIZE]) {
    uint64_t copies[COPIES_MAX];
    return read_intact(a, digest, copies, find_copies(a, digest, COPIES_MAX, copies), ret_size, fault);
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static bool close_written(int fd) {
    if (!sys_syncfs_reports_errors() && fsync(fd) != 0) {
        sys_close(fd);
        return false;
    }
    return close(fd) == 0;
}

int packs_finish(struct archive *a) {
    struct packs *p = a->packs;
    char path[PATH_SIZE];
    int rc = CLI_DONE;
    for (enum pack_file file = 0; file < PACK_FILES; file++) {
        if (p->fds[file] >= 0 && !close_written(p->fds[file])) {
            rc = archive_fail(a, "write", pack_path(p->highest, file, path));
        }
        p->fds[file] = -1;
        p->sizes[file] = 0;
    }
    return rc;
}

/* Packs are found through their indexes, so a data file without one would never be cleaned up. The index is therefore
 * created first, and remove_pack removes it last. */
static int begin_pack(struct archive *a) {
    struct packs *p = a->packs;
    char path[PATH_SIZE];
    if (p->highest == NUMBER_MAX) {
        cli_error("%s has used all names for packs; continue in a new directory", a->path);
        return CLI_FAILED;
    }

    p->highest++;
    for (int file = PACK_INDEX; file >= PACK_DATA; file--) {
        p->fds[file] = openat(a->fd, pack_path(p->highest, (enum pack_file)file, path),
                              O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (p->fds[file] < 0) {
            const int rc = archive_fail(a, "create", path);
            (void)packs_finish(a);
            return rc;
        }
    }
    list_add(&p->readable, p->highest);
    return CLI_DONE;
}

/* A failed write closes the pack. It may have written some bytes, so the offsets of further blocks would be wrong. */
static int write_to(struct archive *a, enum pack_file file, const void *bytes, size_t size) {
    char path[PATH_SIZE];
    if (!sys_write_all(a->packs->fds[file], bytes, size)) {
        const int cause = errno;
        (void)packs_finish(a);
        (void)pack_path(a->packs->highest, file, path);
        errno = cause;
        return archive_fail(a, "write", path);
    }
    a->packs->sizes[file] += size;
    a->written_bytes += size;
    return CLI_DONE;
}

static int append(struct archive *a, const struct digest *digest, const void *bytes, size_t size) {
    struct packs *p = a->packs;
    char line[LINE_SIZE], hex[HEX_SIZE(DIGEST_SIZE)];
    CHECK(size > 0 && size <= PACKED_MAX);
    if (p->fds[PACK_DATA] < 0) {
        TRY(begin_pack(a));
    }

    const struct block_place place = {p->highest, (uint32_t)p->sizes[PACK_DATA], (uint32_t)size};
    hex_encode(digest->bytes, DIGEST_SIZE, hex);
    (void)snprintf(line, sizeof(line), "%s %" PRIu32 " %zu\n", hex, place.offset, size);
    TRY(write_to(a, PACK_DATA, bytes, size));
    TRY(write_to(a, PACK_INDEX, line, strlen(line)));
    digest_map_add(&p->places, digest, place_encode(place));
    if (p->sizes[PACK_DATA] + p->sizes[PACK_INDEX] >= PACK_BYTES) {
        return packs_finish(a);
    }
    return CLI_DONE;
}

/* The caller holds the lock, or is the only thread. */
static bool has_intact(const struct archive *a, const struct digest *digest) {
    char fault[BLOCK_FAULT_SIZE];
    uint64_t copies[COPIES_MAX];
    size_t size = 0;
    char *bytes =
        read_intact(a, digest, copies, digest_map_find(&a->packs->places, digest, COPIES_MAX, copies), &size, fault);
    const bool intact = bytes != NULL;
    free(bytes);
    return intact;
}

int packs_add(struct archive *a, const struct digest *digest, const void *bytes, size_t size) {
    pthread_mutex_lock(&a->packs->lock);
    int rc = CLI_DONE;
    if (!has_intact(a, digest)) {
        rc = append(a, digest, bytes, size);
    }
    pthread_mutex_unlock(&a->packs->lock);
    return rc;
}

/* ---- the removal of unused blocks ------------------------------------------------------------------------------- */

struct pack_usage {
    block_filter *is_used;
    void *ctx;
    uint64_t bytes, used_bytes;
};

static int weigh_block(struct archive *a, const struct digest *digest, struct block_place place, void *ctx) {
    struct pack_usage *usage = ctx;
    (void)a;
    usage->bytes += place.size + LINE_SIZE;
    if (usage->is_used(usage->ctx, digest)) {
        usage->used_bytes += place.size + LINE_SIZE;
    }
    return CLI_DONE;
}

/* Copies a used block out of a pack that is being replaced. Skips a block that was missing already (see note_block),
 * and one with an intact copy in another pack, which an interrupted sweep may have made. */
static int copy_block(struct archive *a, const struct digest *digest, struct block_place place, void *ctx) {
    const struct pack_usage *usage = ctx;
    char path[PATH_SIZE];
    size_t size = 0;
    if (!usage->is_used(usage->ctx, digest) || !packs_find(a, digest, &size) || has_intact(a, digest)) {
        return CLI_DONE;
    }
    (void)pack_path(place.pack, PACK_DATA, path);
    char *bytes = read_place(a, place);
    if (!bytes) {
        return archive_fail(a, "read", path);
    }
    const int rc = append(a, digest, bytes, place.size);
    free(bytes);
    return rc;
}

static int remove_pack(const struct archive *a, uint32_t number) {
    char path[PATH_SIZE];
    for (enum pack_file file = 0; file < PACK_FILES; file++) {
        if (unlinkat(a->fd, pack_path(number, file, path), 0) != 0 && errno != ENOENT) {
            return archive_fail(a, "remove", path);
        }
    }
    return CLI_DONE;
}

/* The copies must be durable before the packs with their originals are removed. */
static int remove_replaced(struct archive *a) {
    struct pack_list *replaced = &a->packs->replaced;
    TRY(packs_finish(a));
    if (!sys_sync_file_system(a->fd)) {
        return archive_fail(a, "sync", ARCHIVE_PACKS);
    }
    while (replaced->count > 0) {
        replaced->count--;
        TRY(remove_pack(a, replaced->numbers[replaced->count]));
    }
    return CLI_DONE;
}

/* Removes the packs without a used block. Adds those that are less than three quarters used to `sparse`. */
static int remove_unused(struct archive *a, struct pack_usage *usage, struct pack_list *sparse) {
    for (size_t i = 0; i < a->packs->readable.count; i++) {
        const uint32_t number = a->packs->readable.numbers[i];
        usage->bytes = usage->used_bytes = 0;
        TRY(each_block(a, number, weigh_block, usage));
        if (usage->used_bytes == 0) {
            TRY(remove_pack(a, number));
        } else if (usage->used_bytes < usage->bytes / 4 * 3) {
            list_add(sparse, number);
        }
    }
    return CLI_DONE;
}

static int rewrite_sparse(struct archive *a, struct pack_usage *usage, const struct pack_list *sparse) {
    for (size_t i = 0; i < sparse->count; i++) {
        list_add(&a->packs->replaced, sparse->numbers[i]);
        const int rc = each_block(a, sparse->numbers[i], copy_block, usage);
        if (rc != CLI_DONE) {
            a->packs->replaced.count--;
            (void)remove_replaced(a); /* On a full disk, the packs that are copied make space for the next attempt. */
            return rc;
        }
        if (a->packs->replaced.count == REPLACED_MAX || i + 1 == sparse->count) {
            TRY(remove_replaced(a));
        }
    }
    return CLI_DONE;
}

/* Unused packs go first, because rewriting the others needs space. */
int packs_sweep(struct archive *a, block_filter *is_used, void *ctx) {
    struct pack_list sparse = {0};
    struct pack_usage usage = {.is_used = is_used, .ctx = ctx};
    TRY(packs_finish(a));
    int rc = remove_unused(a, &usage, &sparse);
    if (rc == CLI_DONE) {
        rc = rewrite_sparse(a, &usage, &sparse);
    }
    free(sparse.numbers);
    return rc;
}

/* The journal has three layers. Segment files hold checksummed records. A record holds puts and deletes of rows. The
 * rows of table "log" are the parts of batches, and a batch holds runs of Raft entries. The first pass reads the
 * records and notes where the parts are; the second pass loads one batch at a time. */
#include "node/datadir/import/old_journal_internal.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uthash.h>

#include "node/base/crc64.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/system/system.h"

#define FILE_PREFIX "wal-"
#define FILE_NAME_SIZE 16
#define SEGMENTS_MAX 65536
#define MAGIC "shoal wal 1\0\0\0\0"
#define BLOCK 4096
#define SEGMENT_HEADER 48
#define RECORD_HEADER 40
#define CHECKSUM_SIZE 8
#define OPERATION_HEADER 8
#define OPERATION_PUT 1
#define OPERATION_DELETE 2
#define PART_KEY_SIZE 10
#define RUN_HEADER 32
#define ENTRY_HEADER 13
#define LOAD_MAX ((size_t)256 << 20) /* of a record or a batch */

/* The offsets of the fields in each kind of header. */
enum { SEGMENT_NUMBER = 16, SEGMENT_FIRST_RECORD = 24, SEGMENT_SALT = 32, SEGMENT_CHECKSUM = 40 };
enum { RECORD_SEGMENT = 8, RECORD_NUMBER = 16, RECORD_BODY_SIZE = 24 };
enum { OPERATION_KIND = 0, OPERATION_TABLE = 1, OPERATION_KEY_SIZE = 2, OPERATION_VALUE_SIZE = 4 };
enum { RUN_REPLICA = 4, RUN_CUT = 12, RUN_FIRST = 20, RUN_COUNT = 28 };
enum { ENTRY_KIND = 8, ENTRY_DATA_SIZE = 9 };

struct old_segment {
    char file[FILE_NAME_SIZE];
    uint64_t number, first_record, salt, size;
};

/* Where the current value of a row of table "log" is. */
struct old_batch_part {
    uint8_t key[PART_KEY_SIZE]; /* batch (8), part (2) */
    const struct old_segment *segment;
    uint64_t offset;
    uint32_t size;
    UT_hash_handle hh;
};

struct old_journal {
    const struct old_checkpoint *checkpoint;
    const struct old_journal_visitor *visitor;
    int dir_fd;
    struct old_segment *segments;
    size_t segment_count;
    struct old_batch_part *parts;
    struct buf buffer;
    uint64_t next_record;
    bool at_file_end; /* no unused block follows the last record of the segment being read */
    bool corrupt;
};

static bool read_at(int fd, void *out, size_t size, uint64_t offset) {
    return pread(fd, out, size, (off_t)offset) == (ssize_t)size;
}

static int open_segment(const struct old_journal *j, const struct old_segment *segment) {
    return openat(j->dir_fd, segment->file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
}

/* Appends `size` bytes of the file to the buffer. */
static bool load(struct old_journal *j, int fd, size_t size, uint64_t offset) {
    if (size == 0) {
        return true;
    }
    uint8_t *bytes = buf_extend(&j->buffer, size);
    if (!bytes) {
        return false;
    }
    return read_at(fd, bytes, size, offset);
}

/* ---- segments ---------------------------------------------------------------------------------------------------- */

/* A file without a valid header is a segment that was never started. If it was needed, its number is missing. */
static bool read_segment_header(const struct old_journal *j, struct old_segment *segment) {
    uint8_t header[SEGMENT_HEADER];
    struct stat st;
    int fd = open_segment(j, segment);
    if (fd < 0) {
        return false;
    }

    bool got = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && read_at(fd, header, sizeof(header), 0);
    close(fd);
    if (!got || memcmp(header, MAGIC, sizeof(MAGIC)) != 0) {
        return false;
    }
    if (get_u64(header + SEGMENT_CHECKSUM) != crc64_add(0, header, SEGMENT_HEADER - CHECKSUM_SIZE)) {
        return false;
    }
    segment->number = get_u64(header + SEGMENT_NUMBER);
    segment->first_record = get_u64(header + SEGMENT_FIRST_RECORD);
    segment->salt = get_u64(header + SEGMENT_SALT);
    segment->size = (uint64_t)st.st_size;
    return true;
}

static int compare_segments(const void *a, const void *b) {
    const struct old_segment *left = a, *right = b;
    return (left->number > right->number) - (left->number < right->number);
}

static void find_segments(struct old_journal *j, DIR *dir) {
    for (const struct dirent *entry = readdir(dir); entry; entry = readdir(dir)) {
        struct old_segment segment = {0};
        size_t length = strlen(entry->d_name);
        if (strncmp(entry->d_name, FILE_PREFIX, strlen(FILE_PREFIX)) != 0 || length >= sizeof(segment.file)) {
            continue;
        }
        if (strspn(entry->d_name + strlen(FILE_PREFIX), "0123456789") != length - strlen(FILE_PREFIX)) {
            continue;
        }

        memcpy(segment.file, entry->d_name, length);
        if (j->segment_count >= SEGMENTS_MAX) {
            continue;
        }
        if (!read_segment_header(j, &segment)) {
            continue;
        }
        if (segment.number >= j->checkpoint->oldest) {
            j->segments = reallocarray(j->segments, j->segment_count + 1, sizeof(segment));
            CHECK(j->segments);
            j->segments[j->segment_count++] = segment;
        }
    }

    if (j->segment_count > 0) {
        qsort(j->segments, j->segment_count, sizeof(j->segments[0]), compare_segments);
    }
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

/* `place` is NULL for a delete. The deleted part may be in a segment that no longer exists. */
static void update_part(struct old_journal *j, const uint8_t *key, const struct old_batch_part *place) {
    struct old_batch_part *part;
    HASH_FIND(hh, j->parts, key, PART_KEY_SIZE, part);
    if (part) {
        HASH_DEL(j->parts, part);
        free(part);
    }
    if (place) {
        part = malloc(sizeof(*part));
        CHECK(part);
        *part = *place;
        memcpy(part->key, key, PART_KEY_SIZE);
        HASH_ADD(hh, j->parts, key, PART_KEY_SIZE, part);
    }
}

/* The record's body is in the buffer, and at `offset` of the segment. */
static bool read_operations(struct old_journal *j, const struct old_segment *segment, uint64_t number,
                            uint64_t offset) {
    for (size_t at = 0; at < j->buffer.size;) {
        const uint8_t *header = j->buffer.bytes + at;
        size_t left = j->buffer.size - at;
        if (left < OPERATION_HEADER) {
            return false;
        }
        size_t key_size = get_u16(header + OPERATION_KEY_SIZE);
        size_t value_size = get_u32(header + OPERATION_VALUE_SIZE);
        bool put = header[OPERATION_KIND] == OPERATION_PUT;
        const bool is_known =
            (put || header[OPERATION_KIND] == OPERATION_DELETE) && header[OPERATION_TABLE] <= OLD_TABLE_LOG;
        const bool key_fits_table = header[OPERATION_TABLE] != OLD_TABLE_LOG || key_size == PART_KEY_SIZE;
        if (!is_known || !key_fits_table || key_size + value_size > left - OPERATION_HEADER) {
            return false;
        }

        const struct slice key = {header + OPERATION_HEADER, key_size}, value = {key.bytes + key_size, value_size};
        at += OPERATION_HEADER + key_size;
        if (header[OPERATION_TABLE] == OLD_TABLE_LOG) {
            const struct old_batch_part place = {
                .segment = segment, .offset = offset + at, .size = (uint32_t)value_size};
            update_part(j, key.bytes, put ? &place : NULL);
        } else if (put && number > j->checkpoint->record) {
            j->visitor->row(j->visitor->ctx, (enum old_log_table)header[OPERATION_TABLE], key, value);
        }
        at += value_size;
    }
    return true;
}

/* Loads the body of the record at `offset` and returns its number, or 0 if there is no valid record. */
static uint64_t load_record(struct old_journal *j, int fd, const struct old_segment *segment, uint64_t offset) {
    uint8_t header[RECORD_HEADER];
    buf_clear(&j->buffer);
    if (!read_at(fd, header, sizeof(header), offset)) {
        j->corrupt = true;
        return 0;
    }
    size_t size = get_u32(header + RECORD_BODY_SIZE);
    if (get_u64(header) != segment->salt || get_u64(header + RECORD_SEGMENT) != segment->number) {
        return 0;
    }

    if (offset + RECORD_HEADER + size + BLOCK > segment->size) {
        j->at_file_end = true;
    }
    if (size > segment->size - offset - RECORD_HEADER) {
        return 0;
    }
    if (!load(j, fd, size, offset + RECORD_HEADER)) {
        j->corrupt = true;
        return 0;
    }

    uint64_t sum = crc64_add(0, header, RECORD_HEADER - CHECKSUM_SIZE);
    if (size > 0) {
        sum = crc64_add(sum, j->buffer.bytes, size);
    }
    if (sum != get_u64(header + RECORD_HEADER - CHECKSUM_SIZE)) {
        return 0;
    }
    return get_u64(header + RECORD_NUMBER);
}

/* Every block is examined: a valid record after an invalid one shows that the invalid one had been durable. */
static void read_records(struct old_journal *j, const struct old_segment *segment) {
    int fd = open_segment(j, segment);
    if (fd < 0 || segment->size % BLOCK != 0) {
        j->corrupt = true;
    }
    j->at_file_end = segment->size <= BLOCK;
    for (uint64_t offset = BLOCK; fd >= 0 && offset + RECORD_HEADER <= segment->size; offset += BLOCK) {
        uint64_t number = load_record(j, fd, segment, offset);
        if (number == 0 || number < j->next_record) {
            continue;
        }
        if (number != j->next_record) {
            j->corrupt = true;
        }
        if (!read_operations(j, segment, number, offset + RECORD_HEADER)) {
            j->corrupt = true;
        }
        j->next_record = number + 1;
        offset += (RECORD_HEADER + j->buffer.size - 1) / BLOCK * BLOCK;
    }
    sys_close(fd);
}

static void read_segments(struct old_journal *j) {
    uint64_t expected = MAX(j->checkpoint->oldest, 1);
    for (size_t i = 0; i < j->segment_count; i++) {
        const struct old_segment *segment = &j->segments[i];
        if (segment->number != expected || (i > 0 && segment->first_record != j->next_record)) {
            j->corrupt = true;
        }
        j->next_record = MAX(segment->first_record, j->next_record);
        read_records(j, segment);
        expected = segment->number + 1;
    }
    const bool ends_before_checkpoint = expected <= j->checkpoint->segment || j->next_record <= j->checkpoint->record;
    if (j->segment_count == 0 || ends_before_checkpoint) {
        j->corrupt = true;
    }
}

/* ---- batches ----------------------------------------------------------------------------------------------------- */

/* Reads the run at *at of the batch in the buffer, and advances *at. */
static bool read_run(const struct old_journal *j, size_t *at) {
    const struct old_journal_visitor *visitor = j->visitor;
    const uint8_t *header = j->buffer.bytes + *at;
    if (j->buffer.size - *at < RUN_HEADER) {
        return false;
    }

    uint32_t group = get_u32(header);
    uint32_t count = get_u32(header + RUN_COUNT);
    uint64_t replica = get_u64(header + RUN_REPLICA);
    uint64_t cut = get_u64(header + RUN_CUT);
    uint64_t first = get_u64(header + RUN_FIRST);
    *at += RUN_HEADER;
    if (cut > 0) {
        visitor->truncate(visitor->ctx, group, replica, cut);
    }

    for (uint32_t i = 0; i < count; i++) {
        size_t left = j->buffer.size - *at;
        header = j->buffer.bytes + *at;
        if (left < ENTRY_HEADER || header[ENTRY_KIND] > OLD_ENTRY_CONFIG ||
            get_u32(header + ENTRY_DATA_SIZE) > left - ENTRY_HEADER) {
            return false;
        }
        const struct old_entry entry = {first + i,
                                        get_u64(header),
                                        (enum old_entry_kind)header[ENTRY_KIND],
                                        {header + ENTRY_HEADER, get_u32(header + ENTRY_DATA_SIZE)}};
        visitor->entry(visitor->ctx, group, replica, &entry);
        *at += ENTRY_HEADER + entry.data.size;
    }
    return true;
}

static bool load_part(struct old_journal *j, const struct old_batch_part *part) {
    int fd = open_segment(j, part->segment);
    if (fd < 0) {
        return false;
    }
    bool loaded = load(j, fd, part->size, part->offset);
    close(fd);
    return loaded;
}

static int compare_parts(const struct old_batch_part *a, const struct old_batch_part *b) {
    return memcmp(a->key, b->key, PART_KEY_SIZE);
}

/* Old parts are rewritten at the end of the log to free segments, so only the keys give the order. */
static void read_batches(struct old_journal *j) {
    HASH_SORT(j->parts, compare_parts);
    for (const struct old_batch_part *part = j->parts; part;) {
        uint64_t batch = get_u64(part->key);
        bool valid = true;
        buf_clear(&j->buffer);
        for (uint32_t number = 0; part && get_u64(part->key) == batch; part = part->hh.next, number++) {
            if (get_u16(part->key + sizeof(batch)) != number) {
                valid = false;
            }
            if (valid) {
                valid = load_part(j, part);
            }
        }
        for (size_t at = 0; valid && at < j->buffer.size;) {
            valid = read_run(j, &at);
        }
        if (!valid) {
            j->corrupt = true;
        }
    }
}

bool old_journal_read(const char *dir, const struct old_checkpoint *checkpoint,
                      const struct old_journal_visitor *visitor, uint64_t *ret_filled_bytes) {
    DIR *list = opendir(dir);
    *ret_filled_bytes = 0;
    if (!list) {
        return false;
    }

    struct old_journal j = {.checkpoint = checkpoint, .visitor = visitor, .dir_fd = dirfd(list)};
    buf_init(&j.buffer, LOAD_MAX);
    find_segments(&j, list);
    read_segments(&j);
    read_batches(&j);
    if (j.at_file_end) {
        *ret_filled_bytes = j.segments[j.segment_count - 1].size;
    }

    struct old_batch_part *part = j.parts;
    HASH_CLEAR(hh, j.parts);
    while (part) {
        struct old_batch_part *next = part->hh.next;
        free(part);
        part = next;
    }
    buf_release(&j.buffer);
    free(j.segments);
    closedir(list);
    return !j.corrupt;
}

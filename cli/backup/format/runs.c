/* Writes and reads sorted runs of entries, in compressed pages; see runs.h. */
#include "cli/backup/format/runs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zstd.h>

#include "cli/term/command.h"
#include "crypto/check.h"
#include "node/system/system.h"

#define PAGE_BYTES ((size_t)128 * 1024)    /* of text; a page ends with the line that reaches this */
#define PAGE_BYTES_MAX ((size_t)INT32_MAX) /* the line of a file of about 5 TB */
#define STORED_LEVEL 1
#define TEMPORARY_LEVEL (-3) /* without entropy coding, which takes most of the time for hexadecimal text */

struct run_page {
    char *first;          /* its lowest key */
    const json_t *blocks; /* NULL: it is temporary */
    char *frame;          /* of a temporary page that is not in the file */
    uint64_t offset;
    size_t size;
};

static _Noreturn void exit_with_error(const char *action, const char *cause) {
    cli_error("cannot %s the catalogue: %s", action, cause);
    (void)fflush(stdout);
    _exit(CLI_FAILED);
}

static char *copy_key(const char *key) {
    char *copy = strndup(key, strcspn(key, "\t"));
    CHECK(copy);
    return copy;
}

/* `first` and `last` are keys or lines. */
static void add_page(struct sorted_run *r, struct run_page page, const char *first, const char *last) {
    struct run_page *pages = reallocarray(r->pages, r->count + 1, sizeof(*pages));
    CHECK(pages);
    page.first = copy_key(first);
    pages[r->count++] = page;
    r->pages = pages;
    free(r->last);
    r->last = copy_key(last);
}

void run_release(struct sorted_run *r) {
    for (size_t i = 0; i < r->count; i++) {
        free(r->pages[i].first);
        free(r->pages[i].frame);
    }
    free(r->pages);
    free(r->last);
}

void run_files_release(struct run_files *files) {
    if (files->has_temporary) {
        sys_close(files->temporary_fd);
    }
    *files = (struct run_files){.archive = files->archive};
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static void write_temporary(struct run_writer *w, const char *frame, size_t size) {
    struct run_files *files = w->files;
    if (!files->has_temporary) {
        files->temporary_fd = archive_open_temporary(files->archive);
        files->has_temporary = true;
    }
    struct run_page page = {.offset = files->temporary_bytes, .size = size};
    if (!files->is_full && files->temporary_fd >= 0 && sys_write_all(files->temporary_fd, frame, size)) {
        files->temporary_bytes += size;
    } else if (files->is_full || archive_defers_error(files->archive)) {
        /* The backup fails at its next block, and then frees space. */
        files->is_full = true;
        page.frame = malloc(size);
        CHECK(page.frame);
        memcpy(page.frame, frame, size);
    } else {
        (void)archive_fail_temporary(files->archive);
        exit_with_error("sort", "run the command again when that is resolved");
    }
    const char *text = (const char *)w->text.bytes;
    add_page(w->run, page, text, text + w->last_line);
}

static void write_blocks(struct run_writer *w, const char *frame, size_t size) {
    struct block_writer blocks;
    block_writer_init(&blocks, w->archive, record_pack("[]"));
    record_append(w->pages, blocks.blocks);
    block_writer_add(&blocks, frame, size);
    w->status = block_writer_finish(&blocks, true);
}

static void end_page(struct run_writer *w) {
    if (w->text.error) {
        exit_with_error("write", "an entry is too large");
    }
    if (w->text.size > 0 && w->status == CLI_DONE) {
        const size_t most = ZSTD_compressBound(w->text.size);
        char *frame = malloc(most);
        CHECK(frame);
        const size_t size =
            ZSTD_compress(frame, most, w->text.bytes, w->text.size, w->pages ? STORED_LEVEL : TEMPORARY_LEVEL);
        CHECK(!ZSTD_isError(size));
        if (w->pages) {
            write_blocks(w, frame, size);
        } else {
            write_temporary(w, frame, size);
        }
        free(frame);
    }
    buf_clear(&w->text);
}

void run_writer_add(struct run_writer *w, const struct catalog_entry *entry) {
    if (!w->text.bytes) {
        buf_init(&w->text, PAGE_BYTES_MAX);
    }
    w->last_line = w->text.size;
    buf_append(&w->text, entry->key, strlen(entry->key));
    buf_append(&w->text, "\t", 1);
    buf_append(&w->text, entry->value, strlen(entry->value));
    buf_append(&w->text, "\n", 1);
    if (w->text.size >= PAGE_BYTES || w->text.error) {
        end_page(w);
    }
}

int run_writer_finish(struct run_writer *w) {
    end_page(w);
    buf_release(&w->text);
    return w->status;
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

void run_reader_release(struct run_reader *reader) {
    if (reader->text) {
        free(reader->text);
        free(reader->entries);
    }
    *reader = (struct run_reader){0};
}

static bool read_frame(const struct run_files *files, const struct run_page *page, struct buf *out,
                       char fault[BLOCK_FAULT_SIZE]) {
    if (page->frame) {
        buf_append(out, page->frame, page->size);
        return out->error == 0;
    }
    if (!page->blocks) {
        uint8_t *bytes = buf_extend(out, page->size);
        CHECK(bytes);
        const ssize_t count = pread(files->temporary_fd, bytes, page->size, (off_t)page->offset);
        if (count < 0) {
            (void)snprintf(fault, BLOCK_FAULT_SIZE, "its temporary file: %s", strerror(errno));
        }
        return count == (ssize_t)page->size;
    }
    for (size_t i = 0, size = 0; i < json_array_size(page->blocks); i++) {
        char *bytes = block_read(files->archive, json_array_get(page->blocks, i), &size, fault);
        if (!bytes) {
            return false;
        }
        buf_append(out, bytes, size);
        free(bytes);
    }
    return out->error == 0;
}

/* Terminates the keys and values in place. Returns false unless the text is whole lines in ascending order. */
static bool split_lines(struct run_reader *reader, size_t size) {
    size_t capacity = 0;
    for (char *line = reader->text, *limit = line + size, *end; line < limit; line = end + 1) {
        end = memchr(line, '\n', (size_t)(limit - line));
        char *tab = end ? memchr(line, '\t', (size_t)(end - line)) : NULL;
        if (!tab) {
            return false;
        }
        *tab = *end = '\0';
        if (reader->count > 0 && strcmp(reader->entries[reader->count - 1].key, line) >= 0) {
            return false;
        }

        if (reader->count == capacity) {
            capacity = 2 * capacity + 1;
            struct catalog_entry *entries = reallocarray(reader->entries, capacity, sizeof(*entries));
            CHECK(entries);
            reader->entries = entries;
        }
        reader->entries[reader->count++] = (struct catalog_entry){line, tab + 1};
    }
    return reader->count > 0;
}

/* Returns the size of the text, or 0 if it is malformed. */
static size_t unpack_frame(const struct buf *frame, struct run_reader *reader) {
    const unsigned long long size = ZSTD_getFrameContentSize(frame->bytes, frame->size);
    if (size == 0 || size > PAGE_BYTES_MAX) {
        return 0;
    }
    reader->text = malloc((size_t)size);
    if (!reader->text) {
        return 0;
    }
    if (ZSTD_decompress(reader->text, (size_t)size, frame->bytes, frame->size) != size) {
        return 0;
    }
    if (!split_lines(reader, (size_t)size)) {
        return 0;
    }
    return (size_t)size;
}

/* Returns the size of the page's text, or 0 if it is unreadable. */
static size_t read_page(const struct run_files *files, const struct run_page *page, struct run_reader *reader,
                        char fault[BLOCK_FAULT_SIZE]) {
    struct buf frame;
    buf_init(&frame, PAGE_BYTES_MAX);
    run_reader_release(reader);
    size_t size = 0;
    if (read_frame(files, page, &frame, fault)) {
        size = unpack_frame(&frame, reader);
    }
    buf_release(&frame);
    return size;
}

bool run_open(const struct run_files *files, const json_t *pages, struct sorted_run *out, uint64_t *bytes,
              char fault[BLOCK_FAULT_SIZE]) {
    struct run_reader reader = {0};
    bool valid = json_array_size(pages) > 0;
    *out = (struct sorted_run){0};
    for (size_t i = 0; valid && i < json_array_size(pages); i++) {
        const struct run_page page = {.blocks = json_array_get(pages, i)};
        const size_t size = read_page(files, &page, &reader, fault);
        valid = size > 0 && (!out->last || strcmp(out->last, reader.entries[0].key) < 0);
        if (valid) {
            add_page(out, page, reader.entries[0].key, reader.entries[reader.count - 1].key);
            *bytes += size;
        }
    }
    run_reader_release(&reader);
    return valid;
}

static void load_page(const struct run_files *files, const struct sorted_run *r, struct run_reader *reader,
                      size_t page) {
    char fault[BLOCK_FAULT_SIZE] = "a page is malformed";
    const bool is_loaded = reader->text && reader->page == page;
    if (!is_loaded && read_page(files, &r->pages[page], reader, fault) == 0) {
        exit_with_error("read", fault);
    }
    reader->page = page;
    reader->at = 0;
}

static const struct catalog_entry *current(const struct run_reader *reader) {
    return reader->at < reader->count ? &reader->entries[reader->at] : NULL;
}

bool run_may_have(const struct sorted_run *r, const char *key) {
    return r->count > 0 && strcmp(key, r->last) <= 0 && strcmp(key, r->pages[0].first) >= 0;
}

const struct catalog_entry *run_seek(const struct run_files *files, const struct sorted_run *r,
                                     struct run_reader *reader, const char *key) {
    size_t low = 0, high = r->count;
    while (high - low > 1) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(r->pages[middle].first, key) <= 0) {
            low = middle;
        } else {
            high = middle;
        }
    }
    if (r->count > 0) {
        load_page(files, r, reader, low);
    }

    for (low = 0, high = reader->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(reader->entries[middle].key, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    reader->at = low;
    return current(reader);
}

const struct catalog_entry *run_next(const struct run_files *files, const struct sorted_run *r,
                                     struct run_reader *reader) {
    if (reader->at < reader->count) {
        reader->at++;
    }
    if (reader->at == reader->count && reader->page + 1 < r->count) {
        load_page(files, r, reader, reader->page + 1);
    }
    return current(reader);
}

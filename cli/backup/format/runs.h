/* A run is a sorted sequence of catalogue entries, in compressed pages of which a reader holds one at a time. The pages
 * are in the blocks of a backup or in a temporary file.
 *
 * If a page that was read or written before cannot be read, or the temporary file cannot be written, the process prints
 * the error and exits. That is as safe as a kill, and no caller can take a part of a catalogue for the whole. */
#ifndef SHOAL_BACKUP_RUNS_H
#define SHOAL_BACKUP_RUNS_H

#include "cli/backup/format/blocks.h"
#include "node/base/buf.h"

struct catalog_entry {
    const char *key, *value; /* an empty value removes the key from earlier runs */
};

struct run_files {
    const struct archive *archive;
    bool has_temporary;
    bool is_full; /* its disk, so further pages stay in memory */
    int temporary_fd;
    uint64_t temporary_bytes;
};
void run_files_release(struct run_files *files);

struct sorted_run { /* all zeros: empty */
    struct run_page *pages;
    size_t count;
    char *last; /* its highest key */
};
/* Reads and checks a stored run. `pages` must outlive it. Adds the size of its text to *bytes. After a failure, `fault`
 * has the cause if a block is unreadable. run_release must follow in both cases. */
bool run_open(const struct run_files *files, const json_t *pages, struct sorted_run *out, uint64_t *bytes,
              char fault[BLOCK_FAULT_SIZE]);
void run_release(struct sorted_run *r);

/* Appends ascending entries to a temporary run, or to the array `pages` of a stored one. */
struct run_writer {
    struct run_files *files; /* with `run` */
    struct sorted_run *run;
    struct archive *archive; /* with `pages` */
    json_t *pages;
    struct buf text;
    size_t last_line; /* its offset */
    int status;       /* the first failure to store a block */
};
void run_writer_add(struct run_writer *w, const struct catalog_entry *entry);
int run_writer_finish(struct run_writer *w);

struct run_reader { /* all zeros: not positioned */
    char *text;     /* of its page; NULL if the entries are borrowed */
    struct catalog_entry *entries;
    size_t count, at, page;
};
/* Both return the reader's new entry, which is valid until the next call, or NULL at the end. run_seek also returns
 * NULL for a key between two pages; run_next then continues. A reader of an empty run moves within borrowed entries. */
const struct catalog_entry *run_seek(const struct run_files *files, const struct sorted_run *r,
                                     struct run_reader *reader,
                                     const char *key); /* the first one that is not below the key */
const struct catalog_entry *run_next(const struct run_files *files, const struct sorted_run *r,
                                     struct run_reader *reader);
bool run_may_have(const struct sorted_run *r, const char *key);
void run_reader_release(struct run_reader *reader);

#endif

/* The format numbers of the files on disk, and the checks that run before a store is opened. Opening a store repairs
 * everything that it cannot read, so a format that this program does not know must be refused first. */
#ifndef SHOAL_STORE_FORMAT_H
#define SHOAL_STORE_FORMAT_H

#include <stdbool.h>

#define STORE_FORMAT 3           /* the tables and row layouts of an LMDB environment */
#define STORE_FORMAT_SPAN 4      /* the same, in the first file of a chunk store that spans several */
#define STORE_FORMAT_FORMS 5     /* a chunk store, of one file or several, that may hold compressed chunks and shards */
#define STORE_FORMAT_INDEXED 6   /* the same in any number of files, with an index */
#define STORE_FORMAT_HEADS 7     /* a state whose rows may hold the heads of their values */
#define STORE_FORMAT_SUMMARIES 8 /* a chunk store whose index may hold a summary of each chunk */
#define JOURNAL_FORMAT 3         /* the write-ahead log files */

#define STORE_FORMAT_QUOTE(number) #number
#define STORE_FORMAT_TEXT(number) STORE_FORMAT_QUOTE(number)

/* Every release records its formats in the same two places: in this row, and at the start of each journal file. */
#define STORE_FORMAT_TABLE "format"
#define STORE_FORMAT_KEY "format"
#define STORE_FILES_KEY "files" /* in the same table, in formats 4 and 5: their number, in one byte */
#define STORE_HEADS_KEY "heads" /* in the same table, with STORE_FORMAT_HEADS; see heads.c */
#define STORE_FORMAT_PREFIX "shoal store "
#define JOURNAL_FORMAT_PREFIX "shoal wal "
#define JOURNAL_ACKED_NAME "acked"
#define JOURNAL_HEADER_COPY 2048 /* offset of the second copy of a journal file's header */

/* A number is 0 if its record is missing or unreadable. */
struct store_formats {
    unsigned store;
    unsigned journal;  /* the highest number in any journal file */
    bool foreign_lmdb; /* the LMDB file has a page format other than that of LMDB 0.9 */
};

/* Reads the formats of the store in directory `path`. It takes no lock and writes nothing. */
void store_formats_read(const char *path, struct store_formats *out);

/* Whether the directory has a file that appears only after a store's data file was complete. Without the data file,
 * that distinguishes a deleted one from a store that never existed, or whose disk is not mounted. */
bool store_was_created(const char *path);

struct store_library {
    int major, minor, patch;
};

/* Whether the page checker knows the page format of the LMDB library that this process has loaded. */
bool store_library_supported(struct store_library *ret_version);

#endif

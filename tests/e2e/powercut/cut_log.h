/*
 * The log of a directory's changes, which cut_record.c writes and cut_crash.c reads.
 *
 * It is an undo log: the old content is recorded before each change. The directory therefore needs no copy, and a crash
 * undoes the unsynced changes from the newest to the oldest.
 *
 * Files and directories are identified by inode number. An unlinked or replaced file is kept in the "morgue", a
 * directory beside the log, so that its number is not reused and it can be restored. The log has this machine's byte
 * order and padding, so it must be read where it was written.
 */
#ifndef SHOAL_TESTS_CUT_LOG_H
#define SHOAL_TESTS_CUT_LOG_H

#include <stdint.h>

#define CUT_SECTOR 512u /* a disk writes a sector atomically */
#define CUT_NAME_MAX 256
#define CUT_MAGIC 0x43555431u

enum cut_kind {
    CUT_WRITE,      /* inode, offset, size, file_size; then the old bytes, up to the end of the file */
    CUT_RESIZE,     /* inode, size (the new one), file_size; then the truncated bytes, if any */
    CUT_SYNC_BEGIN, /* inode (file or directory), id (of this call) */
    CUT_SYNC_END,   /* id; the changes before the matching CUT_SYNC_BEGIN are durable */
    CUT_CREATE,     /* directory, name */
    CUT_UNLINK,     /* directory, name, inode (kept in the morgue), is_directory (an empty one) */
    CUT_RENAME,     /* directory, name, to_directory, to_name, inode (replaced and kept in the morgue, or 0) */
};

struct cut_record {
    uint32_t magic;
    uint32_t kind;
    uint64_t inode;
    uint64_t offset;
    uint64_t size;
    uint64_t file_size; /* before the change */
    uint64_t id;
    uint64_t directory, to_directory;
    uint32_t data_size;   /* bytes that follow */
    uint32_t synchronous; /* the write is durable when it returns (O_DSYNC, O_SYNC) */
    uint32_t is_directory;
    uint32_t done; /* CUT_SYNC_END: the sync succeeded */
    char name[CUT_NAME_MAX], to_name[CUT_NAME_MAX];
};

#endif

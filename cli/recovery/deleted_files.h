/* Saves the files that were deleted under a running node, before its process ends. */
#ifndef SHOAL_CLI_DELETED_FILES_H
#define SHOAL_CLI_DELETED_FILES_H

#include "node/base/log.h"
#include "node/datadir/held_files.h"

struct deleted_files {
    struct held_files held; /* the caller adds the files, and releases them */
    struct log *log;
    uint8_t fingerprint[DISK_FINGERPRINT_SIZE];
    unsigned signals;      /* requests to stop that the process has received */
    bool stopped_with_key; /* the key was in place when the node was told to stop */
};

/* Call this while the directory is intact. */
void deleted_files_init(struct deleted_files *d, const struct datadir *dir, const struct disk *disk,
                        const struct identity *identity, struct log *log);
/* Call this when the node is told to stop. A directory that is erased afterwards stays erased. */
void deleted_files_note_stop(struct deleted_files *d, const struct datadir *dir);
/*
 * Returns true at once if nothing was deleted, and else when the files are saved. While that is impossible, it waits
 * for an operator, and returns false only after a second signal.
 */
bool deleted_files_save(struct deleted_files *d);

/* shoal rescue --save-to. Returns the exit code. */
int deleted_files_request(const char *dir, const char *path);

#endif

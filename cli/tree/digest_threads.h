/* The digest of a file (node/wire/file_digest.h), made on several processors while the caller reads on. */
#ifndef SHOAL_DIGEST_THREADS_H
#define SHOAL_DIGEST_THREADS_H

#include <pthread.h>
#include <stdbool.h>

#include "node/wire/file_digest.h"

#define DIGEST_THREADS 4 /* each holds one chunk in memory */

struct digest_slot {
    uint8_t *stored;      /* the chunk, behind its header */
    struct chunk_ref ref; /* size 0: the slot is empty */
    bool runs;            /* the thread owns the fields above until it is joined */
    pthread_t thread;
};

/* All zeros at first. It must not move until digest_threads_end. */
struct digest_threads {
    struct digest_slot slots[DIGEST_THREADS];
    uint64_t size; /* bytes added so far */
    struct file_sections sections;
};

/* The next bytes of the file; they are copied. */
void digest_threads_add(struct digest_threads *d, const uint8_t *bytes, size_t size);
/* The digest of all that was added. It ends the threads and frees the memory, so it is called after a failure, too. */
void digest_threads_end(struct digest_threads *d, struct digest *out);

#endif

/* A file of an 8c580d7 swarm. README.md describes the format. */
#ifndef SHOAL_OLD_FILE_H
#define SHOAL_OLD_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/store/txn.h"

#define OLD_BUCKET_MAX 63
#define OLD_KEY_MAX 1024
#define OLD_VERSION_SIZE 16
#define OLD_PARTITIONS 16 /* the names of a bucket are spread over this many ring positions */

struct old_name {
    char bucket[OLD_BUCKET_MAX + 1];
    char key[OLD_KEY_MAX + 1];
};

struct old_file {
    struct old_name name;
    uint8_t version[OLD_VERSION_SIZE];
    uint64_t size, modified_ms;
    bool is_inline;
    struct slice content; /* CBOR: the bytes of an inline file, or the list of its chunks; borrowed */
    bool unconfirmed;     /* its arc is not complete, so the file may have been replaced or removed later */
    bool disputed;        /* the replicas hold different contents for this version, and none has a majority */
};

#endif

/* What the swarm has under all names that begin alike. */
#ifndef SHOAL_KNOWN_H
#define SHOAL_KNOWN_H

#include <stdbool.h>
#include <stdint.h>

#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

#include "cli/filter.h"
#include "cli/parse.h"
#include "crypto/check.h"
#include "crypto/digest.h"

struct known_file {
    UT_hash_handle hh;
    uint8_t version[VERSION_SIZE];
    uint64_t size, changed_ns;
    uint32_t mode;
    struct digest digest;
    char name[]; /* with its bucket, also when that is the default one */
};

struct known_names {
    struct known_file *files; /* by name */
    struct known_file *taken; /* the last one, which is freed with the next */
};

/* All zeros before; what the filter leaves out is not known. An exit code of cli.h; complains. */
int known_read(struct known_names *k, const char *command, const char *dir, const char *prefix,
               const struct filter *filter);
void known_release(struct known_names *k);
/* It is not known any more then, and valid until the next call. NULL: there is none of this name; name NULL: any. */
const struct known_file *known_take(struct known_names *k, const char *name);
const struct known_file *known_find(const struct known_names *k, const char *name); /* or NULL */
/* Whether a file here has the same content. False also when it cannot be read. */
bool known_matches(const struct known_file *f, const char *path);

#endif

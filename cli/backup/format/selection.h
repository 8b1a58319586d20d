/* Selects files of a snapshot by name, and lists them. */
#ifndef SHOAL_BACKUP_SELECTION_H
#define SHOAL_BACKUP_SELECTION_H

#include "cli/backup/format/keys.h"
#include "cli/term/json.h"

struct file_selection {
    /* Each is a file, or else a folder or bucket, or else a prefix that ends in '*'. Without any, all are selected. */
    char *const *names;
    size_t count;
    struct saved_keys *keys;      /* a name in an encrypted bucket may be plain or as it is stored */
    struct shoal_version version; /* unless it is zero, only this version is selected, and becomes the current one */
};

/* Copies the selected files and their buckets into the empty catalogue `out`. Sets matched[i] if names[i] selects a
 * file, and leaves it unchanged otherwise. The directories above the files are copied too,
 * as entries of the kind "parent". */
void selection_apply(const struct file_selection *s, struct catalog *catalog, bool *matched, struct catalog *out);
/* Copies the S3 rules of the selected buckets too, and the keys that those may name. */
void selection_add_rules(struct catalog *catalog, struct catalog *selected);
/* Prints each version as an element of the array `json`, or as a line if that is NULL. */
void selection_print(struct catalog *catalog, const struct saved_keys *keys, uint64_t snapshot,
                     struct json_writer *json);

/* Writes a listed name with its bucket. */
#define FULL_NAME_SIZE (SHOAL_NAME_MAX + sizeof("default/"))
const char *selection_full_name(const char *name, char out[FULL_NAME_SIZE]);

#endif

/* The description of a bucket in a catalogue: its own entry, and its rules among the keys of the gateways' space. */
#ifndef SHOAL_BACKUP_SAVED_BUCKET_H
#define SHOAL_BACKUP_SAVED_BUCKET_H

#include "cli/backup/format/entries.h"
#include "cli/bucket/description.h"

/* These two convert the value of the entry. The second sets neither the name nor the rules, and returns false if the
 * value is malformed. */
json_t *saved_bucket_encode(const struct bucket_description *bucket);
bool saved_bucket_decode(const json_t *value, struct bucket_description *out);

/* Reads the whole description from a valid catalogue. The caller releases it. */
void saved_bucket_load(struct catalog *catalog, const struct catalog_item *item, struct bucket_description *out);
/* Returns the holders of the S3 keys (cli/bucket/namesakes.h) as a new reference. */
json_t *saved_holders_load(struct catalog *catalog);
void saved_holders_copy(struct catalog *from, struct catalog *to);
void saved_bucket_add_rules(struct catalog *catalog, const struct bucket_description *bucket);

#endif

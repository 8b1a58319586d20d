/* Decrypts the saved files of encrypted buckets with this machine's keys; see crypto/ENCRYPTION.md. */
#ifndef SHOAL_BACKUP_KEYS_H
#define SHOAL_BACKUP_KEYS_H

#include "cli/backup/format/inodes.h"
#include "crypto/sealed_file.h"

/* It starts as zeros. Threads may share it once it is loaded. */
struct saved_keys {
    struct saved_key *first;
};

/* Finds the keys of the catalogue's encrypted buckets, in place of those of an earlier catalogue. */
void saved_keys_load(struct saved_keys *k, struct catalog *catalog);
/* Finds the key of one bucket, and uses it if it has this id. */
void saved_keys_add(struct saved_keys *k, const char *bucket, const struct shoal_key_id *id);
void saved_keys_release(struct saved_keys *k);
bool saved_keys_are_used(const struct saved_keys *k);
/* Takes a name with its bucket. Returns NULL unless that is encrypted with a key of this machine. */
const struct bucket_key *saved_keys_find(const struct saved_keys *k, const char *name);
/* These two return `name` itself if they cannot translate it. */
const char *saved_keys_plain_name(const struct saved_keys *k, const char *name, char out[SHOAL_NAME_MAX + 1]);
const char *saved_keys_stored_name(const struct saved_keys *k, const char *name, char out[SHOAL_NAME_MAX + 1]);
/* As saved_keys_plain_name, but it first finds the key of that one bucket. Work without a message so reads no key. */
const char *saved_keys_show_name(struct saved_keys *k, struct catalog *catalog, const char *name,
                                 char out[SHOAL_NAME_MAX + 1]);

/* Verifies the seal of the file with this plain name, and gives the version its plain size, digest and attributes.
 * Returns false if the file was changed without the key. */
bool version_unseal(const struct bucket_key *key, const char *name, struct saved_version *version,
                    struct seal *ret_seal);
/* As version_read, for such a version. */
int version_read_sealed(const struct archive *archive, const char *name, const struct saved_version *version,
                        const struct bucket_key *key, const struct seal *seal, content_sink *sink, void *ctx);

#endif

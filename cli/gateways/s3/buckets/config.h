/* One thread's cache of access keys and buckets.
 *
 * A watch keeps a copy of the space S3_CONFIG_SPACE, which has these rows:
 *
 *     key/NAME                      an access key (access_key.h)
 *     bucket/NAME/CREATED/SETTING   a document (bucket.h). CREATED is the creation time in the bucket's record, so a
 *                                   later bucket of the same name inherits nothing.
 *     bucket/NAME/CREATED/record    empty; written after each change of the record, so that gateways read that again
 *     granted/NAME                  the bucket that the rules of keys refer to (grant_sweep.h)
 *     format                        see S3_FORMAT_ROW
 *     review/lost                   empty; any bucket may lack a restriction, so each counts as `unreadable`
 *
 * The copy is used only while the leader has confirmed it within S3_CONFIG_TRUST_MS. A record is cached for a few
 * seconds, because commands change it without a gateway. */
#ifndef SHOAL_S3_CONFIG_H
#define SHOAL_S3_CONFIG_H

#include <inttypes.h>
#include <stdatomic.h>
#include <uv.h>

#include "cli/gateways/s3/auth/access_key.h"
#include "cli/gateways/s3/buckets/bucket.h"

#define S3_CONFIG_TRUST_MS 12000 /* an idle watch is confirmed every 5 seconds */
#define S3_REPORTED_FLAWS 64
#define S3_KNOWN_RECORDS 8192

/* The hash of a bucket's name selects its slot. */
struct s3_record_slot {
    _Atomic uint64_t generation; /* counts the calls of s3_config_record_changed */
    _Atomic uint64_t last_read;  /* hashes of a name and of its record */
};

/* The caches of one gateway share this, so that no request sees an older state than an earlier one on another thread.
 */
struct s3_config_progress {
    _Atomic uint64_t revision;                          /* the highest that a copy has reached */
    _Atomic uint64_t reported_flaws[S3_REPORTED_FLAWS]; /* a lossy set of the policies that a thread has logged */
    struct s3_record_slot records[S3_KNOWN_RECORDS];
};

/* All watches meet the same problems, so only one cache of a gateway `logs` them. */
struct s3_config *s3_config_open(struct shoal *shoal, uv_loop_t *loop, struct s3_config_progress *progress, bool logs);
/* Call it before shoal_close. The loop must run once more. */
void s3_config_close(struct s3_config *c);
/* Whether the leader has confirmed the copy recently. Any thread may call this function. */
bool s3_config_is_current(const struct s3_config *c);
/* Whether it is current, and no other thread's copy is ahead. Otherwise a request must refresh it first. */
bool s3_config_is_latest(const struct s3_config *c);
/* Whether it is current, and includes this revision of the space. */
bool s3_config_includes(const struct s3_config *c, uint64_t revision);

/* The result is valid until the loop runs again, unless the caller takes a reference. */
const struct s3_key *s3_config_key(const struct s3_config *c, const char *access_key);
bool s3_config_has_user(const struct s3_config *c, const char *id);
/* Each is an s3_user_map, and the inverse of the other. A removed key whose name is in use is shown as NAME@removed, so
 * that a client that reads a document and writes it back gives the new key no rights. */
const char *s3_config_user_name(void *config, struct http_arena *arena, const char *id);
const char *s3_config_user_id(void *config, struct http_arena *arena, const char *name);
void s3_key_ref(const struct s3_key *key);
void s3_key_unref(const struct s3_key *key); /* NULL is fine */

/* Returns a reference, or NULL if the caller must read the record and add the bucket. */
struct s3_bucket *s3_config_bucket(struct s3_config *c, const char *name);
/* Counts the changes of all buckets' rows, and of this bucket's record. */
uint64_t s3_config_changes(const struct s3_config *c, const char *name);
bool s3_config_has_setting(const struct s3_config *c, const struct shoal_bucket *found, enum s3_setting setting);
/* Whether the keys' rules on this name await a bucket, or refer to an earlier one. Both need a sweep. */
enum s3_grants_state { S3_GRANTS_CURRENT, S3_GRANTS_WAITING, S3_GRANTS_ENDED };
enum s3_grants_state s3_config_grants_state(const struct s3_config *c, const struct shoal_bucket *found);
/* Returns a reference to the bucket with the settings of its rows. */
struct s3_bucket *s3_config_new_bucket(const struct s3_config *c, const struct shoal_bucket *found);
/* Returns a reference to a bucket with the last known state of this setting, or NULL. It needs no swarm, and may be
 * outdated, so it must not decide on access. */
struct s3_bucket *s3_config_presumed_bucket(struct s3_config *c, const char *name, enum s3_setting setting);
/* Caches a bucket from s3_config_new_bucket. `changes` is the count from before its record was requested. */
void s3_config_add_bucket(struct s3_config *c, struct s3_bucket *bucket, uint64_t changes);
/* Reports that the bucket has no record. */
void s3_config_note_missing(struct s3_config *c, const char *name);
/* Makes all threads read the bucket's record again, after a request may have changed it. */
void s3_config_record_changed(struct s3_config *c, const char *name);

/* Finds the first bucket after `name`, which may be empty, that has a row for the setting. Overwrites `name`. */
bool s3_config_next_with(const struct s3_config *c, enum s3_setting setting, char name[SHOAL_BUCKET_MAX + 1]);
/* Counts the changes of this setting in all buckets. */
uint64_t s3_config_changes_of(const struct s3_config *c, enum s3_setting setting);

#endif

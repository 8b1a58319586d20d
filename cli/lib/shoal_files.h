/* libshoal: files, multipart uploads and buckets. Include shoal.h, which has the conventions. */
#ifndef LIBSHOAL_FILES_H
#define LIBSHOAL_FILES_H

#include "shoal_core.h"

#ifdef __cplusplus
extern "C" {
#endif

#define SHOAL_NAME_MAX 1088       /* bytes of a name: BUCKET/KEY, or a key without a slash in the bucket "default" */
#define SHOAL_BUCKET_MAX 63       /* of a bucket: lowercase letters, digits, '.' and '-' */
#define SHOAL_FILE_KEY_MAX 1024   /* of a key: UTF-8 */
#define SHOAL_ATTRIBUTES_MAX 2048 /* of the encoded metadata of a file */
#define SHOAL_VERSIONS_MAX 100    /* old versions that a bucket can keep for each name */
#define SHOAL_FENCE_NONE UINT64_MAX

struct shoal_version { /* identifies one content of a name; all zeros: none */
    uint8_t bytes[16];
};
struct shoal_digest {
    uint8_t bytes[32];
};
struct shoal_meta {
    const char *key, *value; /* UTF-8 */
};
/* The swarm stores these with a file and does not interpret them. */
struct shoal_attributes {
    uint32_t mode;       /* the type and permissions of inode(7); `shoal put` uses the upper 16 bits for flags */
    uint64_t mtime_ns;   /* since 1970 */
    const uint8_t *user; /* a CBOR array of keys and values, which `shoal put` may follow with further items */
    size_t user_size;
};

/* OBJECTS. With the option `as_object`, a request sees a bucket as S3 does. The bucket must have a record, or the error
 * is SHOAL_ERR_NO_BUCKET; a read reports that only if the name is missing too. Delete markers are visible, and versions
 * that are kept only for undo are not. SHOAL_VERSION_NULL then selects the `null` version, which is the one that was
 * written without versioning. That version also has an ordinary id, and results report this id. */
#define SHOAL_VERSION_NULL \
    SHOAL_LITERAL(shoal_version, {255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255})
#define SHOAL_SUMMARY_MAX 512 /* bytes, as are the next two */
#define SHOAL_DETAILS_MAX 15872
#define SHOAL_OWNER_MAX 127

/* A gateway's data about a version, which the swarm does not interpret. Copies and moves keep it. */
struct shoal_system {       /* its layout never changes */
    const uint8_t *summary; /* listings return it */
    size_t summary_size;
    const uint8_t *details;
    size_t details_size;
};
enum shoal_retention { SHOAL_RETENTION_NONE, SHOAL_RETENTION_GOVERNANCE, SHOAL_RETENTION_COMPLIANCE };
/* No request can remove a version under a legal hold, or before the end of its retention. `bypass_governance` overrides
 * a governance retention. That option, and lifting a legal hold, need admin access. */
struct shoal_object_lock { /* its layout never changes */
    int retention;
    uint64_t until_ms; /* since 1970; 0 exactly without a retention */
    bool legal_hold;
};

struct shoal_file {
    const char *name;
    uint64_t size;
    uint64_t modified_ms; /* when it was stored, since 1970 */
    struct shoal_version version;
    struct shoal_digest digest; /* all zeros in the result of a change */
    struct shoal_attributes attributes;
    /* From shoal_get and shoal_stat: */
    const struct shoal_meta *meta; /* decoded from attributes.user */
    size_t meta_count;
    bool composed; /* the digest covers its parts, so shoal_hasher cannot reproduce it */
    /* From shoal_list: */
    bool is_folder;    /* only `name` and `key` are set, and end with the delimiter */
    bool is_old;       /* a version that was replaced or removed */
    uint64_t ended_ms; /* when that happened */
    /* From shoal_put: */
    uint64_t deduplicated; /* bytes that the swarm already had */
    /* From shoal_stat: */
    bool is_inline; /* it is stored with its name, and has no chunks */
    uint32_t chunks, chunk_replicas_min;
    uint32_t arc, leader; /* of its name; the leader is a node's number, or 0 */
    const uint32_t *replicas;
    size_t replica_count;
    struct shoal_system system;
    struct shoal_object_lock lock;
    /* Counts the calls of shoal_update for this version. When an old version becomes current again, it rises to the
     * next multiple of SHOAL_RETURN_STEP. */
    uint32_t revision;
    /* Also from a change with `as_object`. After a removal, `version` is the new marker, or else the removed version.
     */
    bool is_versioned; /* it is not the `null` version */
    bool is_marker;    /* a delete marker, without content */
    const char *key;   /* `name` without its bucket */
    uint32_t part;     /* from shoal_upload_parts */
    uint64_t sent;     /* from shoal_put: bytes of content that were sent to a node, in all attempts */
    /* From shoal_get, shoal_stat and shoal_list; see shoal_encryption.h: */
    uint64_t raw_size;       /* of the bytes that the option `raw` returns */
    bool has_sse;            /* it has server-side encryption, so `digest` is that of the ciphertext */
    bool has_customer_key;   /* that is SSE-C; not from shoal_list */
    bool is_sealed;          /* the handle has decrypted it with the key of its bucket */
    const void *raw_content; /* from shoal_list with `raw_contents`: the `raw_size` verified bytes, or NULL */
    bool is_automatic;       /* from shoal_list in a flat bucket: an old version with the time of HISTORY */
};
#define SHOAL_RETURN_STEP 65536

/* HISTORY. A bucket with the `versions` and `keep_ms` of SHOAL_BUCKET_DEFAULTS has automatic retention. It keeps one
 * old version of each name for an hour, which suits programs that rewrite files. A program that acts for a person sets
 * `keeps`: each version that its later requests replace or remove then stays for SHOAL_HISTORY_MS, and a name keeps
 * SHOAL_VERSIONS_MAX of those (all, with the layout fs). Both times fall as the disks of the swarm fill up. */
void shoal_keep_history(struct shoal *s, bool keeps);
#define SHOAL_HISTORY_MS (UINT64_C(30) * 24 * 3600 * 1000)

/* Returns 0, SHOAL_ERR_INVALID or SHOAL_ERR_TOO_LARGE. Unless `out` is NULL, writes the name as listings show it. */
int shoal_check_name(const char *name, size_t size, char out[SHOAL_NAME_MAX + 1]);
/* Compares two names of one bucket in the order of listings, as strcmp does. */
int shoal_compare_names(const char *a, const char *b);

/* The options of every change to a file. A condition that does not hold gives SHOAL_ERR_PRECONDITION. */
struct shoal_change_options {
    size_t size;
    bool if_absent;                  /* put, compose, copy, move, restore: only if the name does not exist */
    struct shoal_version if_version; /* put, compose, remove: only if this is the current version */
    /* put, compose, copy, move, remove: SHOAL_ERR_STALE if the name has been written with a higher token of this lock.
     * The token SHOAL_FENCE_NONE removes that protection. */
    const char *fence_lock;
    uint64_t fence_token;
    struct shoal_attributes attributes; /* put, compose */
    const struct shoal_meta *meta;      /* put, compose: encoded in place of attributes.user */
    size_t meta_count;
    uint64_t expected_size;       /* shoal_put: lets the node refuse early; 0 if unknown */
    bool rewindable;              /* shoal_put: the caller handles SHOAL_REWIND */
    bool purge;                   /* remove: keep no old version; with `version`, remove that one, even if current */
    struct shoal_version version; /* restore: this old version, not the latest; remove: only this old version */
    /* put, compose, remove. In a bucket with versioning, a removal then adds a marker even if the name does not exist.
     * Its `version` may also be the current one or a marker, and may be combined with `if_version`. */
    bool as_object;
    struct shoal_system system;    /* put, compose */
    struct shoal_object_lock lock; /* put, compose: SHOAL_ERR_INVALID in a bucket without object lock */
    bool bypass_governance;        /* remove; with `version`, it needs `as_object` or `purge` */
    /* put, compose: store this part of an upload to the name, in place of an earlier one with that number. */
    struct shoal_version upload;
    uint32_t part;
    /* shoal_put with `rewindable`: sends only the chunks that the swarm lacks, also after SHOAL_REWIND. It buffers 4
     * MiB and hashes the content, which pays off through a login. It has no effect in an encrypted bucket. */
    bool offer_digests;
    uint8_t padding[7];
};

/* Waits for the description of the file. For a change, that is the end of the operation. */
int shoal_file_info(struct shoal_op *op, const struct shoal_file **ret_file);

/* Stores a file, which appears atomically once it is durable. The content is copied. */
struct shoal_op *shoal_put_bytes(struct shoal *s, const char *name, const void *bytes, size_t size,
                                 const struct shoal_change_options *options);
/* Stores a file of any size: call shoal_write repeatedly, shoal_write_end, and then shoal_wait or shoal_file_info. If
 * the node fails, the upload moves to another one. Beyond the first 4 MiB that needs `rewindable`: any of these four
 * functions may then return SHOAL_REWIND. The swarm does not store again what it has already received.
 *
 * Any number of uploads may be written in turns, except with `as_object` or `offer_digests`, and parts with
 * `expected_size` or `rewindable`. Content that the node cannot take yet waits in 32 MiB of the handle's memory, and
 * beyond that in an unnamed file in $TMPDIR or /var/tmp. */
struct shoal_op *shoal_put(struct shoal *s, const char *name, const struct shoal_change_options *options);
/* *ret_written is less than `size` only if the result is not 0; it may be NULL without a wait limit. The node aborts an
 * upload that is silent for ten minutes. Writing 0 bytes every few minutes prevents that. */
int shoal_write(struct shoal_op *op, const void *bytes, size_t size, size_t *ret_written);
int shoal_write_end(struct shoal_op *op);
/* Also replaces the system part of the options, unless this one is empty. */
int shoal_write_end_with(struct shoal_op *op, const struct shoal_system *system);

struct shoal_get_options {
    size_t size;
    struct shoal_version version; /* the default is the current one */
    uint64_t offset;
    uint64_t length; /* 0: to the end */
    bool resume;     /* the caller has the bytes before `offset`, and passes them to shoal_get_have before it reads */
    bool as_object;  /* a marker, or an offset past the end, gives the description and no bytes */
    /* The bytes that the node may send ahead of shoal_read; the default is 4 MiB. With 1 and a `version`, the get is a
     * pin, which may stay unread to keep that version. A node with too many pins gives SHOAL_ERR_BUSY at once. */
    uint32_t window;
    bool raw; /* return the ciphertext of an object with server-side encryption, and its size */
    /* With a `window` below 4 MiB, the node verifies each chunk. This skips the file's digest then, as for a range. */
    bool hash_once;
    uint8_t padding[6];
    /* On a local connection, the node checks its own whole copies only by their checksums, and other chunks as usual.
     * The file's digest is skipped. This is faster, but misses bytes that changed in the node's memory. */
    bool trust_checksums;
    uint8_t padding_2[7];
};
/* Reads a file. All bytes come from one version, which stays readable on that node even if it is replaced or removed.
 * Each whole chunk is verified before it is returned. A range's part of a chunk may be checked only by checksums, as
 * with `trust_checksums`. A whole file is also compared with its digest at the end, so treat it as provisional until
 * SHOAL_DONE. Unless `window` is below 4 MiB, up to 16 MiB more wait for verification. */
struct shoal_op *shoal_get(struct shoal *s, const char *name, const struct shoal_get_options *options);
/* Returns the next bytes without copying them, or SHOAL_DONE. */
int shoal_read(struct shoal_op *op, const uint8_t **ret_bytes, size_t *ret_size);
int shoal_get_have(struct shoal_op *op, const void *bytes, size_t size);

struct shoal_op *shoal_stat(struct shoal *s, const char *name, const struct shoal_version *version /* or NULL */);
/* As shoal_stat with `as_object`. It leaves `chunk_replicas_min` at 0. */
struct shoal_op *shoal_head(struct shoal *s, const char *name, const struct shoal_version *version /* or NULL */);
struct shoal_op *shoal_remove(struct shoal *s, const char *name, const struct shoal_change_options *options);
/* Makes an old version current again. */
struct shoal_op *shoal_restore(struct shoal *s, const char *name, const struct shoal_change_options *options);
/* Makes the name refuse writes with a lower token of this lock, as a write with that token would. */
struct shoal_op *shoal_guard(struct shoal *s, const char *name, const char *lock, uint64_t token);
/* These three transfer no content. shoal_compose concatenates stored files. */
struct shoal_op *shoal_copy(struct shoal *s, const char *from, const char *to,
                            const struct shoal_change_options *options);
struct shoal_op *shoal_move(struct shoal *s, const char *from, const char *to,
                            const struct shoal_change_options *options);
struct shoal_op *shoal_compose(struct shoal *s, const char *name, const char *const *parts, size_t part_count,
                               const struct shoal_change_options *options);

struct shoal_update_options {
    size_t size;
    struct shoal_version version; /* the default is the current one */
    bool as_object;
    bool if_revision; /* SHOAL_ERR_PRECONDITION unless the version has this `revision` */
    uint32_t revision;
    /* NULL leaves a part unchanged. */
    const struct shoal_attributes *attributes;
    const struct shoal_system *system;
    const struct shoal_object_lock *retention; /* without its legal hold */
    const bool *legal_hold;
    bool bypass_governance;
    uint8_t padding[7];
};
/* Changes a version in place: its id and date stay. Of one that is kept only for undo, it changes just `system`.
 * SHOAL_ERR_LOCKED if that would weaken a retention that has not ended, and SHOAL_ERR_INVALID for a lock in a bucket
 * without object lock. */
struct shoal_op *shoal_update(struct shoal *s, const char *name, const struct shoal_update_options *options);

#define SHOAL_PIECES_MAX 10000 /* of one file; each takes about 30 bytes and its name, of at most 1 MiB in all */
#define SHOAL_TO_END UINT64_MAX
struct shoal_piece {              /* its layout never changes */
    const char *name;             /* NULL: a part of the upload that the request completes */
    struct shoal_version version; /* current or old; zeros: the current one */
    uint64_t offset, length;      /* the length may be 0 or SHOAL_TO_END; a range past the end is SHOAL_ERR_INVALID */
    uint32_t part;
};
/* Concatenates ranges of stored versions, also of `name` itself. The attributes come from the options alone. */
struct shoal_op *shoal_compose_pieces(struct shoal *s, const char *name, const struct shoal_piece *pieces, size_t count,
                                      const struct shoal_change_options *options);

/* A multipart upload collects the parts of one file, in any order and from any clients. They are stored with the
 * options `upload` and `part`. They count in the bucket's quota, but are not listed as files. The swarm aborts an
 * upload after 7 days without a new part. An upload that has ended gives SHOAL_ERR_NOT_FOUND. */
#define SHOAL_PARTS_MAX 10000
/* The version in the result of `begin` is the id. `stat` describes a part, or with part 0 the upload and the attributes
 * that it began with. After `parts`, shoal_file_next returns those with a number above `after`, in order. */
struct shoal_op *shoal_upload_begin(struct shoal *s, const char *name, const struct shoal_change_options *options);
struct shoal_op *shoal_upload_stat(struct shoal *s, const char *name, const struct shoal_version *id, uint32_t part);
struct shoal_op *shoal_upload_parts(struct shoal *s, const char *name, const struct shoal_version *id, uint32_t after);
/* As shoal_compose_pieces, and ends the upload in the same step. After a failure it stays open. For 24 hours, a
 * repetition with the same pieces returns the first result. */
struct shoal_op *shoal_upload_complete(struct shoal *s, const char *name, const struct shoal_version *id,
                                       const struct shoal_piece *pieces, size_t count,
                                       const struct shoal_change_options *options);
/* Completes an upload by appending its part 1, which has `size` bytes, to the file that shoal_head has described as
 * `base`. The file keeps its attributes and its S3 headers, tags and ACL, gets a new ETag, and loses its S3 checksum.
 * SHOAL_ERR_PRECONDITION if it has been replaced, and SHOAL_ERR_DENIED if it has server-side encryption. */
struct shoal_op *shoal_upload_append(struct shoal *s, const struct shoal_file *base, const struct shoal_version *id,
                                     uint64_t size);
struct shoal_op *shoal_upload_abort(struct shoal *s, const char *name, const struct shoal_version *id);

struct shoal_list_options {
    size_t size;
    bool folders;                       /* the same as the delimiter "/" */
    bool old_versions;                  /* follow each name with its old versions, newest first */
    bool end_times;                     /* has no effect: they always have `ended_ms`, except with `as_object` */
    uint32_t page_size;                 /* entries in one request, at most 1001; lower it to read only the first few */
    const char *delimiter;              /* any bytes; keys that have it after the prefix are reported as folders */
    const char *after;                  /* any bytes; begin after this key, and after its folder if it has one */
    struct shoal_version after_version; /* begin within `after`, behind this version or upload if it exists */
    bool as_object; /* `old_versions` then lists the versions and markers that S3 sees, and allows the three above */
    bool uploads;   /* list open uploads instead of files, by key and then by start; `version` is the id */
    uint8_t padding[6];
    /* These keep the position if `after_version` has been removed. Without them its key is listed from the start. */
    uint64_t after_ms;                 /* its `modified_ms` */
    struct shoal_version next_version; /* optional: the version that followed it, which may have the same time */
    /* Also return the content and all metadata of small files; use shoal_get for those whose `raw_content` is NULL.
     * Only for current files. The bandwidth limit does not apply. */
    bool raw_contents;
    uint8_t padding2[7];
};
#define SHOAL_LISTED_CONTENT_MAX 4096
/* Lists the names that begin with `prefix`, in one bucket and in order. The listing is not a snapshot, but the caller
 * may remove the files and versions that it has received. */
struct shoal_op *shoal_list(struct shoal *s, const char *prefix, const struct shoal_list_options *options);
int shoal_file_next(struct shoal_op *op, const struct shoal_file **ret_file); /* or SHOAL_DONE */

/* A reader's place among the changes of one folder. It begins as zeros, may be stored, and works on every node. */
struct shoal_cursor {
    uint8_t bytes[256];
};
enum shoal_changed_kind {
    SHOAL_CHANGED_FILE,   /* the current version of `path` may have appeared, changed or ended */
    SHOAL_CHANGED_FOLDER, /* the same for every path that begins with `path` */
    SHOAL_CHANGED_VERSION /* the same for every path that was listed with `version`; only with the layout fs */
};
struct shoal_changed {
    enum shoal_changed_kind kind;
    const char *path; /* relative to the folder; NULL with a version */
    struct shoal_version version;
};
struct shoal_changed_page {
    struct shoal_cursor cursor; /* for the next request, once all changes of this one are taken */
    bool more;                  /* further changes are waiting */
    /* The cursor is of another swarm or folder, from before a rescue or a restore, or ahead of a swarm that was put
     * back from older copies. */
    bool is_replaced;
};
/* Requests the paths in `folder`, which ends with a slash, that the caller must list again. It does not wait for a
 * change. Paths come in any order, and may repeat. Nodes remember only recent changes, so a new or outdated cursor
 * yields SHOAL_CHANGED_FOLDER with the path "". It needs the rights of a listing, and yields only the paths that they
 * cover. Versions come from the whole bucket. */
struct shoal_op *shoal_changed_since(struct shoal *s, const char *folder, const struct shoal_cursor *cursor);
/* The same, but the node holds an empty response back for about `wait_ms`, at most 10 s. That saves an idle reader's
 * traffic. */
struct shoal_op *shoal_changed_wait(struct shoal *s, const char *folder, const struct shoal_cursor *cursor,
                                    uint64_t wait_ms);
int shoal_changed_next(struct shoal_op *op, const struct shoal_changed **ret_changed); /* or SHOAL_DONE */
int shoal_changed_result(struct shoal_op *op, const struct shoal_changed_page **ret_page);

struct shoal_bucket_settings {
    uint64_t changed_ms;           /* since 1970; 0 means the default settings */
    uint32_t versions;             /* old versions kept for each name */
    uint64_t keep_ms;              /* how long; 0: for ever */
    uint64_t files_max, bytes_max; /* the quota; 0: none */
};
#define SHOAL_BUCKET_DEFAULTS SHOAL_LITERAL(shoal_bucket_settings, 0, 1, 3600000, 0, 0) /* see HISTORY */
#define SHOAL_CHOSEN_HOUR_MS 3600001 /* the `keep_ms` for exactly one version and one hour, which is not automatic */
enum shoal_versioning { SHOAL_VERSIONING_OFF, SHOAL_VERSIONING_ENABLED, SHOAL_VERSIONING_SUSPENDED };
/* A bucket exists from its first file on, and has a record once shoal_bucket_create has given it one. */
struct shoal_bucket_record { /* its layout never changes */
    uint64_t created_ms;     /* since 1970; 0: there is no record */
    const char *owner;       /* may be empty */
    int versioning;          /* while it is enabled, all versions are kept, whatever the settings are */
    bool object_lock;
    int default_retention; /* of new versions; it has either days, or years of 365.25 days */
    uint32_t default_days, default_years;
};
struct shoal_bucket {
    const char *name;
    struct shoal_bucket_settings settings;
    uint64_t files, bytes, old_versions, old_bytes;
    struct shoal_bucket_record record;
    uint64_t retained; /* the old versions and markers that versioning keeps; part of `old_versions` */
    /* From shoal_bucket_list: */
    bool is_automatic; /* it has automatic retention; see HISTORY */
    /* How long a version stays readable if this handle replaces or removes it now. It may be 0 or SHOAL_FOREVER. */
    uint64_t undo_ms;
    uint64_t history_ms; /* the swarm's present time for shoal_keep_history, whatever the handle and the settings are */
};
/* Lists all buckets, or only the one with this name. */
struct shoal_op *shoal_bucket_list(struct shoal *s, const char *name /* or NULL */);
int shoal_bucket_next(struct shoal_op *op, const struct shoal_bucket **ret_bucket); /* or SHOAL_DONE */
/* Pass the `changed_ms` that was read, or 0; the new settings get a later time. NULL restores the defaults. */
struct shoal_op *shoal_bucket_set(struct shoal *s, const char *name, const struct shoal_bucket_settings *settings);
/* Reads only the record, with one query. shoal_bucket_next returns it without counts, or SHOAL_ERR_NO_BUCKET. */
struct shoal_op *shoal_bucket_head(struct shoal *s, const char *name);

enum shoal_layout { SHOAL_LAYOUT_FLAT, SHOAL_LAYOUT_FS /* a file system; see shoal_fs.h */ };

struct shoal_key_id { /* identifies the key of an encrypted bucket; all zeros: none */
    uint8_t bytes[16];
};

/* The server-side encryption of a bucket. A refused file gives SHOAL_ERR_DENIED. */
enum shoal_sse {
    SHOAL_SSE_UNCHANGED,
    SHOAL_SSE_OFF,
    SHOAL_SSE_DEFAULT, /* new files must be encrypted; see shoal_encryption.h */
    SHOAL_SSE_REQUIRED /* plain text is always refused; only for the layout flat */
};

/* `created_ms`, `versioning`, `object_lock` and `sse` need admin access, and so does a deletion. */
struct shoal_bucket_options {
    size_t size;
    const char *owner;      /* of a new record */
    uint64_t created_ms;    /* of a new record; the default is the present time */
    bool adopt;             /* create: the bucket may have files. update: create a missing record */
    uint64_t if_created_ms; /* update, delete: SHOAL_ERR_NO_BUCKET if the record has another date */
    int versioning;         /* OFF leaves it unchanged; SHOAL_ERR_LOCKED for SUSPENDED with object lock */
    /* Turns object lock on for ever, and replaces the default retention. shoal_bucket_create also enables versioning;
     * shoal_bucket_update fails with SHOAL_ERR_PRECONDITION without it. */
    bool object_lock;
    int default_retention;
    uint32_t default_days, default_years;
    uint8_t padding[4];
    uint64_t layout;            /* create: enum shoal_layout. It cannot be changed. */
    struct shoal_key_id key_id; /* create: encrypts a flat bucket for ever; see shoal_encryption.h */
    uint64_t sse;               /* enum shoal_sse */
};
/* Each changes the record atomically. The first fails with SHOAL_ERR_EXISTS, and the others with SHOAL_ERR_NO_BUCKET.
 * A deletion erases automatic old versions, and fails with SHOAL_ERR_IN_USE while there are files or other versions.
 * The rights of S3 keys end with the record; 'shoal bucket rm' also removes settings and uploads. */
struct shoal_op *shoal_bucket_create(struct shoal *s, const char *name, const struct shoal_bucket_options *options);
struct shoal_op *shoal_bucket_update(struct shoal *s, const char *name, const struct shoal_bucket_options *options);
struct shoal_op *shoal_bucket_delete(struct shoal *s, const char *name, const struct shoal_bucket_options *options);

/* Computes the digest that the swarm would have for a content. Large ones are hashed on up to four threads. */
struct shoal_hasher;
struct shoal_hasher *shoal_hasher_new(void); /* NULL if memory runs out */
void shoal_hasher_add(struct shoal_hasher *h, const void *bytes, size_t size);
/* Frees the hasher. `out` may be NULL. Returns 0 or SHOAL_ERR_NOMEM. */
int shoal_hasher_finish(struct shoal_hasher *h, struct shoal_digest *out);

#ifdef __cplusplus
}
#endif

#endif

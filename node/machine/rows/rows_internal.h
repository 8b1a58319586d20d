/* The keys and values of the state machine's rows. All encoders are deterministic, so equal states have equal bytes. */
#ifndef SHOAL_MACHINE_ROWS_H
#define SHOAL_MACHINE_ROWS_H

#include "crypto/minmax.h"
#include "node/machine/fields_internal.h"
#include "node/machine/machine.h"
#include "crypto/errors.h"

/* The largest value is a transaction's result, which is stored for retries. */
#define MACHINE_ROW_MAX (320 * 1024)

struct row_key {
    uint8_t bytes[TXN_KEY_MAX];
    size_t size;
};
static inline struct slice row_key_slice(const struct row_key *key) {
    return (struct slice){key->bytes, key->size};
}
void row_key_set(struct row_key *key, struct slice bytes);
bool slice_equal(struct slice a, struct slice b);
bool slice_starts(struct slice s, struct slice prefix);
bool slice_ends(struct slice s, struct slice end);
int slice_compare(struct slice a, struct slice b); /* Compares in key order. */

/* For the result of a read that may find no row, or of a scan that may reach the end of its table. */
static inline int ignore_not_found(int rc) {
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Looks up only the key, so a corrupt row exists too. */
static inline int row_exists(struct txn *txn, enum txn_table table, const struct row_key *key, bool *ret_exists) {
    const int rc = txn_get(txn, table, row_key_slice(key), NULL);
    *ret_exists = rc == 0;
    return ignore_not_found(rc);
}

/* Writes a row, unless its encoding has failed. */
static inline int row_put_encoded(struct txn *txn, enum txn_table table, struct slice key, const struct buf *value) {
    TRY(value->error);
    return txn_put(txn, table, key, (struct slice){value->bytes, value->size});
}

/* Whether a seek with this result has found a row, which may be corrupt. Only then has it set the key. */
static inline bool seek_has_row(int rc) {
    return rc == 0 || rc == ERR_DAMAGED;
}

/* The result of a scan whose last seek has left its range. A corrupt row there does not concern the scan. */
static inline int scan_end(int rc) {
    if (seek_has_row(rc)) {
        return 0;
    }
    return ignore_not_found(rc);
}

bool machine_arc_holds(const struct machine_arc *arc, uint64_t position);

/* NAMES. row_key_bucket gives the common prefix of all keys of a bucket partition. */
void row_key_bucket(const char *bucket, size_t bucket_size, unsigned partition, struct row_key *out);
void row_key_bucket_of(const struct name *name, struct row_key *out); /* The same, without hashing. */
void row_key_name(const struct name *name, struct row_key *out);
void row_key_name_in(struct slice key, struct row_key *out); /* Appends `key` to a partition's prefix. */
/* The rows of uploads follow the files at their position, because the region is added to the bucket's length byte.
 *   record       as in PAST up to the zero, then the upload id
 *   part, state  after the bucket: the digest of the key, the upload id, the part number */
enum { REGION_FILES = 0, REGION_UPLOADS = 0x40, REGION_PARTS = 0x80 };
#define PART_NUMBER_SIZE 4
uint8_t row_key_region(struct slice key);
void row_key_uploads(const char *bucket, size_t bucket_size, unsigned partition, struct row_key *out);
void row_key_upload_in(struct slice key, const uint8_t id[UPLOAD_ID_SIZE], struct row_key *out);
void row_key_part(const struct name *upload, uint32_t part, struct row_key *out);
/* PAST. A key ends with a tail: the end time and the version. The time is inverted, so the newest version sorts first.
 * A file's key of NAME_OLD_VERSION_KEY bytes or more is cut there, and followed by its digest. */
#define OLD_VERSIONS_TAIL (8 + VERSION_SIZE)
#define OLD_VERSIONS_ENDED_MAX (UINT64_MAX / 2) /* Beyond the reach of any clock. */
void row_key_old_version_name(const struct name *name, struct row_key *out);
/* Sorts between this name's rows and the next name's. */
void row_key_behind_old_versions(const struct name *name, struct row_key *out);
/* Appends `key` and a zero to a partition's prefix; the key need not belong to that partition. */
void row_key_old_version_in(struct slice key, struct row_key *out);
void row_key_old_version(const struct name *name, uint64_t ended, const struct version *version, struct row_key *out);
/* The key must exceed OLD_VERSIONS_TAIL bytes. Strips OLD_VERSIONS_RETAINED. */
uint64_t old_version_key_ended(struct slice key);
/* Versioning adds this to `ended`, so a name's retained versions sort before its undo versions. */
#define OLD_VERSIONS_RETAINED (UINT64_C(1) << 63)
bool old_version_key_is_retained(struct slice key);
void row_key_undo(const struct name *name, struct row_key *out); /* The start of a name's undo versions. */
/* The index of retained versions. It is stored in ABORTED, after the other rows of its position. */
#define RETAINED_KEY_SIZE (8 + VERSION_SIZE + DIGEST_SIZE)
void row_key_retained(const struct name *name, const struct version *version, struct row_key *out);
/* REFS: the common prefix of a chunk's references, and the key of one reference. */
void row_key_digest(const struct digest *digest, struct row_key *out);
void row_key_ref(const struct digest *digest, const struct version *version, struct row_key *out);
/* OUTBOX and ABORTED. A pin in ABORTED appends its reader to this key. */
#define PIN_READER_SIZE 8
void row_key_version(uint64_t position, const struct version *version, struct row_key *out);

/* Exactly-once rows. The root group keeps its own in ROOT, because in CLIENTS they would collide with the first
 * arc's. */
enum txn_table row_client_table(const struct machine_arc *arc);
void row_key_clients(const struct machine_arc *arc, struct row_key *out); /* The common prefix of all clients. */
void row_key_client(const struct machine_arc *arc, uint64_t client, struct row_key *out);
void row_key_result(const struct machine_arc *arc, uint64_t client, uint64_t seq, struct row_key *out);

/* ROOT: the first byte of a key gives the row's kind. */
enum root_tag {
    ROOT_CLIENT = 'c',
    ROOT_MEMBER = 'm',
    ROOT_SETTINGS = 's',
    ROOT_TICKET = 't',
    ROOT_JOINED = 'j',
    ROOT_ACCESS = 'a',
    ROOT_REVOCATION = 'r'
};
void row_key_root(enum root_tag tag, const void *id, size_t id_size, struct row_key *out);

/* ---- values: decoders accept untrusted bytes from the disk or a peer, and return 0 or ERR_PROTOCOL ---- */

/* A name_row whose content, the last two items, is left encoded. */
struct name_head {
    const char *key; /* Points into the input. */
    size_t key_size;
    struct version version;
    uint64_t size, modified_ms;
    struct digest digest;
    struct attributes attributes;
    bool is_history;
    bool is_inline;
    struct slice chunks;  /* If not inline: the encoded chunk list. */
    struct slice content; /* Both content items. */
};
int name_head_decode(struct slice value, struct name_head *out);
/* Encodes the whole row again, after a change of the head. */
void name_head_encode(const struct name_head *head, struct buf *out);

struct ref_value {
    uint32_t size;
    bool pending;
    uint64_t stamp_ms;
    struct name name;
    uint64_t coded_index; /* Index of the entry since which it needs no whole copies; 0 if it needs them. */
};
void ref_value_encode(const struct ref_value *ref, struct buf *out);
int ref_value_decode(struct slice value, struct ref_value *out);

/* Encodes [bucket, key, chunks]. `chunks` is the encoded list from the file's row. */
void outbox_value_encode(const struct name *name, struct slice chunks, struct buf *out);
/* The first reads from a cursor, and its outputs are valid only if the cursor has no error. The second decodes a whole
 * value. */
void outbox_value_read(struct cbor_reader *reader, struct chunk_ref *space, struct name *ret_name, uint32_t *ret_count);
int outbox_value_decode(struct slice value, struct chunk_ref *space, struct name *ret_name, uint32_t *ret_count);

void stamp_value_encode(uint64_t stamp_ms, struct buf *out);
int stamp_value_decode(struct slice value, uint64_t *ret_stamp_ms);

/* ABORTED: a version that is not stored under its name. */
struct version_value {
    bool kept;         /* It is still being written. Otherwise it is aborted, and can never be stored. */
    uint64_t stamp_ms; /* If kept, the writer's deadline; otherwise the time of the abort. */
};
void version_value_encode(const struct version_value *value, struct buf *out);
int version_value_decode(struct slice value, struct version_value *out);

/* The index entry of a retained version: the tail of its key in PAST. */
struct retained_value {
    uint64_t ended;
    struct version version;
};
extern const struct schema retained_value_schema;

struct bucket_value {
    unsigned partition;
    struct bucket_settings settings;
    struct bucket_count count;
    struct bucket_record record;
    struct storage_policy storage;
    struct bucket_kind kind; /* The layout is stored as a marker row, which a decoder does not read. */
};
void bucket_value_encode(const struct bucket_value *bucket, struct buf *out);
void bucket_value_read(struct cbor_reader *reader, struct bucket_value *out);
int bucket_value_decode(struct slice value, struct bucket_value *out);

struct client_value {
    uint64_t ack_below, stamp_ms;
};
void client_value_encode(const struct client_value *client, struct buf *out);
int client_value_decode(struct slice value, struct client_value *out);

struct root_value {
    struct swarm_settings settings;
    uint64_t epoch;
    uint32_t next_node;
};
void root_value_encode(const struct root_value *root, struct buf *out);
int root_value_decode(struct slice value, struct root_value *out);

void ticket_value_encode(const struct ticket_value *ticket, struct buf *out);
void ticket_value_read(struct cbor_reader *reader, struct ticket_value *out);
int ticket_value_decode(struct slice value, struct ticket_value *out);

/* These read a row and decode it. They return ERR_CORRUPT if it is malformed. */
int name_head_get(struct txn *txn, enum txn_table table, struct slice key, struct slice *ret_value,
                  struct name_head *ret_head);
int bucket_value_get(struct txn *txn, struct slice key, struct bucket_value *out);

/* Checks that the state machine of this arc could have written the row. Returns 0 or ERR_PROTOCOL. `space` holds
 * COMMAND_CHUNKS_MAX entries. */
int machine_row_check(const struct machine_arc *arc, enum txn_table table, struct slice key, struct slice value,
                      struct chunk_ref *space);
/* The tables of an arc (or of the root) in the order of snapshots and digests. */
const enum txn_table *machine_tables(const struct machine_arc *arc, size_t *ret_count);
/* First and last key prefix of the arc's rows in each of its tables. */
void machine_range(const struct machine_arc *arc, struct row_key *ret_first, struct row_key *ret_last);

#endif

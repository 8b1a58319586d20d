/* The S3 data of an object, and its conversion to and from the system part of a file (node/base/s3_record.h). Pure.
 *
 * Files that the commands have stored have no system part, and decode as private objects of the bucket's owner. */
#ifndef SHOAL_S3_OBJECT_RECORD_H
#define SHOAL_S3_OBJECT_RECORD_H

#include "cli/lib/shoal.h"
#include "cli/gateways/s3/body/hash.h"
#include "cli/gateways/http/encoding.h"
#include "node/base/s3_parts.h"

#define S3_ETAG_SIZE 48
#define S3_VERSION_ID_SIZE 33

/* The half that listings carry. */
struct s3_summary {
    uint64_t size;            /* as the client sees it; the file of an encrypted object is larger */
    uint8_t md5[S3_MD5_SIZE]; /* the digits of the ETag */
    uint32_t part_count;      /* its suffix, or 0 for none */
    struct s3_checksum checksum;
    bool composite; /* the checksum covers the checksums of the parts, and not the content */
    bool encrypted;
    char owner[SHOAL_OWNER_MAX + 1]; /* empty: the owner of the bucket */
    uint64_t copy_mark;              /* see s3_copy_mark; 0 unless CopyObject has stored the object */
    bool copies_content;             /* that copy did not only change the attributes of an object */
};

struct s3_object {
    struct s3_summary summary;
    /* Content-Type and the like, and the user metadata that does not fit into `attributes`. */
    const struct http_pair *headers;
    size_t header_count;
    const struct http_pair *tags;
    size_t tag_count;
    const char *acl; /* acl.h; NULL or empty: private */
    struct s3_encryption encryption;
    struct shoal_version upload; /* that has produced the object */
    const uint8_t *part_table;   /* part_table.h */
    size_t part_table_size;

    /* The file holds these outside its system part. */
    struct shoal_attributes attributes; /* with the user metadata */
    struct shoal_object_lock lock;
    struct shoal_version version;
    uint64_t modified_ms;
    uint32_t revision;
    bool is_versioned;
};

static inline struct s3_layout s3_layout_of(const struct s3_object *o) {
    return (struct s3_layout){o->summary.size, o->summary.part_count, o->part_table, o->part_table_size};
}

static inline bool s3_has_master_key(const struct s3_object *o) {
    return o->encryption.master[0] != '\0';
}

static inline bool s3_needs_customer_key(const struct s3_object *o) {
    return o->summary.encrypted && !s3_has_master_key(o);
}

/* Both return 0, SHOAL_ERR_VERSION for the format of a later release, or SHOAL_ERR_CORRUPT. A summary can also be read
 * from the entry of a listing. An object has copies of everything in the arena. */
int s3_summary_decode(const struct shoal_file *file, struct s3_summary *out);
int s3_object_decode(struct http_arena *arena, const struct shoal_file *file, struct s3_object *out);
/* Returns false if the object exceeds the limits of a system part. */
bool s3_object_encode(struct http_arena *arena, const struct s3_object *o, struct shoal_system *out);

/* CopyObject stores this hash of "BUCKET/KEY", which is never 0, so that its event differs from that of a put. A flag
 * would not do, because commands carry a record to other names. */
uint64_t s3_copy_mark(const char *name);

/* With quotes. */
void s3_etag_text(const struct s3_summary *summary, char out[S3_ETAG_SIZE]);
/* "null", or 32 hexadecimal digits. */
void s3_version_id_text(const struct shoal_version *version, bool is_versioned, char out[S3_VERSION_ID_SIZE]);
/* "null" gives SHOAL_VERSION_NULL. Returns false if the text is no version id. */
bool s3_version_id_parse(const char *text, struct shoal_version *out);
/* The base64 of the checksum, with "-N" if it is composite. Returns NULL if there is none. */
const char *s3_checksum_text(struct http_arena *arena, const struct s3_summary *summary);
/* "COMPOSITE" or "FULL_OBJECT". */
const char *s3_checksum_type(const struct s3_summary *summary);

#endif

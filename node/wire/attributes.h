/* The attributes of a file version: POSIX metadata, user metadata, and the system part that S3 objects use. */
#ifndef SHOAL_ATTRIBUTES_H
#define SHOAL_ATTRIBUTES_H

#include "node/base/schema.h"

#define ATTRIBUTES_USER_MAX 2048
#define SYSTEM_SUMMARY_MAX 512
#define SYSTEM_DETAILS_MAX (16 * 1024 - SYSTEM_SUMMARY_MAX)

enum retention { RETENTION_NONE, RETENTION_GOVERNANCE, RETENTION_COMPLIANCE };

/* Protects one version from removal. */
struct object_lock {
    uint8_t retention; /* enum retention */
    uint64_t until_ms; /* since 1970; 0 exactly without a retention */
    bool legal_hold;
};
bool object_lock_is_set(const struct object_lock *lock);
/* `bypass` overrides a governance retention, and nothing else. */
bool object_lock_protects(const struct object_lock *lock, uint64_t now_ms, bool bypass);
/* Whether the retention of `next` may replace that of `lock`. */
bool object_lock_allows(const struct object_lock *lock, const struct object_lock *next, uint64_t now_ms, bool bypass);

#define SYSTEM_VERSIONED 1u /* written while versioning was enabled; otherwise it is S3's `null` version */
#define SYSTEM_MARKER 2u    /* a delete marker */
#define SYSTEM_FLAGS (SYSTEM_VERSIONED | SYSTEM_MARKER)

/* Encodings omit it while it is blank. */
struct system_part {
    const uint8_t *summary; /* opaque; listings return it */
    size_t summary_size;
    const uint8_t *details; /* opaque; listings omit it */
    size_t details_size;
    struct object_lock lock;
    /* The state machine sets these two. */
    uint8_t flags;
    uint32_t revision; /* counts the changes in place; see also SYSTEM_RETURN_STEP */
};
/* A version that becomes current again gets the next multiple of this as its revision. */
#define SYSTEM_RETURN_STEP 65536u
extern const struct schema system_schema;
bool system_is_blank(const struct system_part *s);

/* All zeros means that no attributes were recorded. */
struct attributes {
    uint32_t mode;       /* type and permissions, inode(7) */
    uint64_t changed_ns; /* modification time since the Unix epoch, modulo 2^64 */
    const uint8_t *user; /* user metadata: a CBOR array of texts, alternating keys and values */
    size_t user_size;
    struct system_part system; /* attributes_schema and attributes_are_known leave it out */
};
extern const struct schema attributes_schema;
bool attributes_are_known(const struct attributes *a);

/* A change of one version in place. */
#define UPDATE_ATTRIBUTES 1u /* mode, changed_ns and user */
#define UPDATE_SYSTEM 2u     /* summary and details */
#define UPDATE_RETENTION 4u
#define UPDATE_LEGAL_HOLD 8u
#define UPDATE_ALL 15u
struct attributes_update {
    uint8_t parts; /* UPDATE_... */
    struct attributes to;
    bool if_revision; /* only if the version has to.system.revision */
    bool bypass_governance;
};
extern const struct schema attributes_update_schema;

#endif

/* A feed records the changes of one bucket's files until a consumer has handled them. Each partition of
 * the bucket has its own part of the feed. See node/machine/files/OBJECTS.md. */
#ifndef SHOAL_FEED_H
#define SHOAL_FEED_H

#include "node/wire/attributes.h"
#include "node/wire/name.h"
#include "node/wire/space.h"

#define FEED_CHANGES_MAX 65536 /* in one partition; at this limit its files cannot be changed */
#define FEED_PAGE_MAX 64
#define FEED_RULES_MAX 100
#define FEED_FILTER_MAX 16384 /* bytes */

enum feed_action {
    FEED_READ,  /* returns the changes after `sequence` */
    FEED_TRIM,  /* deletes the changes up to `sequence` */
    FEED_START, /* from a client, these two apply to all partitions */
    FEED_STOP   /* also deletes all changes */
};

struct feed_request {
    uint8_t action; /* enum feed_action */
    char bucket[NAME_BUCKET_MAX + 1];
    uint64_t created_ms; /* of the bucket's record, so a later bucket of the same name has another feed */
    uint64_t serial;     /* the version of the consumer's configuration; a lower one than before is refused */
    uint8_t partition;
    uint64_t sequence;
    /* Only for a start: an encoded list of struct feed_rule, or nothing for all changes. It is
     * a later field of the request and the command, and so not in the schema. */
    struct space_bytes filter;
};
extern const struct schema feed_request_schema;
bool feed_request_valid(const struct feed_request *q); /* the schema does not check this */
uint64_t feed_request_position(const struct feed_request *q);

/* The state of one partition's part. */
struct feed_state {
    uint64_t serial;
    bool started;
    bool ended; /* the bucket has been deleted */
    uint64_t count;
};
extern const struct schema feed_state_schema;

enum feed_kind {
    FEED_STORED,    /* a version has become current by a put or a restore */
    FEED_COMPLETED, /* the same by the completion of a multipart upload */
    FEED_REMOVED,
    FEED_MARKED /* a delete marker was added */
};

#define FEED_KIND_BIT(kind) (1u << (kind))
#define FEED_REMOVALS (FEED_KIND_BIT(FEED_REMOVED) | FEED_KIND_BIT(FEED_MARKED))
#define FEED_ALL_KINDS (FEED_KIND_BIT(FEED_STORED) | FEED_KIND_BIT(FEED_COMPLETED) | FEED_REMOVALS)

/* A feed with a filter records only the changes that match one of its rules. */
struct feed_rule {
    uint8_t kinds; /* a set of FEED_KIND_BIT */
    struct space_bytes prefix, suffix;
};
extern const struct schema feed_rule_schema;
/* Finds the kinds of change that the filter selects for a key. Returns ERR_PROTOCOL if it is malformed. */
int feed_filter_kinds(struct space_bytes filter, struct space_text key, unsigned *ret_kinds);
bool feed_filter_valid(struct space_bytes filter);

/* A removal and a marker have only the key, the version and the flags of the system part. */
struct feed_change {
    uint64_t sequence; /* rises within a partition, like the revision of a space */
    uint64_t time_ms;  /* since 1970 */
    uint8_t kind;      /* enum feed_kind */
    struct space_text key;
    uint8_t version[16];
    uint64_t size;
    struct digest digest;
    struct attributes attributes;
};
extern const struct schema feed_change_schema;

#endif

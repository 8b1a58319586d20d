/* Reads keys or changes of the space into a task's memory, in the form that etcd's responses need. */
#ifndef SHOAL_ETCD_READ_H
#define SHOAL_ETCD_READ_H

#include "cli/gateways/etcd/etcd.pb-c.h"
#include "cli/gateways/etcd/task_internal.h"
#include "cli/gateways/etcd/value.h"

#define ETCD_ORIGIN 1 /* the revision of a space that does not exist; it precedes all others */

struct etcd_row {
    Pb__KeyValue kv;           /* its value has only a size until etcd_load has read the parts */
    const char *key;           /* the stored form */
    const char *parts;         /* the id of the parts that remain to be read, or NULL */
    uint64_t lease;            /* its number in the space */
    uint64_t revision;         /* at which the space held this row, and its parts */
    bool is_stale;             /* It is from the node's own replica. */
    struct etcd_row *previous; /* of a change; NULL if the key was absent, or the page has omitted it */
};

struct etcd_rows {
    struct etcd_row **at;
    size_t count, capacity;
};
void etcd_rows_add(struct etcd_task *task, struct etcd_rows *rows, struct etcd_row *row);

enum etcd_read_kind {
    ETCD_READ_VALUES,
    ETCD_READ_KEYS,   /* The values are not usable. */
    ETCD_READ_COUNT,  /* The result is `summary.count`. */
    ETCD_READ_CHANGES /* One page of the changes after `revision`. */
};

struct etcd_read {
    enum etcd_read_kind kind;
    struct etcd_span span; /* an empty one reads only the summary */
    uint64_t revision;     /* 0: the current one */
    uint64_t limit, wait_ms;
    bool previous, stale, local; /* as in struct shoal_read_options */
    /* Unless it is 0, the node's own replica serves the read if it has reached this revision. Only for one key. */
    uint64_t least_revision;
    bool is_requested; /* A client has named the revision, which must therefore be neither compacted nor future. */

    /* The results. Both revisions of the summary are at least ETCD_ORIGIN. */
    struct etcd_rows rows;
    struct shoal_kv_summary summary;
    bool is_compacted; /* Of changes: some are missing, so the rows are not usable. */

    struct etcd_task *task;
    etcd_step *next;
    void *ctx;
};

/* long_keys.c. A page of changes may also have keys that only share a head with a bound of the span. If the span is the
 * slot of a long key, this is etcd_read_slots. */
void etcd_read(struct etcd_task *task, struct etcd_read *read, etcd_step *next, void *ctx);
/* The same for a span of slots (key.h). The rows have slots as their keys, and the values of those slots. */
void etcd_read_slots(struct etcd_task *task, struct etcd_read *read, etcd_step *next, void *ctx);
/* long_keys.c. Gives such rows, from a read of this kind, their keys and values. A row keeps its slot if that no longer
 * exists, or was not written by a gateway. */
void etcd_resolve_slots(struct etcd_task *task, struct etcd_rows rows, enum etcd_read_kind kind, etcd_step *next,
                        void *ctx);
/* The row of a read of one key, or NULL. */
struct etcd_row *etcd_read_row(const struct etcd_read *read);
/* etcd's compaction revision: the first one that a client may read or watch. */
uint64_t etcd_first_revision(const struct shoal_kv_summary *summary);

#endif

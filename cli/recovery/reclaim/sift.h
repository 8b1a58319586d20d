/* Compares an old state with the swarm, and selects the items to add: versions, directories, buckets and keys. */
#ifndef SHOAL_RECLAIM_SIFT_H
#define SHOAL_RECLAIM_SIFT_H

#include "cli/backup/format/keys.h"
#include "cli/recovery/reclaim/holdings.h"
#include "cli/recovery/reclaim/old_state.h"
#include "cli/recovery/reclaim/swarm_past.h"

enum item_class {
    ITEM_SHARED,     /* the swarm has this very version, or an earlier state of this command had it */
    ITEM_COPIED,     /* the swarm has its content under its name */
    ITEM_REMOVED,    /* on purpose */
    ITEM_UNDECIDED,  /* lost or removed */
    ITEM_UNREADABLE, /* it would be selected, but some of its content is nowhere */
    ITEM_ASIDE,      /* it would be selected, but no merge can store it */
    ITEM_CHANGED,    /* in addition to ITEM_SHARED: the swarm may have lost a change of its metadata */
    ITEM_SELECTED,
    ITEM_CLASSES
};

struct sift {
    struct old_state *state;
    const struct swarm_past *past;
    struct holdings *holdings;
    struct digest_map *seen; /* item -> the number of the first state that had it */
    uint64_t number;         /* of this state, from 1 */
    enum fate least;         /* selects the items with at least this fate */
    bool selects_aside;

    /* The remaining members start as zeros. */
    struct fate_evidence evidence;
    struct saved_keys keys;
    struct catalog selected;
    uint64_t counts[ITEM_CLASSES];
    bool has_other_access;    /* the swarm may have lost S3 keys or rules of the state */
    bool ends_history;        /* no later state of the source shows what became of its permissions */
    bool has_compared_access; /* of its files */
    bool is_verifying;
    struct digest_map pending; /* the items that sift_select has selected */
    struct buf receipts;
    struct digest_map shared_times; /* by position: as in struct fate_item */
    json_t *last_inodes;            /* by bucket: the highest inode that both have */
};

/* Fills `selected` and `counts`, and prints the items that it leaves. sift_release must follow. */
int sift_select(struct sift *s);
/* After a merge: counts the selected items that the swarm still lacks, and adds the others to `receipts`. */
int sift_verify(struct sift *s);
void sift_release(struct sift *s);
/* After sift_select: the fate of a change at this position, whose time is unknown. */
enum fate sift_fate_at(const struct sift *s, uint64_t position);
/* Whether no loss can explain that the swarm lacks an S3 key with this creation time. */
bool sift_was_revoked(void *sift, uint64_t created_ms);

#endif

/* The planner's third input: the base, and the evidence that the source has lost data. All of this is pure, and
 * cli/sync/pair.h does its IO. ../README.md explains the rules. */
#ifndef SHOAL_TREE_PAST_H
#define SHOAL_TREE_PAST_H

#include "cli/tree/plan/accident.h"
#include "cli/tree/plan/base.h"
#include "cli/tree/plan/key_set.h"
#include "cli/tree/plan/plan.h"

struct loss_evidence {
    uint64_t swarm;     /* its key in the base */
    uint64_t stamp;     /* of the pending events, or 0; see losses_stamp */
    uint64_t time_ms;   /* of the last one; UINT64_MAX if it is unknown */
    bool is_unrecorded; /* the source is another swarm than before */
    bool is_unsure;     /* the record is unreadable, or may lack a rollback */
    bool is_new;        /* the listing may be from before the loss */
};

/* What a mirror knows of its recent passes. It outlasts no process. */
struct recent_passes {
    bool has_compared;      /* the whole trees */
    struct key_set arrived; /* the new paths, to which files may have moved */
    uint64_t first_arrival_ms, last_arrival_ms;
    struct loss_memory losses;
    uint64_t allowance; /* the missing files that partial passes may still find before a hold could be due */
};

struct tree_past {
    struct sync_base base;
    struct loss_evidence loss;
    struct recent_passes recent;
    bool is_mirror;
    bool holds;      /* deletions after the source has shrunk by half, or lost a disk */
    bool is_strict;  /* It also holds after new files have replaced most of the old ones. A mirror always does. */
    bool has_stamps; /* Two folders need none, unless a mirror or a mount is involved. */
    uint64_t now_ms; /* monotonic */
};

/* stamps.c. Before the plan, it marks the files whose size and time prove nothing. Afterwards, it records the others.
 */
void stamps_mark(const struct plan_input *in);
void stamps_record(const struct plan_input *in);
void stamps_note_dropped(struct sync_base *base);        /* Runs then compare each file without a stamp by content. */
bool stamps_show_rotation(const struct sync_base *base); /* A target with files has returned after that. */
/* Whether most files of a local source were recreated unchanged while its mirror was down, as a restore does. */
bool stamps_show_restore(const struct plan_input *in, const struct tree_plan *plan);
/* Whether this local file of the target is still as a run has fetched it, or has found it equal to its source. */
bool stamps_show_unedited(const struct tree_past *past, const struct tree_entry *copy);
/* Whether someone else has stored this file of the target since the last run. */
bool stamps_show_other_writer(const struct tree_past *past, const struct tree_entry *copy);

/* hold.c */
bool hold_is_active(const struct tree_past *past);
void hold_end(struct tree_past *past);
/* Prepares a hold without a listing, because the source's directory or its disk is gone. */
void hold_everything(struct tree_past *past);
/* Call it when no deletion is pending. */
void hold_expire_arrivals(struct tree_past *past, uint64_t now_ms);
/* Takes partial listings. `is_complete`: they include all paths that have failed earlier, and so all held ones. */
bool hold_needs_whole(const struct plan_input *in, bool is_complete);
void hold_mark_arrivals(const struct plan_input *in);
void hold_decide(const struct plan_input *in, struct tree_plan *plan);
void hold_record(const struct plan_input *in); /* after the actions */
/* For a whole plan: the mirrored files of the target without the held ones. */
uint64_t hold_count_files(const struct plan_input *in);
/* Whether the base has to be stored before the first action. */
bool hold_needs_memory(const struct tree_past *past);

/* pending_loss.c. Call the first after each reading of the evidence, and the last after the actions. */
void pending_loss_follow(struct tree_past *past, uint64_t stamp);
bool pending_loss_keeps_copy(const struct tree_past *past, const struct tree_entry *entry);
/* Whether the source lacks this entry of the target, and a known loss keeps it. */
bool pending_loss_explains(const struct tree_past *past, const struct tree_entry *entry);
void pending_loss_decide(const struct plan_input *in, struct tree_plan *plan);
void pending_loss_record(const struct plan_input *in);

/* plan.c, for the two functions that decide: keeps an entry of the destination, and all that needs its deletion. */
typedef bool hold_test(const struct tree_past *past, const struct tree_entry *entry);
void plan_hold(const struct plan_input *in, struct tree_plan *plan, hold_test *is_held);

#endif

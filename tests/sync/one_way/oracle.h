/* The promises of a one-way sync, checked from the two models alone. It shares no code with the planner. */
#ifndef SHOAL_TESTS_SYNC_ORACLE_H
#define SHOAL_TESTS_SYNC_ORACLE_H

#include "tests/sync/model.h"

#define ORACLE_NO_LIMIT UINT64_MAX
#define RULES_PATH ".shoalignore"

struct sync_setup {
    const struct model_side *source, *target;
    struct disk_shape disk;
    bool is_mirror, deletes, updates, excludes, allows_empty;
    bool holds, holds_by_default;   /* the strict rule; that of a single run without an option */
    const struct model_side *rules; /* Its RULES_PATH excludes those files in place of an option; or NULL. */
    bool lists_rules;               /* That file does not ignore itself, but only the target has it. */
    uint64_t max_delete;
};

/* How often the seeds have reached each situation. */
struct oracle_counts {
    uint64_t runs, deletions, moves, holds, last_copies, hidden_edits, convergences;
    uint64_t default_holds, deployments, trashed, refusals;
};
extern struct oracle_counts oracle_counts;

void oracle_reset(const struct sync_setup *setup);
const struct model_file *listing_find(const struct model_listing *listing, const char *path);

/* A run, or a pass of a mirror. `is_whole`: it has ended by itself, and could write its base. */
void oracle_begin_run(void);
void oracle_planned(bool is_partial);
void oracle_plan_holds(uint64_t files); /* after the plan, apart from a pending loss */
bool oracle_has_acted(void);
void oracle_end_run(bool is_whole);
/* After a run without faults that has reported success. */
void oracle_check_converged(void);

/* The events. The first follows each change by a user, and the second precedes each save or change of a mode. */
void oracle_user_changed(const struct model_side *side, const char *path);
void oracle_user_grants(uint64_t content, uint32_t mode);
/* Returns false if the base need not know this file. Otherwise the edit, which keeps size and time, must be noticed. */
bool oracle_expect_hidden_edit(const struct model_side *side, const char *path);
/* A user has saved this content in the target. `is_hidden`: it has kept the size and the time of the file. */
void oracle_user_edits_target(uint64_t content, bool is_hidden);
void oracle_rules_spoiled(bool are_spoiled);
void oracle_call_failed(void);
void oracle_base_harmed(bool is_gone);
void oracle_base_thinned(void);            /* The source has got many newer ones. */
void oracle_disk_away(const char *prefix); /* "" for the whole source; NULL once it is back */
/* The folder has lost the saves after this content. */
void oracle_rolled_back(uint64_t last_content, bool is_recorded);
void oracle_loss_accepted(void);

#endif

/* The invariants of a two-way sync, checked from the models alone. Sides 0 to 2 are disks. */
#ifndef SHOAL_TESTS_SYNC_TWO_WAY_ORACLE_H
#define SHOAL_TESTS_SYNC_TWO_WAY_ORACLE_H

#include "tests/sync/model.h"

#define FOLDER MODEL_DISKS
#define NO_WRITER (FOLDER + 1)
#define ORACLE_CONTENTS_MAX 4096

/* A file of ignore rules has one line, which its size selects. The last two are mistakes, and so is "*" at the top. */
#define RULE_SIZE 8
enum model_rule { RULE_NONE, RULE_D, RULE_G, RULE_B, RULE_JUNK, RULE_ALL, RULE_FOREIGN, RULE_MIXED, RULES };

struct shared_setup {
    struct disk_shape disks[MODEL_DISKS];
    size_t sole_writer; /* the only side that users change, or NO_WRITER */
    bool is_private;    /* no user lets others read */
};

struct oracle_counts {
    uint64_t saves, writes, conflicts;
};
extern struct oracle_counts oracle_counts;

/* world.c. The listing includes the files that are on their way into or out of the tree. */
void world_list(size_t side, struct model_listing *out);
size_t world_machine(void);
bool world_is_running(size_t machine);
bool world_has_raced(void);  /* A user has changed this disk during the present run. */
bool world_was_killed(void); /* An earlier run of this machine was. */
bool world_lacks_disk(void); /* A sync then fills the bare mount point. */
bool world_has_rules(void);

bool is_of_user(const struct model_file *file);
void oracle_reset(const struct shared_setup *setup);
uint64_t oracle_new_content(void);
/* A user has changed this side, so the content that it lacks now need not survive. */
void oracle_user_changed(size_t side, const struct model_listing *before);
void oracle_need_not_survive(uint64_t content); /* It is clutter. */
void oracle_user_moved(uint64_t content);
/* A fault has hit this side. Only the content that has no other copy need not survive. */
void oracle_side_harmed(size_t side, const struct model_listing *before);
/* A run of this machine could not see this file. Until the file is visible again, its absence is no deletion. */
void oracle_file_unseen(size_t machine, const char *path);
void oracle_file_seen(size_t machine, const char *path);
/* Some path is hidden from this machine. It may fetch that again, so it no longer counts as a sole writer. */
void oracle_machine_blinded(size_t machine);
void oracle_check_nothing_lost(void);
void oracle_check_converged(void);

/* privacy.c */
void privacy_reset(void);
void privacy_run_begins(size_t machine);
void privacy_side_changed(size_t side, const struct model_listing *before); /* by a user or a fault */
void privacy_check_stored(const struct model_file *file);

#endif

/* State and functions shared by the files of simnet/absences. As in stage.h, a function that takes a run and returns
 * bool returns false if the run has failed. README.md explains the notation of layouts, histories and losses. */
#ifndef SHOAL_ABSENCES_INTERNAL_H
#define SHOAL_ABSENCES_INTERNAL_H

#include "simnet/absences/absences.h"
#include "simnet/runner/stage.h"

#define ABSENCE_DISKS_MAX 8
#define ABSENCES_MAX 2 /* in one history */
#define ABSENCE_ARC_BITS 3
#define ABSENCE_ARCS (1u << ABSENCE_ARC_BITS)
#define ABSENCE_FILES_MAX (2 * ABSENCE_ARCS * (1 + ABSENCES_MAX))

/* ---- layouts.c ---- */

/* A disk is one node, and one host of the simulated world. In a set of disks, bit n is disk n, from 1. */
struct absence_plan {
    unsigned replicas;
    uint32_t disk_count;
    struct planned_disk {
        enum member_role role;
        char host[2], zone[2]; /* a letter; the zone is "" in a layout without zones */
    } disks[ABSENCE_DISKS_MAX + 1];
    uint32_t absence_count;
    struct planned_absence {
        char host;
        bool returns_full;
    } absences[ABSENCES_MAX];
    bool is_coded;
};
void absence_plan_parse(const char *name, struct absence_plan *out); /* The name must be one of a listing. */

/* In a set of losses, bit n is the loss with the nth of these symbols. */
#define LOSS_SYMBOLS "012345678abcdefghABCDEFGH*"
#define LOSSES_OF_NOTHING 0x1u
#define LOSSES_OF_DISKS 0x1feu
#define LOSSES_OF_DOMAINS 0x1fffe00u /* hosts and zones */
#define LOSSES_OF_OTHERS 0x2000000u
#define LOSSES_ALL 0x3ffffffu
/* The disks that a loss takes. It is empty for '0', and for a symbol that the layout lacks. */
uint32_t absence_disks_of(const struct absence_plan *plan, char loss);
uint32_t absence_count_data_disks(const struct absence_plan *plan, uint32_t disks); /* Witnesses do not count. */

/* ---- the state of a run ---- */

/* The questions that a run answers, each with the set of losses that are fatal. They are the baseline's columns. */
enum absence_measure {
    AWAY_FILES,  /* at the end of the absence, without the absent host */
    AWAY_QUORUM, /* likewise */
    BACK_QUORUM, /* at the end of the absence, if the absent host returned after the loss */
    EVER_OLD,    /* at any moment after the return */
    END_OLD,     /* once the moves after the return have ended or paused */
    END_NEW,
    END_QUORUM,
    ABSENCE_MEASURES
};

struct absence_outcome {
    uint32_t fatal[ABSENCE_MEASURES];
};

struct absence_baseline {
    uint32_t out_count;               /* disks that go out, in the absence with the fewest */
    struct absence_outcome release;   /* of 0.9.0 */
    struct absence_outcome never_out; /* of 0.9.0 with --out-after 0 */
};

enum absence_rule { RULE_RELEASE, RULE_OLD_FILES, RULE_RECOVERY, RULE_VOTE, RULE_VERDICT, ABSENCE_RULES };

struct absence_file {
    char name[USER_NAME_SIZE];
    uint32_t group; /* of its name, and of its chunk */
    bool is_new;    /* It is not from before the first absence. */
    bool is_inline;
    struct digest chunk;
};

struct disk_contents {
    uint64_t used_bytes[DISK_ENVS]; /* at the last reading */
    struct held_file {
        bool has_name, has_copy;
        uint8_t k, index; /* of a shard; k is 0 without one */
    } files[ABSENCE_FILES_MAX];
};

struct absence_run {
    const struct run_options *options;
    struct absence_plan plan;
    const struct absence_baseline *baseline; /* NULL while it is recorded. */
    struct stage stage;
    struct user_result response;
    struct absence_file files[ABSENCE_FILES_MAX]; /* the acknowledged ones */
    uint32_t file_count;
    bool lacks_new_files; /* The swarm could not store all of them. */
    struct disk_contents contents[ABSENCE_DISKS_MAX + 1];
    uint32_t absent_disks;                    /* the set that is switched off now */
    uint32_t former_voters[1 + ABSENCE_ARCS]; /* by group: the set of disks that voted before this absence */
    uint32_t former_stops;                    /* the losses that cost a quorum then */
    uint32_t out_count;
    struct absence_outcome outcome;
    struct event watch;                              /* for EVER_OLD */
    uint64_t weak_since_us;                          /* 0 unless the verdict must not be ok */
    char violations[ABSENCE_RULES][RUN_REASON_SIZE]; /* the first of each rule, or "" */
};

/* ---- history.c ---- */

/* Forms the swarm, plays the absences and fills run->outcome. */
bool absence_play_history(struct absence_run *run);
void absence_log(struct absence_run *run, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---- files.c ---- */

bool absence_code_bucket(struct absence_run *run);
/* Stores an inline file and a file of one chunk in each arc. A refused one sets run->lacks_new_files. */
bool absence_store_files(struct absence_run *run, uint32_t disk, uint32_t batch, uint64_t size_bytes);

/* ---- survival.c: reads the disks, and trusts no node's opinion of them ---- */

void survival_read_disks(struct absence_run *run);
bool survival_disks_changed(struct absence_run *run); /* since the last reading, by their sizes */
/* The fatal losses, by the last reading. The absent disks count as lost too, except for BACK_QUORUM. */
uint32_t survival_fatal_losses(struct absence_run *run, enum absence_measure measure);
uint32_t survival_voters(const struct absence_run *run, uint32_t group); /* a set of disks */
/* Names a file or group that this fatal loss costs, and the disks that have it. */
void survival_explain(struct absence_run *run, enum absence_measure measure, char loss, char out[PHRASE_SIZE]);

/* ---- rules.c: they record violations, and let the run continue ---- */

void rules_check_away(struct absence_run *run);
void rules_check_moment(struct absence_run *run); /* after the return */
void rules_check_end(struct absence_run *run);
bool rules_check_verdict(struct absence_run *run);
bool rules_conclude(struct absence_run *run); /* Fails the run if it has violated a rule. */

/* ---- baseline.c ---- */

void baseline_find(const char *name, struct absence_baseline *out); /* The row must exist. */
void baseline_print(const char *name, const struct absence_baseline *baseline);

#endif

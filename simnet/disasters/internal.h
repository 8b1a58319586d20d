/* State and functions shared by the files of simnet/disasters. As in stage.h, a function that returns bool returns
 * false if the run has failed. */
#ifndef SHOAL_DISASTERS_INTERNAL_H
#define SHOAL_DISASTERS_INTERNAL_H

#include "node/verdict/verdict.h"
#include "crypto/minmax.h"
#include "simnet/runner/stage.h"

#define INVENTORY_MAX 160
#define OLD_DISKS_MAX 48
#define SNAPSHOTS_MAX 64
#define LOSS_EVENTS_MAX 160
#define INVENTORY_PLAIN "plain" /* The two buckets. */
#define INVENTORY_CODED "coded"

struct inventory_file {
    char name[USER_NAME_SIZE];
    uint64_t content, size;
    bool has_name, has_content; /* On the disks that the disaster has left. */
    bool is_reported;           /* The operator was shown its name as a loss. */
    bool is_removed;            /* By the operator, as advised. */
    bool is_unacknowledged;     /* Its put is running, or has failed. */
    bool is_unwanted;           /* A client has tried to remove it. */
    bool is_copy;               /* It shares its chunks with an original. */
    bool spans_loss;            /* A disk has died since its put began. */
    bool is_on_old_disks;       /* Only they have its name, and all disks together had its content. */
};

static inline bool inventory_is_wanted(const struct inventory_file *file) {
    return !file->is_removed && !file->is_unwanted;
}

struct old_disks {
    uint32_t count, returned;
    struct old_disk {
        struct sim_copy *copy;
        uint64_t stored_ms[INVENTORY_MAX]; /* 0: it lacks the name. */
    } disks[OLD_DISKS_MAX];
};

/* A stamp identifies the losses that were pending before a listing. */
struct copiers {
    struct bookmark mirror_bookmarks[2], backup_bookmark;
    struct tree_past *mirrors[2];
    bool is_mirrored[INVENTORY_MAX];
    uint32_t snapshot_count;
    struct copier_snapshot {
        uint64_t stamp;
        bool has[INVENTORY_MAX];
    } snapshots[SNAPSHOTS_MAX];
};

struct disaster {
    const struct run_options *options;
    struct stage stage;
    struct prng prng;
    struct prng bystanders; /* for writers, copiers and old disks, so that they do not change the disaster of a seed */
    struct plan plan;       /* Only household.c has one. */
    struct user_result response;
    struct inventory_file files[INVENTORY_MAX];
    uint32_t file_count;
    uint64_t file_bytes_max;                    /* 0: none */
    struct lost_cursor lost[2 * INVENTORY_MAX]; /* The chunks in the last listing. */
    uint32_t lost_count;
    uint64_t delivery_us; /* The operator has no new machines or disks before this time. */
    bool has_spares_at_hand;
    bool has_ended_side;      /* The operator has stopped the nodes of another history, and has their directories. */
    bool has_forked;          /* The disks hold two histories, of which a rescue keeps one. */
    bool has_lost_refs;       /* For good, and only the names on all disks together can restore them. */
    bool has_consented;       /* The operator has confirmed a rescue, which warns of losses that it cannot name. */
    bool has_writers;         /* Clients put files while the operator works. */
    bool rescues_offline;     /* The operator combines the directories, although the swarm could keep running. */
    bool removes_amid_rescue; /* Clients remove the unwanted files once a rescue in place has begun. */
    bool has_accepted;
    struct old_disks old;
    struct copiers copiers;
    uint32_t rescues;  /* in place */
    struct {           /* A dead disk that will work again. */
        uint32_t host; /* 0: none */
        struct sim_copy *disk;
        struct identity identity;
    } revival;
};

/* kinds.c */
struct disaster_kind {
    const char *name;
    /* Chooses the number of nodes, and may change other options. */
    void (*shape)(struct prng *prng, struct swarm_options *out);
    bool (*strike)(struct disaster *d);
    bool is_drawn;                    /* Ordinary seeds draw it. Otherwise it runs only by its name. */
    bool loses_quorums;               /* Some runs use the offline rescue. */
    bool (*play)(struct disaster *d); /* Replaces all phases, for a kind without `strike`. */
};
const struct disaster_kind *disaster_kind_at(size_t index); /* NULL after the last one. */
/* Crashes nodes, or destroys another disk, while a rescue in place runs. */
bool disaster_disturb_rescue(struct disaster *d);

/* household.c */
void household_shape(struct prng *prng, struct swarm_options *out);
bool household_play(struct disaster *d);

/* household_check.c */
struct redundancy { /* of the weakest group; a full disk does not count */
    int spare;      /* voters that may fail */
    bool has_second_copy;
    bool survives_machine, survives_zone;
    bool has_second_zone;
    unsigned voters; /* including the full ones */
};
/* Before a join, a disk counts as full if the entries of the join may fill it. */
struct redundancy household_redundancy(struct disaster *d, bool is_before_join);
struct redundancy household_possible(struct disaster *d); /* The steady machines easily have the space for this. */
bool household_await(struct disaster *d, struct redundancy wanted);
bool household_has_other_steady(struct disaster *d, uint32_t host);
/* These two check that a lack of space explains d->response. */
bool household_check_refusal(struct disaster *d, uint32_t newcomer /* the host that has just joined, or 0 */);
bool household_check_failed_drain(struct disaster *d, uint32_t host);
bool household_follow_advice(struct disaster *d); /* as an operator who has no further machines */

/* revival.c */
void revival_keep_disk(struct disaster *d, uint32_t host); /* Call it before the host is wiped. */
/* Starts the node of the kept disk, and then reclaims its chunks. */
bool revival_play(struct disaster *d);
void revival_release(struct disaster *d);

/* disaster.c: sets up the hosts of a run, with some spare ones, and ends it. */
struct disaster *disaster_new(const struct run_options *options, struct run_result *result);
void disaster_create_hosts(struct disaster *d, struct swarm_options options);
void disaster_finish(struct disaster *d, bool passed);
/* Runs the sweep, the copies and the return of all old disks, and then accepts the loss. */
bool disaster_conclude(struct disaster *d);

/* old_disks.c */
void old_disks_add(struct disaster *d, uint32_t host);              /* Call it before the host is wiped. */
void old_disks_add_with_journal(struct disaster *d, uint32_t host); /* The same, with the names that are only there. */
void old_disks_read_all_names(const struct disaster *d, struct sim_copy *copy, uint64_t stored_ms[INVENTORY_MAX]);
void old_disks_assess(struct disaster *d);
/* So many more disks return, and the operator adds the missing files that those returned so far can complete. */
bool old_disks_hand_back(struct disaster *d, uint32_t count);
/* These two send the swarm what the stores, or all old disks, have of the chunks in the last listing. */
bool old_disks_return_chunks(struct disaster *d, struct store *const *stores, uint32_t count);
bool old_disks_repair(struct disaster *d);
void old_disks_release(struct disaster *d);

/* copiers.c */
bool copiers_run(struct disaster *d); /* It does nothing while the swarm is unavailable. */
bool copiers_check_progress(struct disaster *d);
void copiers_release(struct copiers *c);

/* given_up.c */
void given_up_shape(struct prng *prng, struct swarm_options *out);
bool given_up_play(struct disaster *d);

/* inventory.c: the files, and the checker of their fate */
bool inventory_store(struct disaster *d, uint32_t count);
bool inventory_try_store(struct disaster *d);  /* One file, which may be refused; see d->response. */
void inventory_begin_puts(struct disaster *d); /* They run in the background, and may fail. */
/* Removes each file that has whole chunks, and puts the same content again. */
bool inventory_rewrite_files(struct disaster *d);
/* Copies each file that has whole chunks. inventory_remove_originals then removes them in the background. */
bool inventory_copy_files(struct disaster *d);
void inventory_remove_originals(struct disaster *d);
bool inventory_remove_copies(struct disaster *d);
struct digest inventory_chunk(const struct inventory_file *file, uint64_t offset);
/* Of a file with chunks, from the swarm's disks and `count` further stores of chunks. */
bool inventory_can_rebuild(struct disaster *d, const struct inventory_file *file, struct store *const *others,
                           uint32_t count);
/* Sets the date of each file whose name is in this state. */
void inventory_read_names(const struct disaster *d, struct store *state, uint64_t stored_ms[INVENTORY_MAX]);
bool inventory_list(struct disaster *d, bool present[INVENTORY_MAX]); /* False also if the swarm cannot tell. */
bool inventory_put_again(struct disaster *d, struct inventory_file *file);
bool inventory_remove_last(struct disaster *d);
/* Works out from the disks which files can still be rebuilt. */
void inventory_assess(struct disaster *d);
/* Returns whether the disks justify a rescue, which stops the whole swarm. */
bool inventory_needs_rescue(struct disaster *d);
void inventory_report(struct disaster *d, const char *name);
/* Checks that each file that could be rebuilt is readable, and that every loss was reported. */
bool inventory_check(struct disaster *d);

/* console.c: the commands through which an operator sees the swarm */
void console_log(struct disaster *d, const char *format, ...) __attribute__((format(printf, 2, 3)));
uint32_t console_host(struct disaster *d); /* A random host whose node serves, or 0. */
bool console_wait(struct disaster *d, uint64_t seconds);
/* Sends the request to any node, and leaves the result in d->response. console_require also demands success. */
bool console_request(struct disaster *d, struct user_request request);
bool console_require(struct disaster *d, struct user_request request);
/* `shoal lost`. It marks the listed files as reported. */
bool console_list_lost(struct disaster *d);
/* Sends the request, and leaves its status in d->response. `body` may be NULL. If the response is a text,
 * its last line becomes the message there. */
bool console_call(struct disaster *d, uint32_t host, const struct client_message *request,
                  const struct space_bytes *body);
/* These two also return false if the swarm refuses. console_may_continue then tells whether the run has failed. */
struct loss_reading {
    uint32_t count;
    struct loss_row events[LOSS_EVENTS_MAX]; /* the pending ones */
};
bool console_read_losses(struct disaster *d, const char *bucket, struct loss_reading *out);
bool console_move_bookmark(struct disaster *d, const char *bucket, struct bookmark *bookmark);
bool console_may_continue(const struct disaster *d);
/* Recognizes the remedy at the end of an error message. */
enum remedy_kind console_remedy_in(const char *message);

/* obedient.c: follows the advice until the verdict is ok */
bool obedient_recover(struct disaster *d);
/* Runs `shoal vouch` if the status of a running node advises it in place of a start. */
bool obedient_vouch(struct disaster *d);

#endif

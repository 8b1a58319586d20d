/* Fixed histories for the situations that seeds draw too rarely. */
#ifndef SHOAL_TESTS_SYNC_TWO_WAY_STORIES_H
#define SHOAL_TESTS_SYNC_TWO_WAY_STORIES_H

#include "tests/sync/two_way/oracle.h"

#define MODEL_HOME MODEL_ROOT "/" TWO_WAY_HOME
#define PHOTO_SIZE 24000

/* What happens during one run, instead of random events. Either function may be NULL. */
struct run_plot {
    bool (*before_call)(void); /* Returns false to kill the process. */
    void (*before_steps)(void);
    bool excludes; /* the directory "d" */
    bool allows_empty;
    size_t machine;
};

/* world.c. A story has only machine 0, until it settles. */
void world_begin_story(uint64_t seed, size_t sole_writer, bool is_exfat);
void world_begin_episode(size_t sole_writer); /* It continues the seed. */
void world_select(size_t machine);
bool world_is_exfat(size_t machine);
uint64_t world_count_notices(void); /* of edits that a rename has missed */
int world_run_story(struct run_plot plot);
void world_interrupt_story(struct run_plot plot); /* with a run of another machine */
void world_cut_power(void);
void world_settle(void);

void stories_run(void);
void episodes_run_one(void);      /* episodes.c */
void downloads_run_stories(void); /* downloads.c */
/* Continues any settled history: the folder outgrows the disk of machine 0, after `limit_disk` has been called. */
void stories_overfill(void (*limit_disk)(void));

#endif

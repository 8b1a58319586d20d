/* Words that users know from coreutils, rsync, the AWS CLI, mc and rclone, or from an earlier release. Pure. */
#ifndef SHOAL_HABITS_H
#define SHOAL_HABITS_H

#include <stdbool.h>

/* These return Shoal's way to do the same, or NULL. `option` has its dashes, and may end with "=VALUE". */
const char *habit_of_verb(const char *verb);
const char *habit_of_option(const char *command, const char *option);
/* Whether this long option leaves the abbreviations that it shares to the command's older options. */
bool habit_yields_abbreviations(const char *command, const char *name);

#endif

/* Words that users know from coreutils, rsync, the AWS CLI, mc, rclone, systemctl, Docker, Garage and Consul. Pure. */
#ifndef SHOAL_HABITS_H
#define SHOAL_HABITS_H

#include <stdbool.h>

/* These return Shoal's way to do the same, or NULL. `option` has its dashes, and may end with "=VALUE". */
const char *habit_of_verb(const char *verb);
const char *habit_of_option(const char *command, const char *option);
const char *habit_of_operand(const char *command, const char *operand);
/* Whether this letter, which the command lacks, asks another tool for the command's usual behaviour. */
bool habit_is_default(const char *command, int letter);
/* Whether the command's operands may be another command, whose options must follow "--". */
bool habit_needs_dashes(const char *command);

#endif

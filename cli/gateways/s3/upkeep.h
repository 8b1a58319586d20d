/* A thread of each gateway and dashboard that converts an old configuration (auth/upgrade.h), and ends the access that
 * only a removed member has declared (auth/declarations.h). */
#ifndef SHOAL_S3_UPKEEP_H
#define SHOAL_S3_UPKEEP_H

#include "cli/lib/shoal.h"

struct s3_upkeep;
/* The thread opens its own handle like this one. Prints an error and returns NULL if it cannot start. */
struct s3_upkeep *s3_upkeep_start(struct shoal *model);
void s3_upkeep_stop(struct s3_upkeep *u); /* NULL is fine */

#endif

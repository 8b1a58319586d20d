/* Turns the name of a time zone into the rules that a periodic job carries. The submitter resolves the name, so all
 * agents compute the same ticks whatever version of tzdata they have. */
#ifndef SHOAL_CLI_JOBS_TIME_ZONE_H
#define SHOAL_CLI_JOBS_TIME_ZONE_H

#include <stdbool.h>
#include <stdint.h>

#define TIME_ZONE_RULES_MAX 2560

/* Writes the offsets of the zone, such as "Europe/Berlin", for the next 50 years in the form that node/wire/cron.h
 * describes. Returns false if this machine has no such zone. It changes $TZ meanwhile, so no other thread may run. */
bool time_zone_rules(const char *name, int64_t now_s, char out[TIME_ZONE_RULES_MAX]);

#endif

/* Turns the name of a time zone into its UTC offsets and their changes, so that agents need no zone database. */
#include "cli/jobs/submit/time_zone.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DAY_S INT64_C(86400)
#define YEAR_S (365 * DAY_S)
#define YEARS 50
#define CHANGES_MAX 128 /* of at most 19 bytes each */

/* The C library silently takes an unknown zone for UTC, so the file is checked first. */
static bool find_zone(const char *name, char out[PATH_MAX]) {
    const char *dir = getenv("TZDIR");
    char magic[4] = "";
    const int size = snprintf(out, PATH_MAX, ":%s/%s", dir && dir[0] != '\0' ? dir : "/usr/share/zoneinfo", name);
    if (size >= PATH_MAX || strstr(name, "..")) {
        return false;
    }
    FILE *file = fopen(out + 1, "rbe");
    if (!file) {
        return false;
    }

    const size_t count = fread(magic, sizeof(magic), 1, file);
    const bool found = count == 1 && memcmp(magic, "TZif", sizeof(magic)) == 0;
    (void)fclose(file);
    return found;
}

static long offset_at(int64_t at_s) {
    struct tm local;
    if (localtime_r(&(time_t){at_s}, &local)) {
        return local.tm_gmtoff;
    }
    return 0;
}

/* The first second of the day from `day_s` on that has another offset than its start. */
static int64_t change_within(int64_t day_s) {
    const long before = offset_at(day_s);
    int64_t low = day_s, high = day_s + DAY_S;
    while (high - low > 1) {
        const int64_t middle = low + (high - low) / 2;
        if (offset_at(middle) == before) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return high;
}

static void write_rules(int64_t from_s, char out[TIME_ZONE_RULES_MAX]) {
    long offset = offset_at(from_s);
    int size = snprintf(out, TIME_ZONE_RULES_MAX, "%ld", offset);
    int changes = 0;
    for (int64_t day_s = from_s; day_s < from_s + (YEARS + 2) * YEAR_S && changes < CHANGES_MAX; day_s += DAY_S) {
        const long next = offset_at(day_s + DAY_S);
        if (next != offset && size < TIME_ZONE_RULES_MAX) {
            size += snprintf(out + size, (size_t)(TIME_ZONE_RULES_MAX - size), " %" PRId64 ":%ld", change_within(day_s),
                             next);
            offset = next;
            changes++;
        }
    }
}

bool time_zone_rules(const char *name, int64_t now_s, char out[TIME_ZONE_RULES_MAX]) {
    char zone[PATH_MAX];
    const char *old = getenv("TZ");
    char *saved = NULL;

    if (old) {
        saved = strdup(old);
        if (!saved) {
            return false;
        }
    }

    bool found = find_zone(name, zone);
    if (found) {
        found = setenv("TZ", zone, 1) == 0;
    }
    if (found) {
        tzset();
        /* A round start keeps the rules, and so the job, the same when it is added again. */
        write_rules(now_s - now_s % YEAR_S - YEAR_S, out);
        if (saved) {
            (void)setenv("TZ", saved, 1);
        } else {
            (void)unsetenv("TZ");
        }
        tzset();
    }
    free(saved);
    return found;
}

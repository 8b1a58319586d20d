/* Cron schedules: parsing, and the times at which they fire. Pure: the rules of the time zone come in as text.
 *
 * A schedule is five fields as in crontab(5) (minute, hour, day of month, month, day of week), one of @hourly, @daily,
 * @midnight, @weekly, @monthly, @yearly and @annually, or "@every DURATION", such as "@every 90s". The last fires at
 * the multiples of the duration since 1970, in any zone.
 *
 * Daylight saving follows cron(8). A schedule whose minute or hour field starts with '*' follows the clock: it fires
 * in both passes of a repeated hour, and not in a skipped one. Any other fires once for each local time: in the first
 * pass of a repeated hour, and at the end of a skipped one.
 *
 * All times are milliseconds since 1970. */
#ifndef SHOAL_JOBS_CRON_H
#define SHOAL_JOBS_CRON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CRON_TEXT_MAX 256    /* bytes of a schedule */
#define CRON_CHANGES_MAX 128 /* changes of offset in the rules of a zone */
#define CRON_ERROR_MAX 160
#define CRON_NEVER UINT64_MAX

struct cron {
    uint64_t every_ms;                               /* 0 for five fields */
    uint64_t minutes, hours, days, months, weekdays; /* bit N is set if the value N matches; Sunday is 0 */
    bool either_day;                                 /* both day fields are restricted, so one match is enough */
    bool follows_clock;
    /* Period i of the zone begins at start_s and has the offset offset_s, east of UTC. The first begins at 0. */
    struct cron_period {
        int64_t start_s;
        int32_t offset_s;
    } periods[CRON_CHANGES_MAX + 1];
    size_t period_count;
};

/* `zone_rules` is NULL or empty for UTC. Otherwise it is the zone's offset in seconds, followed by " TIME:OFFSET" for
 * each later change, in seconds and in rising order: "3600 1774746000:7200 1792890000:3600". Returns false, with the
 * cause in `error`, for invalid text and for a schedule that never fires, such as February 30. */
bool cron_parse(const char *text, const char *zone_rules, struct cron *out, char error[CRON_ERROR_MAX]);

/* The first tick strictly after `after_ms`, or CRON_NEVER beyond the year 9999. */
uint64_t cron_next(const struct cron *c, uint64_t after_ms);

/* The latest tick after `last_ms` and not after `now_ms`, or 0 if there is none. So any number of missed ticks is made
 * up by one run. `last_ms` is the later of the last tick that fired and the time at which the schedule was set. */
uint64_t cron_due(const struct cron *c, uint64_t last_ms, uint64_t now_ms);

#endif

/* Adds the calendar functions of POSIX. The C runtime's own end with the year 3000. */
#ifndef SHOAL_WINDOWS_TIME_H
#define SHOAL_WINDOWS_TIME_H

#define _TM_DEFINED
struct tm {
    int tm_sec, tm_min, tm_hour, tm_mday, tm_mon, tm_year, tm_wday, tm_yday, tm_isdst;
    long tm_gmtoff; /* Only strptime sets it. */
};

#include_next <time.h>

#define gmtime_r replaced_gmtime_r /* mingw-w64 may define it inline */
struct tm *gmtime_r(const time_t *time, struct tm *out);
time_t timegm(struct tm *calendar);
/* It knows %Y, %y, %m, %b, %d, %a, %H, %M, %S and %z. */
char *strptime(const char *text, const char *format, struct tm *out);

#endif

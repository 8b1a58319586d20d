/* Converts and parses times. */
#include <ctype.h>
#include <string.h>

#include "node/system/windows/libc/files_internal.h"

#define TICKS_PER_SECOND 10000000
#define NS_PER_TICK 100
#define SECONDS_BEFORE_1970 11644473600 /* since 1601 */
#define SPACES " \t\n\v\f\r"
#define DAYS "Sunday Monday Tuesday Wednesday Thursday Friday Saturday "
#define MONTHS "January February March April May June July August September October November December "
#define ABBREVIATION_SIZE 3

struct timespec windows_timespec(FILETIME time) {
    const uint64_t ticks = (uint64_t)time.dwHighDateTime << 32 | time.dwLowDateTime;
    return (struct timespec){.tv_sec = (time_t)(ticks / TICKS_PER_SECOND) - SECONDS_BEFORE_1970,
                             .tv_nsec = (long)(ticks % TICKS_PER_SECOND * NS_PER_TICK)};
}

FILETIME windows_filetime(struct timespec time) {
    const uint64_t ticks =
        (uint64_t)(time.tv_sec + SECONDS_BEFORE_1970) * TICKS_PER_SECOND + (uint64_t)time.tv_nsec / NS_PER_TICK;
    return (FILETIME){.dwLowDateTime = (DWORD)ticks, .dwHighDateTime = (DWORD)(ticks >> 32)};
}

struct tm *gmtime_r(const time_t *time, struct tm *out) {
    const FILETIME ticks = windows_filetime((struct timespec){.tv_sec = *time});
    SYSTEMTIME parts;
    if (windows_timespec(ticks).tv_sec != *time || !FileTimeToSystemTime(&ticks, &parts)) {
        errno = EOVERFLOW;
        return NULL;
    }
    *out = (struct tm){.tm_year = parts.wYear - 1900,
                       .tm_mon = parts.wMonth - 1,
                       .tm_mday = parts.wDay,
                       .tm_wday = parts.wDayOfWeek,
                       .tm_hour = parts.wHour,
                       .tm_min = parts.wMinute,
                       .tm_sec = parts.wSecond};
    return out;
}

time_t timegm(struct tm *calendar) {
    const SYSTEMTIME month = {
        .wYear = (WORD)(calendar->tm_year + 1900), .wMonth = (WORD)(calendar->tm_mon + 1), .wDay = 1};
    FILETIME start;
    if (!SystemTimeToFileTime(&month, &start)) {
        return windows_refuse(EOVERFLOW);
    }
    const time_t hours = (time_t)(calendar->tm_mday - 1) * 24 + calendar->tm_hour;
    const time_t time = windows_timespec(start).tv_sec + (hours * 60 + calendar->tm_min) * 60 + calendar->tm_sec;
    (void)gmtime_r(&time, calendar);
    return time;
}

/* These return the rest of the text, or NULL. `base` is the number that is stored as 0. */
static const char *read_number(const char *text, int least, int most, int base, int *out) {
    int number = 0;
    text += strspn(text, SPACES);
    if (!isdigit((unsigned char)*text)) {
        return NULL;
    }
    for (int width = most; width > 0 && isdigit((unsigned char)*text); width /= 10) {
        number = number * 10 + *text++ - '0';
    }
    *out = number - base;
    return number >= least && number <= most ? text : NULL;
}

static const char *read_name(const char *text, const char *names, int *out) {
    for (*out = 0; *names != '\0'; ++*out) {
        const size_t size = strcspn(names, " ");
        if (strncasecmp(text, names, ABBREVIATION_SIZE) == 0) {
            return text + (strncasecmp(text, names, size) == 0 ? size : ABBREVIATION_SIZE);
        }
        names += size + 1;
    }
    return NULL;
}

static bool has_two_digits(const char *text) {
    return isdigit((unsigned char)text[0]) && isdigit((unsigned char)text[1]);
}

/* Z, +hh, +hhmm or +hh:mm */
static const char *read_zone(const char *text, long *ret_seconds) {
    int hours = 0, minutes = 0;
    text += strspn(text, SPACES);
    const char sign = *text++;
    *ret_seconds = 0;
    if (sign == 'Z') {
        return text;
    }
    if ((sign != '+' && sign != '-') || !has_two_digits(text)) {
        return NULL;
    }
    text = read_number(text, 0, 99, 0, &hours);
    const char *rest = text + (*text == ':');
    if (has_two_digits(rest)) {
        text = read_number(rest, 0, 59, 0, &minutes);
    }
    *ret_seconds = (hours * 60L + minutes) * (sign == '-' ? -60 : 60);
    return text;
}

static const char *read_field(const char *text, char field, struct tm *out) {
    switch (field) {
    case 'Y':
        return read_number(text, 0, 9999, 1900, &out->tm_year);
    case 'y':
        text = read_number(text, 0, 99, 0, &out->tm_year);
        out->tm_year += out->tm_year < 69 ? 100 : 0;
        return text;
    case 'm':
        return read_number(text, 1, 12, 1, &out->tm_mon);
    case 'b':
        return read_name(text, MONTHS, &out->tm_mon);
    case 'd':
        return read_number(text, 1, 31, 0, &out->tm_mday);
    case 'a':
        return read_name(text, DAYS, &out->tm_wday);
    case 'H':
        return read_number(text, 0, 23, 0, &out->tm_hour);
    case 'M':
        return read_number(text, 0, 59, 0, &out->tm_min);
    case 'S':
        return read_number(text, 0, 61, 0, &out->tm_sec);
    case 'z':
        return read_zone(text, &out->tm_gmtoff);
    default:
        return NULL;
    }
}

char *strptime(const char *text, const char *format, struct tm *out) {
    for (; text && *format != '\0'; format++) {
        if (*format == '%') {
            text = read_field(text, *++format, out);
        } else if (*format == ' ') {
            text += strspn(text, SPACES);
        } else {
            text = *text == *format ? text + 1 : NULL;
        }
    }
    return (char *)text;
}

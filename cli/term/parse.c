/* Parses sizes, rates, durations and counts as people type them. */
#include "cli/term/parse.h"

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "crypto/errors.h"

#define DIGITS "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define SPELLINGS_MAX 6
#define DAY_MS 86400000ull

struct unit {
    uint64_t factor;
    const char *spellings[SPELLINGS_MAX]; /* compared without regard to case */
};

/* Both tables end with a factor of 0. */
static const struct unit size_units[] = {
    {1, {"", "B", "byte", "bytes"}},
    {1000ull, {"kB", "kilobyte", "kilobytes"}},
    {1000000ull, {"MB", "megabyte", "megabytes"}},
    {1000000000ull, {"GB", "gigabyte", "gigabytes"}},
    {1000000000000ull, {"TB", "terabyte", "terabytes"}},
    {1000000000000000ull, {"PB", "petabyte", "petabytes"}},
    {1000000000000000000ull, {"EB", "exabyte", "exabytes"}},
    {1ull << 10, {"K", "Ki", "KiB", "kibibyte", "kibibytes"}},
    {1ull << 20, {"M", "Mi", "MiB", "mebibyte", "mebibytes"}},
    {1ull << 30, {"G", "Gi", "GiB", "gibibyte", "gibibytes"}},
    {1ull << 40, {"T", "Ti", "TiB", "tebibyte", "tebibytes"}},
    {1ull << 50, {"P", "Pi", "PiB", "pebibyte", "pebibytes"}},
    {1ull << 60, {"E", "Ei", "EiB", "exbibyte", "exbibytes"}},
    {0},
};

static const struct unit duration_units[] = {
    {1, {"ms", "msec", "msecs", "millisecond", "milliseconds"}},
    {1000, {"s", "sec", "secs", "second", "seconds"}},
    {60000, {"m", "min", "mins", "minute", "minutes"}},
    {3600000, {"h", "hr", "hrs", "hour", "hours"}},
    {DAY_MS, {"d", "day", "days"}},
    {7 * DAY_MS, {"w", "wk", "wks", "week", "weeks"}},
    {30 * DAY_MS, {"mo", "month", "months"}},
    {365 * DAY_MS, {"y", "yr", "yrs", "year", "years"}},
    {0},
};

/* A decimal number as it was typed. */
struct decimal {
    uint64_t whole;
    const char *fraction; /* the digits after the point, without trailing zeros */
    size_t fraction_size;
};

/* Each take_ function reads at *text and advances it. */

/* Skips ASCII white space, and the no-break and thin spaces that documents put between a number and its unit. */
static void take_blanks(const char **text) {
    static const char *const blanks[] = {" ", "\t", "\r", "\n", "\xc2\xa0", "\xe2\x80\x89", "\xe2\x80\xaf"};
    for (size_t i = 0; i < COUNT_OF(blanks);) {
        size_t size = strlen(blanks[i]);
        if (strncmp(*text, blanks[i], size) == 0) {
            *text += size;
            i = 0;
        } else {
            i++;
        }
    }
}

/* Fails if there is no digit, or if the number exceeds UINT64_MAX. */
static int take_number(const char **text, uint64_t *ret_number) {
    const size_t size = strspn(*text, DIGITS);
    errno = 0;
    const uint64_t number = strtoull(*text, NULL, 10);
    if (size == 0 || errno == ERANGE) {
        return ERR_INVALID;
    }
    *text += size;
    *ret_number = number;
    return 0;
}

/* "2", "2.5" or ".5". A comma is not accepted: 1,500 has two readings. */
static int take_decimal(const char **text, struct decimal *out) {
    struct decimal decimal = {0};
    if (**text != '.' && take_number(text, &decimal.whole) != 0) {
        return ERR_INVALID;
    }

    if (**text == '.') {
        decimal.fraction = *text + 1;
        decimal.fraction_size = strspn(decimal.fraction, DIGITS);
        if (decimal.fraction_size == 0) {
            return ERR_INVALID;
        }
        *text = decimal.fraction + decimal.fraction_size;
    }
    while (decimal.fraction_size > 0 && decimal.fraction[decimal.fraction_size - 1] == '0') {
        decimal.fraction_size--;
    }
    *out = decimal;
    return 0;
}

static int take_unit(const char **text, const struct unit *units, uint64_t *ret_factor) {
    size_t size = strspn(*text, LETTERS);
    if (units == duration_units && size == 1 && **text == 'M') {
        return ERR_INVALID; /* months to systemd and rclone, minutes to others */
    }
    for (const struct unit *unit = units; unit->factor != 0; unit++) {
        for (size_t i = 0; i < SPELLINGS_MAX && unit->spellings[i]; i++) {
            if (strlen(unit->spellings[i]) == size && strncasecmp(*text, unit->spellings[i], size) == 0) {
                *text += size;
                *ret_factor = unit->factor;
                return 0;
            }
        }
    }
    return ERR_INVALID;
}

/* Multiplies and rounds down. A fraction of the smallest unit is an error, and so is a positive number that would
 * become 0, because 0 often means "no limit". */
static int decimal_scale(const struct decimal *decimal, uint64_t factor, uint64_t *ret_value) {
    CHECK(factor > 0 && factor <= UINT64_MAX / 10);
    uint64_t part = 0, value;
    for (size_t i = decimal->fraction_size; i > 0; i--) {
        part = (part + (uint64_t)(decimal->fraction[i - 1] - '0') * factor) / 10;
    }

    if (__builtin_mul_overflow(decimal->whole, factor, &value)) {
        return ERR_INVALID;
    }
    if (__builtin_add_overflow(value, part, &value)) {
        return ERR_INVALID;
    }
    if (decimal->fraction_size > 0 && (factor == 1 || value == 0)) {
        return ERR_INVALID;
    }
    *ret_value = value;
    return 0;
}

/* A number and its unit, with any blanks around them. */
static int take_quantity(const char **text, const struct unit *units, uint64_t *ret_value) {
    struct decimal number;
    uint64_t factor;
    take_blanks(text);
    if (take_decimal(text, &number) != 0) {
        return ERR_INVALID;
    }
    take_blanks(text);
    if (take_unit(text, units, &factor) != 0) {
        return ERR_INVALID;
    }
    take_blanks(text);
    return decimal_scale(&number, factor, ret_value);
}

static int parse_bytes(const char *text, const char *optional_suffix, uint64_t *ret_bytes) {
    CHECK(text && ret_bytes);
    uint64_t bytes;
    if (take_quantity(&text, size_units, &bytes) != 0) {
        return ERR_INVALID;
    }
    if (*text != '\0' && strcmp(text, optional_suffix) != 0) {
        return ERR_INVALID;
    }
    *ret_bytes = bytes;
    return 0;
}

int parse_size(const char *text, uint64_t *ret_bytes) {
    return parse_bytes(text, "", ret_bytes);
}

int parse_rate(const char *text, uint64_t *ret_bytes_per_second) {
    /* Unlike "500mb" for a size, "100Mb/s" commonly means bits. */
    if (strstr(text, "b/s")) {
        return ERR_INVALID;
    }
    return parse_bytes(text, "/s", ret_bytes_per_second);
}

int parse_duration(const char *text, uint64_t *ret_ms) {
    CHECK(text && ret_ms);
    uint64_t total = 0;
    do {
        uint64_t ms;
        if (take_quantity(&text, duration_units, &ms) != 0) {
            return ERR_INVALID;
        }
        if (__builtin_add_overflow(total, ms, &total)) {
            return ERR_INVALID;
        }
    } while (*text != '\0');
    *ret_ms = total;
    return 0;
}

int parse_count(const char *text, uint64_t least, uint64_t most, uint64_t *ret_count) {
    CHECK(least <= most);
    uint64_t number;
    if (take_number(&text, &number) != 0) {
        return ERR_INVALID;
    }
    if (*text != '\0' || number < least || number > most) {
        return ERR_INVALID;
    }
    *ret_count = number;
    return 0;
}

int parse_switch(const char *text, bool *ret_is_on) {
    static const char *const words[] = {"no", "yes", "n", "y", "off", "on", "false", "true", "0", "1"};
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (strcasecmp(text, words[i]) == 0) {
            *ret_is_on = i % 2 == 1;
            return 0;
        }
    }
    return ERR_INVALID;
}

int parse_version(const char *text, uint8_t ret_version[VERSION_SIZE]) {
    CHECK(text);
    if (strlen(text) != HEX_SIZE(VERSION_SIZE) - 1) {
        return ERR_INVALID;
    }
    return hex_decode(text, VERSION_SIZE, ret_version);
}

int parse_base_name(const char *path, const char **ret_base) {
    CHECK(path);
    const char *slash = strrchr(path, '/');
    const char *base = slash ? slash + 1 : path;
    if (base[0] == '\0' || strcmp(base, ".") == 0 || strcmp(base, "..") == 0) {
        return ERR_INVALID;
    }
    *ret_base = base;
    return 0;
}

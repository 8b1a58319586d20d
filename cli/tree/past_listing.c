#include "cli/tree/past_listing.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/buckets.h"
#include "cli/term/format.h"
#include "cli/term/parse.h"
#include "cli/versions.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/wire/name.h"

#define TIME_TEXT_MAX 64

static uint64_t wall_ms(void) {
    struct timespec now;
    CHECK(clock_gettime(CLOCK_REALTIME, &now) == 0);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* ---- reading a time ---------------------------------------------------------------------------------------------- */

static const char *read_fraction(const char *text, uint64_t *ret_ms) {
    if (*text != '.' && *text != ',') {
        return text;
    }
    *ret_ms = 0;
    text++;
    for (uint64_t unit = 100; isdigit((unsigned char)*text); text++, unit /= 10) {
        *ret_ms += (uint64_t)(*text - '0') * unit;
    }
    return text;
}

/* "2026-01-31", then optionally "T14:00" or " 14:00", seconds, a fraction, and "Z", "UTC" or an offset. */
static bool read_date(const char *text, uint64_t *ret_ms) {
    struct tm tm = {.tm_isdst = -1}, zone = {0};
    uint64_t fraction_ms = 999;
    const char *at = strptime(text, "%Y-%m-%d", &tm);
    if (at && (*at == 'T' || *at == ' ') && isdigit((unsigned char)at[1])) {
        at = strptime(at + 1, "%H:%M", &tm);
        at = at && *at == ':' ? strptime(at + 1, "%S", &tm) : at;
        at = at ? read_fraction(at, &fraction_ms) : NULL;
    }
    if (!at) {
        return false;
    }
    at += *at == ' ';
    bool is_local = *at == '\0';
    at = is_local ? at : strcmp(at, "UTC") == 0 ? "" : strptime(at, "%z", &zone);
    int day = tm.tm_mday;
    time_t seconds = is_local ? mktime(&tm) : timegm(&tm) - zone.tm_gmtoff;
    *ret_ms = (uint64_t)seconds * 1000 + fraction_ms;
    return at && *at == '\0' && seconds >= 0 && tm.tm_mday == day; /* mktime turns February 30 into March */
}

static bool read_epoch(const char *text, uint64_t *ret_ms) {
    char digits[TIME_TEXT_MAX];
    uint64_t seconds = 0, fraction_ms = 999;
    size_t size = strspn(text, "0123456789");
    (void)snprintf(digits, sizeof(digits), "%.*s", (int)size, text);
    bool is_valid =
        parse_count(digits, 0, UINT32_MAX, &seconds) == 0 && *read_fraction(text + size, &fraction_ms) == '\0';
    *ret_ms = seconds * 1000 + fraction_ms;
    return is_valid;
}

static bool read_age(const char *text, uint64_t *ret_ms) {
    static const char suffix[] = " ago";
    char duration[TIME_TEXT_MAX];
    uint64_t age_ms = 0, now_ms = wall_ms();
    size_t size = strlen(text), tail = sizeof(suffix) - 1;
    size -= size > tail && strcmp(text + size - tail, suffix) == 0 ? tail : 0;
    (void)snprintf(duration, sizeof(duration), "%.*s", (int)size, text);
    bool is_valid = strcmp(text, "now") == 0 || (parse_duration(duration, &age_ms) == 0 && age_ms <= now_ms);
    *ret_ms = now_ms - age_ms;
    return is_valid;
}

int snapshot_read_time(struct cli_args *args, const char *text, uint64_t *ret_ms) {
    if (strlen(text) < TIME_TEXT_MAX &&
        (text[0] == '@' ? read_epoch(text + 1, ret_ms) : read_date(text, ret_ms) || read_age(text, ret_ms))) {
        return CLI_END;
    }
    return cli_refuse(args, "%s: --at '%s' is not a time: use '2026-01-31 14:00', 2026-01-31T13:00:00Z or '2h ago'",
                      args->command->name, text);
}

/* ---- listing ----------------------------------------------------------------------------------------------------- */

struct snapshot_version {
    struct client_entry entry;
    char *name; /* owned; the entry points to it */
};

struct snapshot {
    uint64_t at_ms;
    struct snapshot_version *versions; /* those that may have been current at that time */
    size_t count, capacity;
    uint32_t version_limit; /* of the bucket */
    bool is_incomplete;
    /* The name whose versions are being listed: */
    char name[CLIENT_NAME_MAX + 1];
    uint32_t kept_count;
    bool reaches_back; /* it is a directory, or one of its versions was stored by that time */
};

/* A name with only later versions is new, unless it has so many that the bucket may have dropped an earlier one. */
static void finish_name(struct snapshot *s) {
    if (s->name[0] != '\0' && !s->reaches_back && s->kept_count >= s->version_limit && !s->is_incomplete) {
        cli_error("warning: %s, and possibly other files, may be missing: the bucket keeps no version of it from that "
                  "time; see 'shoal help bucket'",
                  s->name);
        s->is_incomplete = true;
    }
    s->kept_count = 0;
    s->reaches_back = false;
}

static bool collect(void *ctx, const struct client_entry *e, bool kept) {
    struct snapshot *s = ctx;
    if (listing_compare(e->name, client_text_of(s->name)) != 0) {
        finish_name(s);
        (void)snprintf(s->name, sizeof(s->name), "%.*s", (int)e->name.size, e->name.bytes);
    }
    s->kept_count += kept;
    s->reaches_back |= e->modified_ms <= s->at_ms || e->name.bytes[e->name.size - 1] == '/';
    if (e->modified_ms > s->at_ms || (kept && e->ended_ms <= s->at_ms)) {
        return true;
    }
    if (s->count == s->capacity) {
        s->capacity = 2 * s->capacity + 256;
        s->versions = reallocarray(s->versions, s->capacity, sizeof(*s->versions));
        CHECK(s->versions);
    }
    struct snapshot_version *copy = &s->versions[s->count++];
    *copy = (struct snapshot_version){.entry = *e, .name = strndup(e->name.bytes, e->name.size)};
    CHECK(copy->name);
    copy->entry.name.bytes = copy->name;
    copy->entry.attributes = (struct attributes){.mode = e->attributes.mode, .changed_ns = e->attributes.changed_ns};
    return true;
}

/* Newest first within a name. Two versions qualify if undo has brought back the older one since. */
static int compare_versions(const void *left, const void *right) {
    const struct client_entry *a = &((const struct snapshot_version *)left)->entry;
    const struct client_entry *b = &((const struct snapshot_version *)right)->entry;
    int order = listing_compare(a->name, b->name);
    return order != 0 ? order : (a->modified_ms < b->modified_ms) - (a->modified_ms > b->modified_ms);
}

static void deliver(const struct snapshot *s, const struct listing_params *params) {
    struct client_text last = {.bytes = "", .size = 0};
    for (size_t i = 0; i < s->count; i++) {
        struct client_entry e = s->versions[i].entry;
        size_t folder = params->folders ? listing_folder(params->prefix, e.name) : 0;
        if (folder > 0) {
            e = (struct client_entry){.name = {.bytes = e.name.bytes, .size = folder}};
        }
        if (listing_compare(e.name, last) != 0 && !params->each(params->ctx, &e)) {
            return;
        }
        last = e.name;
    }
}

/* Returns 0 or an error. A bucket that does not exist has no versions to miss. */
static int read_retention(struct local *l, const char *prefix, struct snapshot *s) {
    char name[NAME_BUCKET_MAX + 1], lasts[FORMAT_DURATION_MAX];
    struct client_bucket bucket;
    const char *slash = strchr(prefix, '/');
    (void)snprintf(name, sizeof(name), "%.*s", slash ? (int)(slash - prefix) : NAME_BUCKET_MAX,
                   slash ? prefix : "default");
    int rc = buckets_find(l, name, &bucket);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND || rc == ERR_INVALID ? 0 : rc;
    }
    const struct bucket_settings *b = &bucket.settings;
    s->version_limit = b->versions;
    s->is_incomplete = b->versions == 0 || (b->lasts_ms > 0 && s->at_ms + b->lasts_ms < wall_ms());
    if (s->is_incomplete) {
        format_duration(b->lasts_ms, lasts);
        cli_error("warning: bucket %s keeps %u old version%s of a file%s%s, so files that have changed since that time "
                  "may be missing; see 'shoal help bucket'",
                  name, b->versions, b->versions == 1 ? "" : "s", b->lasts_ms ? " for " : "", b->lasts_ms ? lasts : "");
    }
    return 0;
}

static int list_past(const char *command, const char *dir, const struct listing_params *params, struct snapshot *s) {
    int exit_code = versions_run_timed(command, dir, params->prefix, collect, s);
    if (exit_code == CLI_DONE) {
        finish_name(s);
    }
    if (exit_code == CLI_DONE && s->count > 0) {
        qsort(s->versions, s->count, sizeof(*s->versions), compare_versions);
        deliver(s, params);
    }
    for (size_t i = 0; i < s->count; i++) {
        free(s->versions[i].name);
    }
    free(s->versions);
    return exit_code;
}

int snapshot_list(const char *command, const char *dir, const struct listing_params *params, uint64_t at_ms,
                  bool *ret_is_incomplete) {
    struct snapshot s = {.at_ms = at_ms, .version_limit = 1};
    struct local l;
    int rc = local_open(&l, command, dir, -1);
    if (rc == 0) {
        rc = at_ms == SNAPSHOT_NOW ? listing_run(&l, params) : read_retention(&l, params->prefix, &s);
    }
    int exit_code = rc                      ? local_complain(&l, rc)
                    : at_ms == SNAPSHOT_NOW ? CLI_DONE
                                            : list_past(command, dir, params, &s);
    local_close(&l);
    if (ret_is_incomplete) {
        *ret_is_incomplete = s.is_incomplete;
    }
    return exit_code;
}

/* Lists stored names as they are now, or as they were at the time of --at. */
#include "cli/tree/list/timed_listing.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/term/format.h"
#include "cli/term/fs_call.h"
#include "cli/term/name_hints.h"
#include "cli/term/parse.h"
#include "cli/term/shell_text.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "cli/term/name_args.h"
#include "node/base/thinning.h"
#include "node/system/system.h"

#define TIME_TEXT_MAX 64
#define HISTORY_REMEDY "mount a snapshot, or restore single files with 'shoal undo'"
#define END_OF_SECOND_MS 999 /* a time without a fraction includes its whole second */
#define FIRST_CAPACITY 256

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
static bool read_date(const char *text, uint64_t fraction_ms, uint64_t *ret_ms) {
    struct tm tm = {.tm_isdst = -1}, zone = {0};
    const char *at = strptime(text, "%Y-%m-%d", &tm);

    if (at && (*at == 'T' || *at == ' ') && isdigit((unsigned char)at[1])) {
        at = strptime(at + 1, "%H:%M", &tm);
        if (at && *at == ':') {
            at = strptime(at + 1, "%S", &tm);
        }
        if (at) {
            at = read_fraction(at, &fraction_ms);
        }
    }
    if (!at) {
        return false;
    }

    if (*at == ' ') {
        at++;
    }
    bool is_local = *at == '\0';
    if (strcmp(at, "UTC") == 0) {
        at = "";
    } else if (!is_local) {
        at = strptime(at, "%z", &zone);
    }

    int day = tm.tm_mday;
    time_t seconds;
    if (is_local) {
        seconds = mktime(&tm);
    } else {
        seconds = timegm(&tm) - zone.tm_gmtoff;
    }
    *ret_ms = (uint64_t)seconds * 1000 + fraction_ms;
    return at && *at == '\0' && seconds >= 0 && tm.tm_mday == day; /* mktime turns February 30 into March */
}

static bool read_epoch(const char *text, uint64_t fraction_ms, uint64_t *ret_ms) {
    char digits[TIME_TEXT_MAX];
    uint64_t seconds = 0;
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
    uint64_t age_ms = 0;
    uint64_t now_ms = sys_wall_ms();
    size_t size = strlen(text), tail = sizeof(suffix) - 1;
    if (size > tail && strcmp(text + size - tail, suffix) == 0) {
        size -= tail;
    }
    (void)snprintf(duration, sizeof(duration), "%.*s", (int)size, text);
    bool is_valid = strcmp(text, "now") == 0 || (parse_duration(duration, &age_ms) == 0 && age_ms <= now_ms);
    *ret_ms = now_ms - age_ms;
    return is_valid;
}

/* `fraction_ms` applies to a text that has none. */
static bool read_time(const char *text, uint64_t fraction_ms, uint64_t *ret_ms) {
    if (strlen(text) >= TIME_TEXT_MAX) {
        return false;
    }
    if (text[0] == '@') {
        return read_epoch(text + 1, fraction_ms, ret_ms);
    }
    if (read_date(text, fraction_ms, ret_ms)) {
        return true;
    }
    return read_age(text, ret_ms);
}

static int read_option(const struct cli_value *value, uint64_t fraction_ms) {
    if (read_time(value->text, fraction_ms, value->field)) {
        return CLI_END;
    }
    return cli_refuse(value->args,
                      "%s: --%s '%s' is not a time: use '2026-01-31 14:00', 2026-01-31T13:00:00Z or '2h ago'",
                      value->args->command->name, value->option->name, value->text);
}

int listing_read_time(const struct cli_value *value) {
    return read_option(value, END_OF_SECOND_MS);
}

int listing_read_start(const struct cli_value *value) {
    return read_option(value, 0);
}

/* ---- listing ----------------------------------------------------------------------------------------------------- */

struct timed_version {
    struct shoal_file entry;
    char *name; /* owned, with the summary behind it; the entry points to both */
};

struct timed_listing {
    const struct listing_params *params;
    uint64_t at_ms;
    bool is_one_file; /* the prefix is its name. The caller fails if it is missing, so that needs no warning. */
    struct timed_version *versions; /* those that may have been current at that time */
    size_t count, capacity;
    uint32_t version_limit; /* of the bucket; automatic versions have their own */
    bool is_incomplete;
    bool warns_of_thinning; /* the bucket thins its versions, and no warning has been printed yet */
    bool warns_of_undo;     /* the same for a version that undo has restored, which hides its absence */
    /* The name whose versions are being listed: */
    char name[SHOAL_NAME_MAX + 1];
    uint32_t kept_count, automatic_count; /* the second is a part of the first */
    bool reaches_back;                    /* it is a directory, or one of its versions was stored by that time */
    bool has_later;                       /* it is a file, and one of its versions was stored after that time */
    bool is_found;                        /* one of its versions is in `versions` */
};

static const char *and_others(const struct timed_listing *s) {
    return s->is_one_file ? "" : ", and possibly other files,";
}

/* A name with only later versions is new, unless it has so many that the bucket may have dropped an earlier one. An
 * automatic version outlasts the later ones of programs, so it does not show that those are complete. */
static bool may_have_dropped_version(const struct timed_listing *s) {
    const bool is_at_limit = s->kept_count - s->automatic_count >= s->version_limit;
    if (s->name[0] == '\0' || s->is_found) {
        return false;
    }
    if (!s->reaches_back) {
        return is_at_limit || s->automatic_count >= SHOAL_VERSIONS_MAX;
    }
    return is_at_limit && s->has_later && s->automatic_count > 0;
}

static void finish_name(struct timed_listing *s) {
    if (s->has_later && !s->is_found && s->params->each_later) {
        s->params->each_later(s->params->ctx, s->name);
    }
    if (may_have_dropped_version(s) && !s->is_incomplete && !s->is_one_file) {
        cli_warning("%s, and possibly other files, may be missing: the bucket keeps no version of it from that "
                    "time; see 'shoal help bucket'",
                    s->name);
        s->is_incomplete = true;
    }
    s->kept_count = s->automatic_count = 0;
    s->reaches_back = s->has_later = s->is_found = false;
}

/* The copy outlives the listing, so it keeps no pointer into it. */
static struct timed_version copy_version(const struct shoal_file *file) {
    const size_t name_size = strlen(file->name) + 1;
    const size_t summary_size = file->system.summary_size;
    char *name = malloc(name_size + summary_size);
    CHECK(name);
    uint8_t *summary = (uint8_t *)name + name_size;
    memcpy(name, file->name, name_size);
    if (summary_size > 0) {
        memcpy(summary, file->system.summary, summary_size);
    }

    struct shoal_file entry = *file;
    entry.name = name;
    entry.key = NULL;
    entry.is_old = false;
    entry.meta = NULL;
    entry.meta_count = 0;
    entry.system = (struct shoal_system){.summary = summary, .summary_size = summary_size};
    entry.attributes = (struct shoal_attributes){.mode = file->attributes.mode, .mtime_ns = file->attributes.mtime_ns};
    return (struct timed_version){.entry = entry, .name = name};
}

static bool collect(void *ctx, const struct shoal_file *file) {
    struct timed_listing *s = ctx;
    if (s->is_one_file && shoal_compare_names(file->name, s->params->prefix) != 0) {
        return false; /* A name precedes all others that begin with it. */
    }
    if (shoal_compare_names(file->name, s->name) != 0) {
        finish_name(s);
        (void)snprintf(s->name, sizeof(s->name), "%s", file->name);
    }
    if (file->is_old) {
        s->kept_count++;
        s->automatic_count += file->is_automatic;
    }
    const bool is_later = file->modified_ms > s->at_ms && file->name[strlen(file->name) - 1] != '/';
    s->reaches_back |= !is_later;
    s->has_later |= is_later;
    const bool had_ended = file->is_old && file->ended_ms <= s->at_ms;
    if (file->is_marker || file->modified_ms > s->at_ms || had_ended) {
        return true;
    }

    if (s->warns_of_thinning && s->kept_count > THINNING_SPARED) {
        cli_warning("%s%s may be from an earlier time: the bucket thins the versions of "
                    "a file that changes often",
                    file->name, and_others(s));
        s->warns_of_thinning = false;
    }
    if (s->count == s->capacity) {
        s->capacity = 2 * s->capacity + FIRST_CAPACITY;
        s->versions = reallocarray(s->versions, s->capacity, sizeof(*s->versions));
        CHECK(s->versions);
    }

    s->versions[s->count++] = copy_version(file);
    s->is_found = true;
    return true;
}

/* Newest first within a name. Two versions qualify if undo has brought back the older one since. */
static int compare_versions(const void *left, const void *right) {
    const struct shoal_file *a = &((const struct timed_version *)left)->entry;
    const struct shoal_file *b = &((const struct timed_version *)right)->entry;
    int order = shoal_compare_names(a->name, b->name);
    if (order != 0) {
        return order;
    }
    return (a->modified_ms < b->modified_ms) - (a->modified_ms > b->modified_ms);
}

static void warn_if_restored(struct timed_listing *s, const struct shoal_file *file) {
    if (s->warns_of_undo && file->revision >= SHOAL_RETURN_STEP) {
        cli_warning("%s%s may have been removed or replaced at that time: "
                    "'shoal undo' keeps no record of that",
                    file->name, and_others(s));
        s->warns_of_undo = false;
    }
}

static void deliver(struct timed_listing *s) {
    const struct listing_params *params = s->params;
    const char *last = "";
    for (size_t i = 0; i < s->count; i++) {
        struct shoal_file file = s->versions[i].entry;
        size_t folder = 0;
        if (params->options.folders) {
            folder = names_folder_size(params->prefix, file.name);
        }
        if (folder > 0) {
            s->versions[i].name[folder] = '\0';
            file = (struct shoal_file){.name = file.name, .is_folder = true};
        }
        if (shoal_compare_names(file.name, last) != 0) {
            warn_if_restored(s, &file);
            if (!params->each(params->ctx, &file)) {
                return;
            }
        }
        last = file.name;
    }
}

static int list(struct shoal *shoal, const struct listing_params *params) {
    struct shoal_list_options options = params->options;
    const struct shoal_file *file;
    int rc;
    options.size = sizeof(options);
    struct shoal_op *op = shoal_list(shoal, params->prefix, &options);
    do {
        rc = shoal_file_next(op, &file);
    } while (rc == 0 && params->each(params->ctx, file));
    int exit_code = cli_report(op, rc);
    shoal_op_free(op);
    return exit_code;
}

static int list_intact(struct shoal *shoal, const struct listing_params *params) {
    (void)shoal_skip_corrupt(shoal, true);
    const int exit_code = list(shoal, params);
    const uint64_t gaps = shoal_skip_corrupt(shoal, false);
    if (gaps > 0 && exit_code == CLI_DONE) {
        cli_error("the listing of '%s' omits names whose metadata is corrupt on every node; the nodes' logs name such "
                  "files: restore or remove them, or run 'shoal rescue --repair' on the stopped node",
                  params->prefix);
        *params->ret_has_gaps = true;
    }
    return exit_code;
}

/* A bucket that does not exist has no versions to miss. A client may lack the right to read the settings. */
static int read_retention(struct shoal *shoal, const char *name, struct timed_listing *s) {
    char lasts[FORMAT_DURATION_MAX];
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_bucket_list(shoal, name);
    int rc = shoal_bucket_next(op, &bucket);
    const struct shoal_bucket_settings settings = rc == 0 ? bucket->settings : (struct shoal_bucket_settings){0};
    const struct shoal_bucket_settings *b = &settings;
    const bool is_automatic = rc == 0 && bucket->is_automatic;
    const uint64_t history_ms = is_automatic ? bucket->history_ms : UINT64_MAX;
    const bool keeps_all = rc == 0 && bucket->record.versioning == SHOAL_VERSIONING_ENABLED;
    int exit_code = CLI_DONE;

    if (rc != SHOAL_ERR_NOT_FOUND && rc != SHOAL_ERR_INVALID && rc != SHOAL_ERR_DENIED) {
        exit_code = cli_report(op, rc);
    }
    shoal_op_free(op);
    if (rc != 0) {
        return exit_code;
    }

    s->version_limit = keeps_all ? UINT32_MAX : b->versions;
    s->warns_of_thinning = !keeps_all && (is_automatic || thinning_applies(b->versions, b->keep_ms));
    const bool may_have_expired = b->keep_ms > 0 && s->at_ms + MIN(b->keep_ms, history_ms) < sys_wall_ms();
    s->is_incomplete = !keeps_all && (b->versions == 0 || may_have_expired);
    if (!s->is_incomplete || s->is_one_file) {
        return 0;
    }
    if (is_automatic) {
        cli_warning("bucket %s may no longer keep a version of that time, if a program has changed its file or a disk "
                    "has filled up, so files may be missing; see 'shoal help bucket'",
                    name);
    } else {
        format_duration(b->keep_ms, lasts);
        cli_warning("bucket %s keeps %u old version%s of a file%s%s, so files that have changed since that time "
                    "may be missing; see 'shoal help bucket'",
                    name, b->versions, b->versions == 1 ? "" : "s", b->keep_ms ? " for " : "", b->keep_ms ? lasts : "");
    }
    return 0;
}

/* Refuses a time that the versions of a file system do not describe. */
static int check_history(struct shoal *shoal, const char *bucket, uint64_t at_ms, struct fs_history *out) {
    char start[FORMAT_TIME_MAX];
    TRY(fs_read_history(shoal, bucket, out));
    if (!out->is_fs) {
        return CLI_DONE;
    }
    if (out->start_ms == 0) {
        cli_error("--at: the history of file system %s begins with its first change under protocol version "
                  "11; " HISTORY_REMEDY,
                  bucket);
        return CLI_FAILED;
    }
    if (at_ms < out->start_ms) {
        format_date((int64_t)(out->start_ms / 1000), start);
        cli_error("--at: the history of file system %s begins at %s, because renames and changes in a mount keep none, "
                  "and old versions expire; give that time or a later one, " HISTORY_REMEDY,
                  bucket, start);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

static int collect_versions(struct shoal *shoal, const char *prefix, struct timed_listing *s) {
    const struct listing_params versions = {
        .prefix = prefix, .options = {.old_versions = true, .end_times = true}, .each = collect, .ctx = s};
    char bucket[SHOAL_BUCKET_MAX + 1];
    struct fs_history history;
    names_bucket(prefix, bucket);
    TRY(check_history(shoal, bucket, s->at_ms, &history));
    if (history.is_fs) {
        s->version_limit = UINT32_MAX;
        TRY(list(shoal, &versions));
        finish_name(s);
        return check_history(shoal, bucket, s->at_ms, &history); /* The tree may have changed during the listing. */
    }

    s->warns_of_undo = true;
    TRY(read_retention(shoal, bucket, s));
    TRY(list(shoal, &versions));
    finish_name(s);
    return CLI_DONE;
}

static int list_at_time(struct shoal *shoal, struct timed_listing *s) {
    const int exit_code = collect_versions(shoal, s->params->prefix, s);
    if (exit_code == CLI_DONE && s->count > 0) {
        qsort(s->versions, s->count, sizeof(*s->versions), compare_versions);
        deliver(s);
    }
    for (size_t i = 0; i < s->count; i++) {
        free(s->versions[i].name);
    }
    free(s->versions);
    return exit_code;
}

static int refuse_stale(const struct cli_args *args, uint64_t at_ms) {
    if (args->stale && at_ms != LISTING_NOW) {
        cli_error("--at cannot be used with --stale, because a replica may lack the versions of that time");
        return CLI_USAGE;
    }
    return CLI_DONE;
}

int timed_list(const struct cli_args *args, const struct listing_params *params, uint64_t at_ms,
               bool *ret_is_incomplete) {
    struct timed_listing s = {.params = params, .at_ms = at_ms, .version_limit = 1};
    struct shoal *shoal = params->shoal;
    TRY(refuse_stale(args, at_ms));
    if (!shoal) {
        TRY(cli_connect(args, NULL, -1, &shoal));
    }

    int exit_code;
    if (at_ms != LISTING_NOW) {
        exit_code = list_at_time(shoal, &s);
    } else if (params->ret_has_gaps) {
        exit_code = list_intact(shoal, params);
    } else {
        exit_code = list(shoal, params);
    }
    if (!params->shoal) {
        cli_disconnect(args, shoal);
    }
    if (ret_is_incomplete) {
        *ret_is_incomplete = s.is_incomplete;
    }
    return exit_code;
}

/* ---- one file ---------------------------------------------------------------------------------------------------- */

struct timed_match {
    bool is_found, is_current;
    struct shoal_version version;
};

static bool take_match(void *ctx, const struct shoal_file *file) {
    struct timed_match *match = ctx;
    *match = (struct timed_match){.is_found = true, .is_current = file->ended_ms == 0, .version = file->version};
    return false;
}

static int report_no_version(const struct cli_args *args, const struct timed_listing *s) {
    char hint[HINT_SIZE];
    const char *name = s->params->prefix;
    const bool has_versions = s->name[0] != '\0';
    if (has_versions || !hint_for_missing(args, name, hint)) {
        (void)snprintf(hint, sizeof(hint), "; to list the kept versions: %s",
                       SHELL_COMMAND(args, "ls -l --versions", name));
    }
    cli_error("%s %s: no version is kept from that time%s", args->command->name, name, hint);
    return CLI_NOT_FOUND;
}

int timed_find(const struct cli_args *args, struct shoal *shoal, const char *name, uint64_t at_ms,
               struct shoal_version *ret_version, bool *ret_is_current) {
    struct timed_match match = {0};
    const struct listing_params params = {.prefix = name, .each = take_match, .ctx = &match};
    struct timed_listing s = {.params = &params, .at_ms = at_ms, .is_one_file = true, .version_limit = 1};
    CHECK(at_ms != LISTING_NOW);
    TRY(refuse_stale(args, at_ms));
    TRY(list_at_time(shoal, &s));
    if (!match.is_found) {
        return report_no_version(args, &s);
    }
    *ret_version = match.version;
    if (ret_is_current) {
        *ret_is_current = match.is_current;
    }
    return CLI_DONE;
}

/* Reads and checks the names, folders, versions and fences that commands take, and explains likely mistakes. */
#include "cli/term/name_args.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/term/name_hints.h"
#include "crypto/count_of.h"
#include "node/base/name_escape.h"
#include "cli/term/parse.h"
#include "cli/term/shell_text.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/term/connect.h"
#include "node/system/libc.h"
#include "node/system/paths.h"

#define QUOTA_LOOKUP_MS 3000 /* It needs all arcs of the bucket, and a put only one. */
#define HINT_TIMEOUT_MS 2000 /* a bucket spans many arcs, and the command itself may need only one */
#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"

/* Describes the first rule that an invalid name breaks. */
static const char *names_broken_rule(const char *text) {
    const char *slash = strchr(text, '/');
    size_t bucket_size = slash ? (size_t)(slash - text) : 0;
    if (slash == text) {
        return "there is no bucket before the '/'";
    }
    if (strcspn(text, CAPITALS) < bucket_size) {
        return "a bucket name has no capitals, only a-z, 0-9, '.' and '-'";
    }
    if (strspn(text, LETTERS_AND_DIGITS ".-") < bucket_size) {
        return "a bucket name has only a-z, 0-9, '.' and '-'";
    }
    if (bucket_size > 0 && strspn(text, LETTERS_AND_DIGITS) == 0) {
        return "a bucket name begins with a-z or 0-9";
    }

    const char *key = slash ? slash + 1 : text;
    if (key[0] == '\0') {
        return "there is no key";
    }
    return "a key must be UTF-8 without control characters";
}

const char *names_without_scheme(const char *text) {
    static const char *const schemes[] = {"s3://", "shoal://"};
    for (size_t i = 0; i < COUNT_OF(schemes); i++) {
        if (strncmp(text, schemes[i], strlen(schemes[i])) == 0) {
            return text + strlen(schemes[i]);
        }
    }
    return text;
}

bool names_has_scheme(const char *text) {
    return names_without_scheme(text) != text;
}

bool names_is_local(const char *text) {
    return sys_path_is_explicit(text);
}

void names_bucket(const char *name, char out[SHOAL_BUCKET_MAX + 1]) {
    const char *start = strchr(name, '/') ? name : "default";
    (void)snprintf(out, SHOAL_BUCKET_MAX + 1, "%.*s", (int)strcspn(start, "/"), start);
}

static int compare_texts(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

int names_check_distinct(struct cli_args *args) {
    const size_t count = (size_t)args->operand_count - 1;
    const char **bases = (const char **)calloc(count, sizeof(*bases));
    int rc = CLI_END;
    CHECK(bases);
    for (size_t i = 0; i < count; i++) {
        bases[i] = sys_base_name(args->operands[i]);
    }
    qsort((void *)bases, count, sizeof(*bases), compare_texts);
    for (size_t i = 1; i < count && rc == CLI_END; i++) {
        if (bases[i][0] != '\0' && strcmp(bases[i - 1], bases[i]) == 0) {
            rc = cli_refuse(args, "%s: two files would get the name %s: give them separately", args->command->name,
                            bases[i]);
        }
    }
    free((void *)bases);
    return rc;
}

bool names_is_folder(const char *text) {
    const char *name = names_without_scheme(text);
    return (name[0] != '\0' && name[strlen(name) - 1] == '/') || (name != text && !strchr(name, '/'));
}

static int refuse_long(struct cli_args *args, const char *text) {
    (void)cli_refuse(args, "%s: name '%.40s...' is too long: a bucket has at most %d bytes, and a key %d",
                     args->command->name, text, SHOAL_BUCKET_MAX, SHOAL_FILE_KEY_MAX);
    return CLI_STOP;
}

static int refuse_bucket(struct cli_args *args, const char *text) {
    if (hint_needs_r_for_folders(args->command)) {
        return cli_refuse(args, "%s: '%s' is a bucket: give -r to include everything in it", args->command->name, text);
    }
    return cli_refuse(args, "%s: '%s' is a bucket: name a file in it, as in '%sKEY'", args->command->name, text, text);
}

static int refuse_invalid(struct cli_args *args, const char *text) {
    char hint[HINT_SIZE];
    const size_t bucket_size = strcspn(text, "/");
    if (strcmp(text + bucket_size, "/") == 0 && names_is_bucket(text, bucket_size)) {
        return refuse_bucket(args, text);
    }
    (void)hint_for_invalid(args, text, hint);
    return cli_refuse(args, "%s: '%s' cannot be a name (BUCKET/KEY or KEY): %s%s", args->command->name, text,
                      names_broken_rule(text), hint);
}

enum { PREFIX_UNUSED, PREFIX_IN_USE };

/* Returns PREFIX_IN_USE, PREFIX_UNUSED or an error, which the listing that follows will report. */
static int probe_name(const struct cli_args *args, const char *prefix, bool with_old, bool *ret_is_exact) {
    const struct shoal_file *first;
    struct shoal *s;
    if (cli_connect(args, &(const struct cli_connect_params){.lazy = true, .quiet = true}, -1, &s) != CLI_DONE) {
        return ERR_UNREACHABLE;
    }

    struct shoal_op *op =
        shoal_list(s, prefix, SHOAL_OPTIONS(shoal_list_options, .old_versions = with_old, .page_size = 1));
    int rc = shoal_file_next(op, &first);
    *ret_is_exact = rc == 0 && shoal_compare_names(first->name, prefix) == 0;
    cli_disconnect(args, s);
    if (rc == 0) {
        return PREFIX_IN_USE;
    }
    if (rc == SHOAL_DONE) {
        return PREFIX_UNUSED;
    }
    return rc;
}

static int probe_prefix(const struct cli_args *args, const char *prefix, bool with_old) {
    bool is_exact;
    return probe_name(args, prefix, with_old, &is_exact);
}

const char *names_with_slashes(const char *text, char out[NAMES_TEXT_SIZE]) {
    if (!SYS_HAS_WINDOWS_PATHS || !strchr(text, '\\')) {
        return NULL;
    }
    (void)snprintf(out, NAMES_TEXT_SIZE, "%s", text);
    for (char *at = out; (at = strchr(at, '\\'));) {
        *at = '/';
    }
    return out;
}

int names_refuse_backslash(struct cli_args *args, const char *text) {
    char meant[NAMES_TEXT_SIZE];
    if (!names_with_slashes(text, meant)) {
        return CLI_END;
    }
    if (names_is_local(text)) {
        return cli_refuse(args, "%s: '%s' is a local path: give a stored name here, such as BUCKET/KEY",
                          args->command->name, text);
    }
    return cli_refuse(args, "%s: '%s' has a backslash, but stored names use '/': write '%s'", args->command->name, text,
                      meant);
}

/* Whether the part with the last backslash is a stored file or folder. */
static bool is_stored_with_backslash(const struct cli_args *args, const char *name) {
    char folder[NAMES_TEXT_SIZE];
    bool is_file = false;
    const char *end = strchrnul(strrchr(name, '\\'), '/');
    if (*end == '\0') {
        (void)probe_name(args, name, true, &is_file);
    }
    (void)snprintf(folder, sizeof(folder), "%.*s/", (int)(end - name), name);
    return is_file || probe_prefix(args, folder, true) == PREFIX_IN_USE;
}

int names_check_backslash(struct cli_args *args, const char *text) {
    char meant[NAMES_TEXT_SIZE];
    if (!names_with_slashes(text, meant) || is_stored_with_backslash(args, names_without_scheme(text))) {
        return CLI_END;
    }
    return names_refuse_backslash(args, text);
}

/* "private\a.txt" lies in the bucket "default". An earlier slip must not let more plain text go there. */
int names_check_destination(struct cli_args *args, const char *text) {
    if (!strchr(text, '/')) {
        return names_refuse_backslash(args, text);
    }
    return names_check_backslash(args, text);
}

/* A control character is usually a mistake, such as a line end from Windows, so it may only name what is stored. */
int names_check(struct cli_args *args, const char *text, const char **ret_name) {
    CHECK(text && ret_name);
    bool is_bucket = names_is_folder(text) && !strchr(names_without_scheme(text), '/');
    text = names_without_scheme(text);
    size_t size = strlen(text);
    if (is_bucket) {
        return cli_refuse(args, "%s: 's3://%s' is a bucket: give s3://BUCKET/KEY", args->command->name, text);
    }

    int rc = shoal_check_name(text, size, NULL);
    if (rc == 0 && (name_is_plain(text) || probe_prefix(args, text, true) == PREFIX_IN_USE)) {
        *ret_name = text;
        return CLI_END;
    }
    if (rc == ERR_TOO_LARGE) {
        return refuse_long(args, text);
    }
    return refuse_invalid(args, text);
}

int names_check_file(struct cli_args *args, const char *text, const char *remedy, const char **ret_name) {
    if (names_is_folder(text)) {
        return cli_refuse(args, "%s: '%s' is a folder: %s", args->command->name, text, remedy);
    }
    return names_check(args, text, ret_name);
}

/* The library and S3 store control characters as they are. */
static bool is_stored_literally(const struct cli_args *args, const char *name, const char *escaped) {
    return probe_prefix(args, name, true) == PREFIX_IN_USE && probe_prefix(args, escaped, false) != PREFIX_IN_USE;
}

int names_read(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]) {
    const char *name = names_without_scheme(text);
    char raw[NAMES_TEXT_SIZE];
    bool needs_slash = names_is_folder(text) && !strchr(name, '/');
    if (strlen(name) > SHOAL_NAME_MAX - (needs_slash ? 1u : 0u)) {
        return refuse_long(args, name);
    }
    if (names_check_backslash(args, text) == CLI_STOP) {
        return CLI_STOP;
    }

    (void)snprintf(raw, sizeof(raw), "%s%s", name, needs_slash ? "/" : "");
    name_unescape(raw); /* the text may be a stored name, raw bytes, or a stored folder followed by raw bytes */
    if (!name_escape(raw, out, NAMES_TEXT_SIZE - 1)) {
        return refuse_long(args, name);
    }
    if (needs_slash || shoal_check_name(name, strlen(name), NULL) != 0) {
        return CLI_END;
    }
    if (name_is_plain(name) || is_stored_literally(args, name, out)) {
        memcpy(out, name, strlen(name) + 1);
    }
    return CLI_END;
}

int names_read_stored(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE], const char **ret_name) {
    if (names_read(args, text, out) == CLI_STOP) {
        return CLI_STOP;
    }
    return names_check(args, out, ret_name);
}

int names_read_folder(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]) {
    const char *checked;
    if (names_read(args, text, out) == CLI_STOP) {
        return CLI_STOP;
    }
    if (out[0] == '\0' || out[0] == '/') {
        return cli_refuse(args, "%s: '%s' is not a stored folder: give BUCKET or BUCKET/PATH", args->command->name,
                          text);
    }
    if (!names_is_folder(out)) {
        memcpy(out + strlen(out), "/", sizeof("/"));
    }
    const size_t bucket_size = strcspn(out, "/");
    if (out[bucket_size + 1] == '\0' && names_is_bucket(out, bucket_size)) {
        return CLI_END;
    }
    return names_check(args, out, &checked);
}

bool names_is_bucket(const char *word, size_t size) {
    char text[SHOAL_BUCKET_MAX + sizeof("/x")];
    if (size > SHOAL_BUCKET_MAX) {
        return false;
    }
    const int length = snprintf(text, sizeof(text), "%.*s/x", (int)size, word);
    return shoal_check_name(text, (size_t)length, NULL) == 0;
}

bool names_exist(const struct cli_args *args, const char *prefix) {
    return probe_prefix(args, prefix, false) == PREFIX_IN_USE;
}

bool names_exist_as_other_kind(const struct cli_args *args, const char *name) {
    char other[NAMES_TEXT_SIZE + sizeof("default/")];
    struct shoal *s;
    if (!names_is_folder(name)) {
        (void)snprintf(other, sizeof(other), "%s/", name);
        return names_exist(args, other);
    }
    (void)snprintf(other, sizeof(other), "default/%s", name);
    if (strchr(name, '/')[1] == '\0' && names_exist(args, other)) {
        return true;
    }
    if (cli_connect(args, &(const struct cli_connect_params){.lazy = true, .quiet = true}, -1, &s) != CLI_DONE) {
        return false;
    }
    (void)snprintf(other, sizeof(other), "%.*s", (int)strlen(name) - 1, name);
    const int rc = shoal_finish(shoal_stat(s, other, NULL));
    shoal_close(s);
    return rc == 0;
}

bool names_have_versions(const struct cli_args *args, const char *prefix) {
    return probe_prefix(args, prefix, true) == PREFIX_IN_USE;
}

static bool shows_nothing(const struct cli_args *args, const char *prefix) {
    const int rc = probe_prefix(args, prefix, true);
    return rc == PREFIX_UNUSED || rc == SHOAL_ERR_DENIED;
}

int names_find_folder(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]) {
    char typed[NAMES_TEXT_SIZE + sizeof("default/")], other[NAMES_TEXT_SIZE];
    size_t size = strcspn(text, "/");
    if (size == 0 || size > NAME_MAX || text[size + strspn(text + size, "/")] != '\0') {
        return names_read_folder(args, text, out);
    }
    (void)snprintf(typed, sizeof(typed), "default/%.*s/", (int)size, text);
    if (names_with_slashes(text, other) && !is_stored_with_backslash(args, typed)) {
        return names_refuse_backslash(args, text);
    }
    if (names_read_folder(args, typed, other) == CLI_STOP) {
        return CLI_STOP;
    }
    (void)snprintf(out, NAMES_TEXT_SIZE, "%.*s/", (int)size, text);
    if (!names_is_bucket(text, size) || (shows_nothing(args, out) && names_have_versions(args, other))) {
        memcpy(out, other, sizeof(other));
    }
    return CLI_END;
}

int names_find_prefix(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]) {
    char bucket[SHOAL_BUCKET_MAX + 2];
    if (names_read(args, text, out) == CLI_STOP) {
        return CLI_STOP;
    }
    if (strchr(out, '/') || !names_is_bucket(out, strlen(out))) {
        return CLI_END;
    }

    const int in_default = probe_prefix(args, out, true);
    if (in_default == PREFIX_UNUSED || in_default == SHOAL_ERR_DENIED) {
        (void)snprintf(bucket, sizeof(bucket), "%.*s/", SHOAL_BUCKET_MAX, out);
        const int in_bucket = probe_prefix(args, bucket, true);
        if (in_bucket == PREFIX_IN_USE || (in_bucket == PREFIX_UNUSED && in_default == SHOAL_ERR_DENIED)) {
            memcpy(out, bucket, sizeof(bucket));
        }
    }
    return CLI_END;
}

/* Keys of the default bucket are listed with it only if they contain a slash. */
const char *names_key(const char *name) {
    return strncmp(name, "default/", strlen("default/")) == 0 ? name + strlen("default/") : name;
}

size_t names_folder_size(const char *prefix, const char *name) {
    size_t size = strlen(names_key(prefix));
    const char *key = names_key(name);
    if (strlen(key) <= size) {
        return 0;
    }
    const char *slash = strchr(key + size, '/');
    return slash ? (size_t)(slash + 1 - name) : 0;
}

void names_warn_of_dots(const char *name) {
    size_t size = strlen(name);
    if (strstr(name, "/../") || (size >= 3 && strcmp(name + size - 3, "/..") == 0)) {
        cli_warning("%s contains '..': 'shoal get' can fetch it, but 'get -r' never writes outside its directory",
                    name);
    }
}

/* Otherwise the node would refuse the request for the bucket, and log that. */
static bool may_see_bucket(struct shoal *s, const char *name) {
    const struct shoal_client *rights = NULL;
    if (!shoal_is_remote(s)) {
        return true;
    }
    struct shoal_op *op = shoal_rights(s);
    size_t count = 0;
    if (op && shoal_rights_result(op, &rights) == 0) {
        count = rights->prefix_count;
    }
    bool is_allowed = count == 0;
    for (size_t i = 0; i < count && !is_allowed; i++) {
        is_allowed = strncmp(rights->prefixes[i], name, strlen(name)) == 0;
    }
    shoal_op_free(op);
    return is_allowed;
}

static bool bucket_exists(struct shoal *s, const char *name) {
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_op_set_timeout(shoal_bucket_list(s, name), HINT_TIMEOUT_MS);
    const bool exists = shoal_bucket_next(op, &bucket) == 0;
    shoal_op_free(op);
    return exists;
}

bool names_warn_of_bucket(struct shoal *s, const char *name) {
    if (strchr(name, '/') || !names_is_bucket(name, strlen(name))) {
        return false;
    }
    if (!may_see_bucket(s, name) || !bucket_exists(s, name)) {
        return false;
    }
    cli_warning("'%s' names a file in the bucket 'default', not the bucket '%s'; write '%s/' or '%s/NAME' "
                "to store in that bucket",
                name, name, name, name);
    return true;
}

bool names_bucket_has_quota(struct shoal *s, const char *name) {
    const struct shoal_bucket *found;
    char bucket[SHOAL_BUCKET_MAX + 1];
    names_bucket(name, bucket);
    struct shoal_op *op = shoal_op_set_timeout(shoal_bucket_list(s, bucket), QUOTA_LOOKUP_MS);
    const int rc = shoal_bucket_next(op, &found);
    bool has_quota = rc == SHOAL_ERR_TIMEOUT || rc == SHOAL_ERR_UNAVAILABLE || rc == SHOAL_ERR_BUSY;
    if (rc == 0) {
        has_quota = found->settings.files_max > 0 || found->settings.bytes_max > 0;
    }
    shoal_op_free(op);
    return has_quota;
}

static bool has_only_removed_files(const struct shoal_bucket *bucket) {
    return bucket->files == 0 && bucket->old_versions > 0;
}

static void hint_at_buckets(struct shoal *s, const char *command, bool is_empty) {
    const struct shoal_bucket *bucket;
    struct shoal_op *op = shoal_op_set_timeout(shoal_bucket_list(s, NULL), HINT_TIMEOUT_MS);
    int rc;
    do {
        rc = shoal_bucket_next(op, &bucket);
    } while (rc == 0 && (strcmp(bucket->name, "default") == 0 || has_only_removed_files(bucket)));
    if (rc == 0) {
        cli_note("without a bucket, %s shows the bucket 'default'%s; try 'shoal %s %s/', or "
                 "'shoal bucket ls' for all buckets",
                 command, is_empty ? ", which is empty" : "", command, bucket->name);
    }
}

static bool is_on_terminal(void) {
    return isatty(STDOUT_FILENO) == 1 && isatty(STDERR_FILENO) == 1;
}

void names_note_other_buckets(const struct cli_args *args) {
    struct shoal *s;
    if (!is_on_terminal()) {
        return;
    }
    if (cli_connect(args, &(const struct cli_connect_params){.lazy = true, .quiet = true}, -1, &s) != CLI_DONE) {
        return;
    }
    hint_at_buckets(s, args->command->name, false);
    shoal_close(s);
}

void names_note_sole_entry(const struct cli_args *args, const char *prefix, const char *entry) {
    const size_t size = strlen(prefix);
    const bool is_that_folder = strncmp(entry, prefix, size) == 0 && strcmp(entry + size, "/") == 0;
    if (is_that_folder && is_on_terminal()) {
        cli_note("this is the folder itself; to list its files: %s", SHELL_RETRY(args, "ls", entry));
    }
}

static void note_empty_prefix(const struct cli_args *args, const char *prefix) {
    char hint[HINT_SIZE];
    const bool has_hint = hint_for_missing(args, prefix, hint);
    if (!has_hint && !is_on_terminal()) {
        return;
    }
    if (!has_hint && names_have_versions(args, prefix)) {
        (void)snprintf(hint, sizeof(hint), "; to list the removed files: %s",
                       SHELL_COMMAND(args, "ls --versions", prefix));
    }
    cli_note("no name%s starts with '%s'%s", strchr(prefix, '/') ? "" : " in the bucket 'default'", prefix, hint);
}

/* An invalid name counts as a missing bucket only if a slash followed it. */
static bool is_missing_bucket(struct shoal *s, const char *bucket, size_t size, bool has_slash) {
    const struct shoal_bucket *unused;
    if (!names_is_bucket(bucket, size)) {
        return has_slash;
    }
    if (strcmp(bucket, "default") == 0) {
        return false;
    }
    return shoal_bucket_next(shoal_bucket_list(s, bucket), &unused) == SHOAL_ERR_NOT_FOUND;
}

void names_explain_empty(const struct cli_args *args, const char *prefix) {
    char bucket[NAMES_TEXT_SIZE], hint[HINT_SIZE];
    struct shoal *s;
    const size_t size = strcspn(prefix, "/");
    if (cli_connect(args, &(const struct cli_connect_params){.lazy = true, .quiet = true}, -1, &s) != CLI_DONE) {
        return;
    }
    (void)snprintf(bucket, sizeof(bucket), "%.*s", (int)size, prefix);
    if (prefix[0] == '\0') {
        hint_at_buckets(s, args->command->name, true);
    } else if (is_missing_bucket(s, bucket, size, prefix[size] == '/')) {
        (void)hint_for_missing(args, prefix, hint);
        cli_note("there is no bucket '%s'%s; 'shoal ls /' lists the buckets%s", bucket,
                 prefix[size] == '/' ? "" : ", and no name in the bucket 'default' starts so", hint);
    } else if (strchr(prefix, '*') || isatty(STDERR_FILENO) == 1) {
        note_empty_prefix(args, prefix);
    }
    shoal_close(s);
}

int names_report_empty_folder(const struct cli_args *args, const char *folder) {
    char hint[HINT_SIZE];
    const char *command = args->command->name;
    if (hint_for_missing(args, folder, hint)) {
        cli_error("%s: there is nothing below '%s'%s", command, folder, hint);
        return CLI_NOT_FOUND;
    }
    cli_error("%s: there is nothing below '%s': 'shoal ls /' lists the buckets, and 'shoal ls' the default bucket",
              command, folder);
    return CLI_NOT_FOUND;
}

int names_read_version(const struct cli_value *v) {
    struct shoal_version *version = v->field;
    static const struct shoal_version none; /* zeros mean that no version was given */
    if (memcmp(version, &none, sizeof(none)) != 0) {
        return cli_refuse(v->args, "%s: give only one version", v->args->command->name);
    }
    if (parse_version(v->text, version->bytes) == 0 && memcmp(version, &none, sizeof(none)) != 0) {
        return CLI_END;
    }
    return cli_refuse(v->args, "%s: '%s' is not a version: give the 32 hex digits that 'shoal ls --versions' shows",
                      v->args->command->name, v->text);
}

int names_read_fence(const struct cli_value *v) {
    struct name_fence *fence = v->field;
    const char *colon = strrchr(v->text, ':');
    if (fence->token != 0) {
        return cli_refuse(v->args, "%s: give --fence only once: a name has one guard", v->args->command->name);
    }
    if (strcmp(v->text, "none") == 0) {
        fence->token = SHOAL_FENCE_NONE;
        return CLI_END;
    }

    int size = 0;
    if (colon) {
        size = snprintf(fence->lock, sizeof(fence->lock), "%.*s", (int)(colon - v->text), v->text);
    }
    if (size <= 0 || size > NAMES_LOCK_MAX || parse_count(colon + 1, 1, INT64_MAX, &fence->token) != 0) {
        return cli_refuse(v->args, "%s: '%s' is not LOCK:TOKEN: under 'shoal lock', use \"$SHOAL_LOCK:$SHOAL_FENCE\"",
                          v->args->command->name, v->text);
    }
    return CLI_END;
}

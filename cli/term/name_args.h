/* Stored names on the command line. They are checked before the node is asked, so that a mistake is a usage error.
 *
 * One rule holds for all commands. A name is BUCKET/KEY, or KEY alone in bucket default, and may start with "s3://"
 * or "shoal://". Where a command expects a folder, the final slash is optional, so a single word is a bucket.
 *
 * Unless stated otherwise, the functions return CLI_END, or refuse with CLI_STOP. */
#ifndef SHOAL_NAMES_H
#define SHOAL_NAMES_H

#include "cli/lib/shoal.h"
#include "cli/term/options.h"

#define NAMES_TEXT_SIZE (SHOAL_NAME_MAX + 2)

#define NAMES_LOCK_MAX 91 /* the name of its space has 96 bytes at most */

struct name_fence {
    char lock[NAMES_LOCK_MAX + 1];
    uint64_t token; /* 0: none was given */
};

const char *names_without_scheme(const char *text);
bool names_has_scheme(const char *text);
/* Whether the text is "." or "..", or starts with "/", "./" or "../". No bucket has such a name. */
bool names_is_local(const char *text);
bool names_is_bucket(const char *word, size_t size);
void names_bucket(const char *name, char out[SHOAL_BUCKET_MAX + 1]);
/* Returns the name without a leading "default/". */
const char *names_key(const char *name);
/* Refuses the operands before the last one if two of them have the same last part. */
int names_check_distinct(struct cli_args *args);

/* On Windows, a typed backslash means a slash, so these refuse it with the right spelling. The first takes a name that
 * is stored with one, and asks the node for that. names_read calls it. */
int names_check_backslash(struct cli_args *args, const char *text);
int names_refuse_backslash(struct cli_args *args, const char *text);
/* The same for a name that is about to be written. */
int names_check_destination(struct cli_args *args, const char *text);
/* Returns the text with slashes if a backslash in it probably means one, and otherwise NULL. */
const char *names_with_slashes(const char *text, char out[NAMES_TEXT_SIZE]);

/* *ret_name points into `text`. */
int names_check(struct cli_args *args, const char *text, const char **ret_name);
/* The same, but refuses a folder. `remedy` ends that error message. */
int names_check_file(struct cli_args *args, const char *text, const char *remedy, const char **ret_name);
/* Writes a name or prefix in its stored form: without its scheme, and with raw bytes escaped (name_escape.h). */
int names_read(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]);
/* The same for the whole name of something stored, which it also checks. *ret_name points into `out`. */
int names_read_stored(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE], const char **ret_name);
/* As names_read for a folder, which gets its final slash. */
int names_read_folder(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]);
/* The same for a folder that is only read. A single word that is no bucket with names in it may be a folder in bucket
 * default, where "put -r DIRECTORY" stores. Asks the node. */
int names_find_folder(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]);
/* The same for the prefix of a listing. A single word that starts no name in bucket default may be a bucket. */
int names_find_prefix(struct cli_args *args, const char *text, char out[NAMES_TEXT_SIZE]);
/* Returns true if a current name starts with the prefix. Asks the node. */
bool names_exist(const struct cli_args *args, const char *prefix);
/* The same, but an old version counts too. */
bool names_have_versions(const struct cli_args *args, const char *prefix);
/* Returns true if a file has the name of this folder, a folder that of this file, or a folder in bucket default
 * that of this bucket. Asks the node. */
bool names_exist_as_other_kind(const struct cli_args *args, const char *name);
/* Returns true for a destination that ends in a slash or is "s3://BUCKET". */
bool names_is_folder(const char *text);
/* The size of the first folder of a listed name below the prefix, or 0 if it lies directly in the prefix. */
size_t names_folder_size(const char *prefix, const char *name);
/* Warns of a new name that get -r refuses because it leads out of its folder. */
void names_warn_of_dots(const char *name);
/* Warns if a file was stored under a typed name that is also the name of a bucket. Returns true if it has. */
bool names_warn_of_bucket(struct shoal *s, const char *name);
/* Whether the bucket of a name has a quota. It returns true if the swarm does not respond in time. */
bool names_bucket_has_quota(struct shoal *s, const char *name);
/* After an empty listing, prints a note on a terminal, or if the user has probably meant another name. Asks the node.
 */
void names_explain_empty(const struct cli_args *args, const char *prefix);
/* After a listing of bucket default on a terminal, prints a note if there are other buckets. Asks the node. */
void names_note_other_buckets(const struct cli_args *args);
/* On a terminal, prints a note if the only entry of a listing is the folder that `prefix` names without its slash. */
void names_note_sole_entry(const struct cli_args *args, const char *prefix, const char *entry);
/* Prints the error and returns CLI_NOT_FOUND. */
int names_report_empty_folder(const struct cli_args *args, const char *folder);
/* Reads a version into an output that starts as zeros, and refuses a second one. */
cli_reader names_read_version;
#define NAMES_VERSION(S, f) CLI_FIELD(names_read_version, struct shoal_version, S, f)
/* The same for --fence LOCK:TOKEN. */
cli_reader names_read_fence;
#define NAMES_FENCE_OPTION(S, f)                                                       \
    "fence", 0, "LOCK:TOKEN",                                                          \
        "Fail if LOCK has since been given a newer fencing token (see 'shoal lock'). " \
        "'--fence none' removes the name's guard.",                                    \
        CLI_FIELD(names_read_fence, struct name_fence, S, f)

#endif

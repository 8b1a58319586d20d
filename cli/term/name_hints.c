/* Guesses the intention behind a name from its spelling, from the local files, and from similar stored names. */
#include "cli/term/name_hints.h"

#include <ctype.h>
#include <limits.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "cli/term/connect.h"
#include "cli/term/name_search_internal.h"
#include "cli/term/shell_text.h"
#include "node/base/name_escape.h"
#include "node/system/libc.h"

#define URL_SIZE (NAMES_TEXT_SIZE + sizeof("shoal://default/"))

/* Returns S_IFREG, S_IFDIR and so on, or 0. */
static mode_t local_type(const char *path) {
    struct stat st;
    return stat(path, &st) == 0 ? st.st_mode & S_IFMT : 0;
}

static bool starts_with_local_directory(const char *name) {
    char first[PATH_MAX];
    (void)snprintf(first, sizeof(first), "%.*s", (int)strcspn(name, "/"), name);
    return local_type(first) == S_IFDIR;
}

static size_t size_without_slash(const char *name) {
    const size_t size = strlen(name);
    return size > 0 && name[size - 1] == '/' ? size - 1 : size;
}

static bool is_same_but_for_slash(const char *a, const char *b) {
    return size_without_slash(a) == size_without_slash(b) && strncmp(a, b, size_without_slash(a)) == 0;
}

static const char *put_verb(const char *path) {
    return local_type(path) == S_IFDIR ? "put -r" : "put";
}

/* Changes the start of the name into the most similar bucket name. Returns false if that is invalid or has no slash. */
static bool make_bucket_valid(char *name) {
    const size_t size = strcspn(name, "/");
    for (size_t i = 0; i < size; i++) {
        name[i] = (char)(name[i] == '_' || name[i] == ' ' ? '-' : tolower((unsigned char)name[i]));
    }
    return name[size] == '/' && names_is_bucket(name, size);
}

/* Translates the "docs:" or "me@docs:a.txt" of scp and rclone into "docs/" or "docs/a.txt". Returns false for any other
 * name, also for one with a time, a number or a sentence after its colon. */
static bool respell_remote(const char *name, char out[NAMES_TEXT_SIZE]) {
    const size_t size = strcspn(name, ":/ ");
    if (name[size] != ':') {
        return false;
    }
    const char *path = name + size + 1;
    if (path[strspn(path, "./~")] == '\0') {
        path = "";
    }
    if (strpbrk(path, ":/") || isdigit((unsigned char)path[0]) || path[0] == ' ') {
        return false;
    }
    const char *at = memrchr(name, '@', size);
    const char *host = at ? at + 1 : name;
    (void)snprintf(out, NAMES_TEXT_SIZE, "%.*s/%s", (int)(name + size - host), host, path);
    return make_bucket_valid(out);
}

/* The same for the destination of a file, which gets a final slash if it resembles a folder. */
static bool respell_destination(const char *source, const char *destination, char out[NAMES_TEXT_SIZE]) {
    if (strchr(sys_base_name(source), ':') || !respell_remote(destination, out)) {
        return false;
    }
    const size_t size = strlen(out);
    if (hint_resembles_folder(source, out)) {
        (void)snprintf(out + size, NAMES_TEXT_SIZE - size, "/");
    }
    return true;
}

/* ---- errors ------------------------------------------------------------------------------------------------------ */

static bool hint_at_upload(const struct cli_args *args, const char *name, char out[HINT_SIZE]) {
    char meant[NAMES_TEXT_SIZE];
    if (args->command != &command_cp && args->command != &command_mv) {
        return false;
    }
    for (int i = 0; i + 1 < args->operand_count; i++) {
        const char *path = args->operands[i];
        const bool is_named = is_same_but_for_slash(path, name) || is_same_but_for_slash(path, names_key(name));
        const char *destination = args->operands[args->operand_count - 1];
        const bool is_remote = respell_destination(path, destination, meant);
        if ((is_named || is_remote) && local_type(path) != 0) {
            (void)snprintf(out, HINT_SIZE, "; %s; to upload: %s",
                           args->command == &command_cp ? "a local path starts with ./ in cp"
                                                        : "mv takes only stored names",
                           SHELL_RETRY(args, put_verb(path), path, is_remote ? meant : destination));
            return true;
        }
    }
    return false;
}

bool hint_needs_r_for_folders(const struct cli_command *command) {
    return command == &command_get || command == &command_cp || command == &command_mv || command == &command_rm ||
           command == &command_undo;
}

static const char *advice_on_kind(const struct cli_args *args, const char *name, const char *nearest) {
    if (names_is_folder(name) == names_is_folder(nearest) || !hint_needs_r_for_folders(args->command)) {
        return "";
    }
    return names_is_folder(nearest) ? ", a folder: give -r" : ", a file: omit -r";
}

static bool hint_at_nearest(const struct cli_args *args, const char *name, size_t edits_max,
                            char nearest[NAMES_TEXT_SIZE], char out[HINT_SIZE]) {
    char meant[NAMES_TEXT_SIZE];
    bool is_found = name_search(args, name, edits_max, nearest);
    if (!is_found && respell_remote(name, meant)) {
        is_found = name_search(args, meant, edits_max, nearest);
    }
    if (!is_found) {
        return false;
    }
    if (strcmp(strchr(name, '/') ? nearest : names_key(nearest), name) == 0) {
        return false; /* Only a version is missing, or the folder is empty. */
    }
    (void)snprintf(out, HINT_SIZE, "; the nearest name is %s%s", SHELL_WORD(nearest),
                   advice_on_kind(args, name, nearest));
    return true;
}

/* Returns NULL for a command without --only. A pattern also selects whole folders, so a removal is shown first. */
static const char *selecting_verb(const struct cli_args *args) {
    if (args->command == &command_rm) {
        return cli_given(args, "dry-run") ? "rm -r --only" : "rm -n -r --only";
    }
    if (args->command == &command_get) {
        return "get -r --only";
    }
    if (args->command == &command_cp || args->command == &command_mv) {
        return args->command == &command_cp ? "cp -r --only" : "mv -r --only";
    }
    if (args->command == &command_du) {
        return "du --only";
    }
    return args->command == &command_ls ? "ls --only" : NULL;
}

/* The pattern is anchored, because a shell's '*' does not reach into other folders either. */
static bool hint_at_pattern(const struct cli_args *args, const char *name, char out[HINT_SIZE]) {
    char folder[NAMES_TEXT_SIZE] = "default/", pattern[NAMES_TEXT_SIZE + 1];
    const char *star = strchr(name, '*'), *directory = NULL;
    if (!star || args->operand_count == 0) {
        return false;
    }
    const char *slash = memrchr(name, '/', (size_t)(star - name));
    if (slash) {
        (void)snprintf(folder, sizeof(folder), "%.*s", (int)(slash + 1 - name), name);
        name = slash + 1;
    }
    const bool may_have_added_slash = strchr(args->operands[0], '*') && !names_is_folder(args->operands[0]);
    const size_t size = may_have_added_slash ? size_without_slash(name) : strlen(name);
    (void)snprintf(pattern, sizeof(pattern), "/%.*s", (int)size, name);
    if (args->command == &command_get || args->command == &command_cp || args->command == &command_mv) {
        directory = args->operand_count > 1 ? args->operands[args->operand_count - 1] : ".";
    }

    const char *verb = selecting_verb(args);
    if (!verb || cli_given(args, "only")) { /* A second --only would select more files, not fewer. */
        (void)snprintf(out, HINT_SIZE, "; a name is not a pattern; to list the matches: %s",
                       SHELL_COMMAND(args, "ls --only", pattern, folder));
        return true;
    }
    const bool adds_dry_run = args->command == &command_rm && !cli_given(args, "dry-run");
    (void)snprintf(out, HINT_SIZE, "; a name is not a pattern; to %s: %s",
                   adds_dry_run ? "list the matches, or without -n to remove them" : "select files",
                   SHELL_RETRY(args, verb, pattern, folder, directory));
    return true;
}

bool hint_for_missing(const struct cli_args *args, const char *name, char out[HINT_SIZE]) {
    char nearest[NAMES_TEXT_SIZE];
    out[0] = '\0';
    if (hint_at_upload(args, name, out)) {
        return true;
    }
    const bool has_nearest = hint_at_nearest(args, name, NAME_SEARCH_EDITS, nearest, out);
    if (has_nearest && strchr(nearest, '*')) {
        return true; /* The '*' belongs to a stored name. */
    }
    return hint_at_pattern(args, name, out) || has_nearest;
}

/* Skips the start of a local path, or the "remote:" of rclone and scp. */
static const char *skip_foreign_start(const char *name) {
    const size_t size = strcspn(name, ":/");
    if (name[size] == ':') {
        name += size + 1;
    }
    return name + strspn(name, "./");
}

static bool hint_at_valid_bucket(const char *name, char out[HINT_SIZE]) {
    char valid[NAMES_TEXT_SIZE];
    (void)snprintf(valid, sizeof(valid), "%s", name);
    if (!make_bucket_valid(valid)) {
        return false;
    }
    (void)snprintf(out, HINT_SIZE, "; a valid name is %s", SHELL_WORD(valid));
    return true;
}

/* The name may be a destination, so a file that is merely similar is not offered: it would be replaced. */
bool hint_for_invalid(const struct cli_args *args, const char *name, char out[HINT_SIZE]) {
    char meant[NAMES_TEXT_SIZE], nearest[NAMES_TEXT_SIZE];
    out[0] = '\0';
    if (!name_is_plain(name) || names_is_bucket(name, strcspn(name, "/"))) {
        return false;
    }
    if (hint_at_upload(args, name, out)) {
        return true;
    }
    const char *native = respell_remote(name, meant) ? meant : skip_foreign_start(name);
    if (hint_at_nearest(args, native, 0, nearest, out)) {
        return true;
    }
    return hint_at_valid_bucket(native, out);
}

/* The name of a missing version may be right, although no current file has it. */
static bool wants_old_version(const struct cli_args *args) {
    if (args->command == &command_get) {
        return cli_given(args, "version at");
    }
    if (args->command == &command_stat || args->command == &command_rm) {
        return cli_given(args, "version");
    }
    return args->command == &command_undo;
}

int hint_report(const struct cli_args *args, const char *name, const struct shoal_op *op, int status) {
    char hint[HINT_SIZE];
    if (status != SHOAL_ERR_NOT_FOUND || wants_old_version(args) || !hint_for_missing(args, name, hint)) {
        return cli_report(op, status);
    }
    cli_error("%s %s: no such file%s", args->command->name, SHELL_WORD(name), hint);
    return CLI_NOT_FOUND;
}

/* ---- refusals ---------------------------------------------------------------------------------------------------- */

static size_t parent_size(const char *path) {
    size_t size = size_without_slash(path);
    while (size > 0 && path[size - 1] != '/') {
        size--;
    }
    return size;
}

/* Whether a shell pattern could have produced both words. */
static bool are_local_siblings(const char *a, const char *b) {
    if (strcmp(a, b) == 0 || a[0] == '.' || names_is_folder(a) != names_is_folder(b)) {
        return false;
    }
    if (strcmp(a, b) > 0 && strcasecmp(a, b) > 0) {
        return false; /* A shell sorts its matches. */
    }
    if (parent_size(a) != parent_size(b) || strncmp(a, b, parent_size(a)) != 0) {
        return false;
    }
    return local_type(a) != 0 && local_type(a) == local_type(b);
}

/* Spells an operand so that it can only be a stored name. */
static const char *url_of(const struct cli_args *args, const char *name, char out[URL_SIZE]) {
    const bool has_bucket = strchr(name, '/') || cli_given(args, "recursive");
    (void)snprintf(out, URL_SIZE, "shoal://%s%s", has_bucket ? "" : "default/", name);
    return out;
}

/* With -r, the destination is a folder, and a colon makes that invalid anyway. */
static int refuse_colon(struct cli_args *args, const char *verb, const char *source, const char *destination) {
    char meant[NAMES_TEXT_SIZE], typed_url[URL_SIZE], meant_url[URL_SIZE];
    if (cli_given(args, "recursive") || !respell_destination(source, destination, meant)) {
        return CLI_END;
    }
    return cli_refuse(args,
                      "%s: a bucket ends with a slash, not a colon; for a file named %s, write %s; for the bucket: %s",
                      args->command->name, SHELL_WORD(destination), SHELL_WORD(url_of(args, destination, typed_url)),
                      SHELL_RETRY(args, verb, source, url_of(args, meant, meant_url)));
}

int hint_check_put(struct cli_args *args, const char *source, const char *destination) {
    char url[URL_SIZE];
    if (strcmp(source, "-") == 0) {
        return CLI_END; /* Standard input has no name to keep, so its destination is meant as typed. */
    }
    if (refuse_colon(args, "put", source, destination) == CLI_STOP) {
        return CLI_STOP;
    }
    if (names_is_local(destination) && !strchr(destination, '/') && !cli_given(args, "recursive")) {
        return cli_refuse(
            args, "put: the swarm has no current folder; for a file named %s, write %s; to keep its name: %s",
            SHELL_WORD(destination), SHELL_WORD(url_of(args, destination, url)), SHELL_RETRY(args, "put", source));
    }
    if (!are_local_siblings(source, destination)) {
        return CLI_END;
    }
    return cli_refuse(args,
                      "put: %s could be a second source or a stored name; for the name, write %s; to store both: %s",
                      SHELL_WORD(destination), SHELL_WORD(url_of(args, destination, url)),
                      SHELL_RETRY(args, put_verb(source), source, destination, "default/"));
}

static bool may_be_local_source(const char *source) {
    return !names_has_scheme(source) && (strcmp(source, "-") == 0 || local_type(source) != 0);
}

/* As in "cp a.txt docs/". */
static bool resembles_upload(const char *source, const char *destination) {
    return may_be_local_source(source) && !strchr(source, '/') && strchr(destination, '/');
}

/* Beside a URL, aws and s5cmd take any other word for a path, and create its directory. Without a URL, the doubt must
 * be stronger, because a bucket often has a local copy of the same name. A file without a slash would leave its bucket
 * for "default", which may have other readers. */
static bool may_be_download(const struct cli_args *args, const char *source, const char *destination) {
    if (names_has_scheme(destination)) {
        return false;
    }
    if (names_has_scheme(source) || strcmp(destination, "-") == 0) {
        return true;
    }
    if (!cli_given(args, "recursive") && strchr(source, '/') && !strchr(destination, '/')) {
        return true;
    }
    return starts_with_local_directory(destination) && !starts_with_local_directory(source);
}

/* mv never uploads, so "put a.txt" and then "mv a.txt docs/" has only one meaning. */
static bool may_be_upload(const struct cli_args *args, const char *source, const char *destination) {
    if (names_has_scheme(destination)) {
        return may_be_local_source(source);
    }
    return (args->command == &command_cp || args->operand_count > 2) && resembles_upload(source, destination);
}

static int refuse_local_or_stored(struct cli_args *args, const char *operand, const char *purpose, const char *verb) {
    char url[URL_SIZE];
    if (args->operand_count > 2) {
        return cli_refuse(args,
                          "%s: %s could be local or stored: use 'shoal %s' with these arguments, or start the stored "
                          "names with shoal://",
                          args->command->name, SHELL_WORD(operand), verb);
    }
    return cli_refuse(args, "%s: %s could be local or stored; for the stored name, write %s; to %s%s: %s",
                      args->command->name, SHELL_WORD(operand), SHELL_WORD(url_of(args, operand, url)), purpose,
                      args->command == &command_mv ? " a copy" : "",
                      SHELL_RETRY(args, verb, args->operands[0], args->operands[1]));
}

int hint_check_copy(struct cli_args *args) {
    const char *first = args->operands[0], *destination = args->operands[args->operand_count - 1];
    const bool uploads = args->command == &command_cp && may_be_local_source(first);
    if (refuse_colon(args, uploads ? "put" : args->command->name, first, destination) == CLI_STOP) {
        return CLI_STOP;
    }
    for (int i = 0; i + 1 < args->operand_count; i++) {
        const char *source = args->operands[i];
        if (may_be_upload(args, source, destination)) {
            return refuse_local_or_stored(args, source, "upload", put_verb(source));
        }
        if (may_be_download(args, source, destination)) {
            return refuse_local_or_stored(args, destination, "download",
                                          cli_given(args, "recursive") ? "get -r" : "get");
        }
    }
    return CLI_END;
}

/* ---- warnings ---------------------------------------------------------------------------------------------------- */

bool hint_resembles_folder(const char *source, const char *destination) {
    return !names_is_folder(destination) && strchr(sys_base_name(source), '.') &&
           !strchr(sys_base_name(destination), '.');
}

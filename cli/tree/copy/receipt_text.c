/* Prints a command's closing line on standard error. A command to paste always comes last. */
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "cli/term/format.h"
#include "cli/term/parse.h"
#include "cli/term/shell_text.h"
#include "cli/tree/copy/receipt.h"
#include "crypto/digest.h"
#include "crypto/minmax.h"

static const char *plural(uint64_t count) {
    return count == 1 ? "" : "s";
}

/* Returns false if the line is complete, or is not shown. */
static bool begin_line(const struct receipt *r, const char *verb, uint64_t files) {
    if (!r->is_shown || files + r->kept == 0) {
        return false;
    }
    fflush(stdout);
    if (cli_given(r->args, "dry-run")) {
        const bool may_mean_no_clobber = r->args->command == &command_get && !cli_given(r->args, "no-clobber");
        fprintf(stderr, "dry run: nothing was changed%s\n",
                may_mean_no_clobber ? " (--no-clobber fetches, and keeps local files)" : "");
        return false;
    }
    fprintf(stderr, "%s %" PRIu64 " file%s", verb, files, plural(files));
    return true;
}

static bool keeps_nothing(const struct receipt *r) {
    return r->has_retention && r->undo_ms == 0;
}

static void print_listing(const struct receipt *r, const char *place) {
    fprintf(stderr, "; to list the kept versions: %s", SHELL_COMMAND(r->args, "ls --versions", place));
}

static void print_undo(const struct receipt *r, const char *place, const char *back) {
    const char *names[RECEIPT_NAMES_MAX + 1] = {0};
    char version[HEX_SIZE(VERSION_SIZE)], verb[sizeof("undo --version ") + sizeof(version)] = "undo";
    if (keeps_nothing(r)) {
        fputs(r->is_automatic ? "; the disks are too full for old versions" : "; the bucket keeps no old versions",
              stderr);
        return;
    }
    if (r->replaced == 1 && r->brief_fate == RECEIPT_BRIEF_SKIPPED) {
        fputs(", which was only just stored and is not kept", stderr);
    }
    const bool is_kept = r->skips_no_version || (r->replaced == 1 && r->brief_fate == RECEIPT_BRIEF_KEPT);
    const bool may_be_skipped = r->has_brief_version && !is_kept;
    const bool needs_move = r->args->command == &command_mv && !back; /* An undo would replace the moved files. */
    if (may_be_skipped || needs_move) {
        print_listing(r, place);
        return;
    }
    if (r->replaced > (r->has_brief_version ? 1 : RECEIPT_NAMES_MAX)) {
        fputs("; 'shoal undo NAME...' restores them", stderr);
        if (place) {
            print_listing(r, place);
        }
        return;
    }

    if (r->has_brief_version) {
        hex_encode(r->brief_version.bytes, VERSION_SIZE, version);
        (void)snprintf(verb, sizeof(verb), "undo --version %s", version);
    }
    for (size_t i = 0; i < r->replaced; i++) {
        names[i] = r->replaced_names[i];
    }
    fprintf(stderr, "; to restore: %s%s%s", back ? back : "", back ? " && " : "",
            shell_command(&(struct shell_text){0}, r->args, verb, names));
}

static void warn_of_similar_bucket(const struct receipt *r, const char *place) {
    char meant[3 * NAMES_TEXT_SIZE];
    if (!r->is_new_bucket || r->similar_bucket[0] == '\0') {
        return;
    }
    (void)snprintf(meant, sizeof(meant), "%s%s", r->similar_bucket, place + strcspn(place, "/"));
    cli_warning("the bucket '%s' is new; if you meant '%s': %s", r->bucket, r->similar_bucket,
                SHELL_COMMAND(r->args, names_is_folder(place) ? "mv -r --if-absent" : "mv --if-absent", place, meant));
}

void receipt_print_stored(const struct receipt *r, const char *verb, const char *place, const char *back) {
    warn_of_similar_bucket(r, place);
    if (!begin_line(r, verb, r->files)) {
        return;
    }
    fprintf(stderr, " %s %s%s%s", names_is_folder(place) ? "into" : "as", strchr(place, '/') ? "" : "default/",
            SHELL_WORD(place), r->is_new_bucket ? " (a new bucket)" : "");
    if (r->replaced > 0) {
        fprintf(stderr, "; replaced %s%" PRIu64, r->unknown > 0 ? "at least " : "", r->replaced);
        print_undo(r, place, back);
    } else {
        fputs(r->unknown == 0 ? "; replaced none" : "; replaced files were not counted", stderr);
        if (back) {
            fprintf(stderr, "; to undo: %s", back);
        }
    }
    fputc('\n', stderr);
}

void receipt_print_fetched(const struct receipt *r, const char *path) {
    if (!begin_line(r, "fetched", r->files)) {
        return;
    }
    fprintf(stderr, " to %s; ", SHELL_WORD(path));
    if (r->replaced > 0 && r->has_trash) {
        fprintf(stderr, "replaced %" PRIu64 " (%" PRIu64 " in the trash, %" PRIu64 " already stored)\n", r->replaced,
                r->trashed, saturating_sub(r->replaced, r->trashed));
    } else if (r->replaced > 0) {
        fprintf(stderr, "replaced %" PRIu64 " for good (--no-clobber keeps local files)\n", r->replaced);
    } else if (r->kept > 0) {
        fprintf(stderr, "kept %" PRIu64 " local file%s\n", r->kept, plural(r->kept));
    } else {
        fputs("replaced none\n", stderr);
    }
}

static void print_readable(const struct receipt *r) {
    char lasts[FORMAT_DURATION_MAX];
    if (!r->has_retention) {
        fputs("; still readable", stderr);
    } else if (r->undo_ms == SHOAL_FOREVER) {
        fputs("; readable without a time limit", stderr);
    } else {
        format_rough_duration(r->undo_ms, lasts);
        fprintf(stderr, "; readable for %s", lasts);
    }
    fputs(" (rm --now erases)", stderr);
}

static void print_folder_undo(const struct receipt *r, const char *folder, const char *removal) {
    if (removal[0] == '\0') {
        fprintf(stderr, "; to list what an undo would restore: %s", SHELL_COMMAND(r->args, "undo -rn", folder));
        return;
    }
    fprintf(stderr, "; to restore: %s", SHELL_COMMAND(r->args, "undo -r --removal", removal, folder));
}

void receipt_print_removed(const struct receipt *r, const char *folder, const char *removal, bool is_final) {
    if (r->is_shown && r->replaced == 0) {
        fputs("removed no file\n", stderr);
    }
    if (!begin_line(r, "removed", r->replaced)) {
        return;
    }
    if (folder) {
        fprintf(stderr, " from %s", SHELL_WORD(folder));
    }
    if (r->is_missing_bucket) {
        fprintf(stderr, "; the empty bucket '%s' is gone too", r->bucket);
    }
    if (is_final || (r->is_missing_bucket && !r->has_other_buckets)) {
        fputs("; this cannot be undone\n", stderr);
        return;
    }
    if (!keeps_nothing(r)) {
        print_readable(r);
    }
    if (folder && !keeps_nothing(r)) {
        print_folder_undo(r, folder, removal);
    } else {
        print_undo(r, NULL, NULL);
    }
    fputc('\n', stderr);
}

static bool is_named(const char *folder, const char *base) {
    const char *end = folder + strlen(folder) - 1, *start = end;
    while (start > folder && start[-1] != '/') {
        start--;
    }
    return (size_t)(end - start) == strlen(base) && strncasecmp(start, base, strlen(base)) == 0;
}

/* As in rsync, a source that ends in "/" or "." plainly stands for its content. */
void receipt_warn_of_mixing(const struct receipt *r, const char *typed_source, const char *target) {
    char inside[3 * NAMES_TEXT_SIZE];
    const char *base;
    if (!r->has_mixed_trees || parse_base_name(typed_source, &base) != 0 || is_named(target, base)) {
        return;
    }
    (void)snprintf(inside, sizeof(inside), "%s%s/", target, base);
    const char *remedy =
        r->args->command == &command_mv
            ? SHELL_WORD(inside)
            : SHELL_RETRY(r->args, r->args->command == &command_cp ? "cp -r" : "put -r", typed_source, inside);
    cli_warning("the content of %s is now mixed with other files in %s, and has replaced %s%" PRIu64
                "; for a folder of its own: %s",
                SHELL_WORD(typed_source), SHELL_WORD(target), r->unknown > 0 ? "at least " : "", r->replaced, remedy);
}

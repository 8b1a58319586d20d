/* Selects the versions that undo -r restores; see undo_folder.h. */
#include "cli/cmd/files/undo_folder.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cmd/files/removal_note.h"
#include "cli/term/format.h"
#include "cli/term/name_args.h"
#include "cli/term/shell_text.h"
#include "cli/tree/list/timed_listing.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define PAUSE_MS 750 /* Without a note, a pause of this length separates two removals. */
#define FIRST_CAPACITY 256

struct removed_name {
    uint64_t key, ended_ms; /* of its last version */
    bool is_directory;
    bool is_selected;
};

struct folder_undo {
    const struct cli_args *args;
    char folder[NAMES_TEXT_SIZE];
    struct removed_name *names; /* the last removed one first, once they are sorted */
    size_t count, capacity;
    struct key_set noted;    /* the keys in the note */
    struct key_set selected; /* at most one version of each name */
    char id[REMOVAL_ID_SIZE];
    /* The name whose versions are being listed: */
    char name[SHOAL_NAME_MAX + 1];
    bool is_removed, is_added;
};

static void add_name(struct folder_undo *u, const struct shoal_file *file) {
    if (u->count == u->capacity) {
        u->capacity = 2 * u->capacity + FIRST_CAPACITY;
        u->names = reallocarray(u->names, u->capacity, sizeof(*u->names));
        CHECK(u->names);
    }
    u->names[u->count++] = (struct removed_name){
        .key = removal_key(file), .ended_ms = file->ended_ms, .is_directory = names_is_folder(file->name)};
}

static void select_version(struct folder_undo *u, struct removed_name *name, uint64_t key) {
    name->is_selected = true;
    key_set_add(&u->selected, key);
}

/* The noted version need not be the last one, because the name may have been stored and removed again. */
static bool take_version(void *ctx, const struct shoal_file *file) {
    struct folder_undo *u = ctx;
    if (strcmp(u->name, file->name) != 0) {
        (void)snprintf(u->name, sizeof(u->name), "%s", file->name);
        u->is_removed = file->is_old;
        u->is_added = false;
    }
    if (!u->is_removed || file->is_marker) {
        return true;
    }
    if (!u->is_added) {
        add_name(u, file);
        u->is_added = true;
    }
    struct removed_name *name = &u->names[u->count - 1];
    const uint64_t key = removal_key(file);
    if (!name->is_selected && key_set_has(&u->noted, key)) {
        select_version(u, name, key);
    }
    return true;
}

static int compare_ends(const void *left, const void *right) {
    const struct removed_name *a = left, *b = right;
    return (a->ended_ms < b->ended_ms) - (a->ended_ms > b->ended_ms);
}

static int list_removed(struct folder_undo *u) {
    const struct listing_params versions = {
        .prefix = u->folder, .options.old_versions = true, .each = take_version, .ctx = u};
    u->count = 0;
    u->name[0] = '\0';
    TRY(timed_list(u->args, &versions, LISTING_NOW, NULL));
    if (u->count > 0) {
        qsort(u->names, u->count, sizeof(*u->names), compare_ends);
    }
    return CLI_DONE;
}

static int select_noted(struct folder_undo *u, const char *id) {
    if (!removal_note_read(id, &u->noted)) {
        cli_error("undo: removal %s has been undone, or was made by another user or machine; to list the last one: %s",
                  SHELL_WORD(id), SHELL_COMMAND(u->args, "undo -rn", u->folder));
        return CLI_NOT_FOUND;
    }
    (void)snprintf(u->id, sizeof(u->id), "%s", id);
    return list_removed(u);
}

static void select_since(struct folder_undo *u, uint64_t since_ms) {
    for (size_t i = 0; i < u->count && u->names[i].ended_ms >= since_ms; i++) {
        select_version(u, &u->names[i], u->names[i].key);
    }
}

/* Returns a time in the pause before the removal that ended with the name at `last`. */
static uint64_t find_start(const struct folder_undo *u, size_t last) {
    size_t first = last;
    while (first + 1 < u->count && u->names[first].ended_ms - u->names[first + 1].ended_ms < PAUSE_MS) {
        first++;
    }
    return saturating_sub(u->names[first].ended_ms, PAUSE_MS / 2);
}

/* Prints the latest removal of those that stay, with the command that lists its files. */
static void note_spared(const struct folder_undo *u) {
    char time[FORMAT_TIME_MAX], since[FORMAT_TIME_MAX];
    size_t files = 0, last = u->count;
    for (size_t i = 0; i < u->count; i++) {
        if (!u->names[i].is_selected) {
            files += !u->names[i].is_directory;
            last = MIN(last, i);
        }
    }
    if (files == 0) {
        return;
    }
    const uint64_t start_ms = find_start(u, last);
    format_time(u->names[last].ended_ms, time);
    (void)snprintf(since, sizeof(since), "@%" PRIu64 ".%03" PRIu64, start_ms / 1000, start_ms % 1000);
    cli_note("files of other removals stay removed (%zu); to list those of the last one, at %s: %s", files, time,
             SHELL_COMMAND(u->args, "undo -rn --since", since, u->folder));
}

static int select_last(struct folder_undo *u) {
    struct removal_note note;
    TRY(list_removed(u));
    if (u->count == 0) {
        return CLI_DONE;
    }
    if (!removal_note_find(u->names[0].key, &note)) {
        select_since(u, find_start(u, 0));
        return CLI_DONE;
    }
    if (note.kind == REMOVAL_MADE) {
        return select_noted(u, note.id);
    }
    return CLI_DONE; /* The last removal has been undone. */
}

/* A repeated command must not go on to the next older removal. */
static void remember_undo(const struct folder_undo *u) {
    struct removal_note spared = {.kind = REMOVAL_SPARED};
    uint64_t undone_ms = 0;
    for (size_t i = 0; i < u->count; i++) {
        if (u->names[i].is_selected) {
            undone_ms = MAX(undone_ms, u->names[i].ended_ms);
        } else if (u->names[i].ended_ms <= undone_ms) {
            removal_note_add(&spared, u->names[i].key);
        }
    }
    removal_note_close(&spared);
    if (u->id[0] != '\0') {
        removal_note_delete(u->id);
    }
}

/* A name that is stored again meanwhile stays as it is. */
static bool restore_selected(void *ctx, const struct shoal_file *file, bool first, bool gone,
                             struct shoal_change_options *out) {
    struct folder_undo *u = ctx;
    (void)first;
    out->if_absent = true;
    out->version = file->version;
    return gone && key_set_has(&u->selected, removal_key(file));
}

static int select_versions(struct folder_undo *u, const char *removal, const uint64_t *since_ms) {
    if (removal) {
        return select_noted(u, removal);
    }
    if (!since_ms) {
        return select_last(u);
    }
    TRY(list_removed(u));
    select_since(u, *since_ms);
    return CLI_DONE;
}

static int restore_folder(struct folder_undo *u, struct cli_args *args, struct batch_params params) {
    params.request = restore_selected;
    params.ctx = u;
    TRY(batch_run(args, &params));
    note_spared(u);
    if (!params.dry_run && u->selected.count > 0) {
        remember_undo(u);
    }
    return CLI_DONE;
}

int undo_folder(struct cli_args *args, const struct batch_params *params, const char *removal,
                const uint64_t *since_ms) {
    struct folder_undo u = {.args = args};
    if (names_read_folder(args, args->operands[0], u.folder) == CLI_STOP) {
        return args->exit;
    }
    int exit_code = select_versions(&u, removal, since_ms);
    if (exit_code == CLI_DONE) {
        exit_code = restore_folder(&u, args, *params);
    }
    key_set_clear(&u.noted);
    key_set_clear(&u.selected);
    free(u.names);
    return exit_code;
}

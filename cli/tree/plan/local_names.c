/* Assigns names in three rounds: those that exist, those that are free, and substitutes. */
#include "cli/tree/plan/local_names.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* Out of memory. */
#include <uthash.h>

#define RANKS 4

/* All spellings that the file system takes for one name. */
struct name_slot {
    char *key;
    const char *existing; /* the spelling in the directory, or NULL */
    bool is_wanted;       /* a stored entry has one of the spellings */
    const char *holder;   /* the stored name that has taken it, or NULL */
    UT_hash_handle hh;
};

struct name_table {
    const struct local_directory *directory;
    struct name_slot *slots;
};

static struct name_slot *slot_of(struct name_table *table, const char *name) {
    struct name_slot *slot;
    char *key = volume_name_key(&table->directory->volume, name);
    HASH_FIND_STR(table->slots, key, slot);
    if (slot) {
        free(key);
        return slot;
    }
    slot = calloc(1, sizeof(*slot));
    CHECK(slot);
    slot->key = key;
    HASH_ADD_KEYPTR(hh, table->slots, key, strlen(key), slot);
    return slot;
}

static void release_table(struct name_table *table) {
    struct name_slot *slot = table->slots;
    HASH_CLEAR(hh, table->slots);
    while (slot) {
        struct name_slot *next = slot->hh.next;
        free(slot->key);
        free(slot);
        slot = next;
    }
}

static bool exists(const struct name_table *table, const char *name) {
    return entries_find(&table->directory->existing, name, false) != NULL;
}

static void assign(struct name_slot *slot, struct local_name *name, const char *local, enum entry_naming naming) {
    slot->holder = name->stored;
    name->naming = naming;
    name->local = strdup(local);
    CHECK(name->local);
}

static void take_existing(struct name_table *table, struct local_name *name) {
    char substitute[NAME_MAX + 1];
    struct name_slot *slot = slot_of(table, name->stored);
    slot->is_wanted = true;
    if (exists(table, name->stored)) {
        assign(slot, name, name->stored, NAMING_OWN);
        return;
    }
    volume_substitute(name->stored, 0, substitute);
    name->had_substitute = exists(table, substitute);
}

/* An entry that has a substitute already comes last. A directory precedes a file, because more paths depend on it. */
static int rank_of(const struct local_name *name) {
    return (name->had_substitute ? 2 : 0) + (name->is_directory ? 0 : 1);
}

/* Beside a substitute, the other spelling is known to be another file: the last copy of a removed one, for example. */
static bool may_take_over(const struct local_directory *directory, const struct local_name *name,
                          const char *existing) {
    if (name->had_substitute && !directory->deletes_others) {
        return false;
    }
    return !directory->is_reserved || !directory->is_reserved(directory->ctx, name, existing);
}

static void take_free(struct name_table *table, struct local_name *name) {
    const struct local_directory *directory = table->directory;
    struct name_slot *slot = slot_of(table, name->stored);
    if (slot->holder || !volume_allows_name(&directory->volume, name->stored)) {
        return;
    }
    if (name->had_substitute && directory->keeps_substitutes) {
        return;
    }
    if (!slot->existing) {
        assign(slot, name, name->stored, NAMING_OWN);
    } else if (may_take_over(directory, name, slot->existing)) {
        assign(slot, name, slot->existing, NAMING_OLD_SPELLING);
    }
}

/* Each attempt that fails has met another name of the table, so the search ends. A file and a folder of
 * one name share their substitute, so that an upload finds the copy of either. */
static void take_substitute(struct name_table *table, struct local_name *name) {
    for (unsigned attempt = 0; !name->local; attempt++) {
        char substitute[NAME_MAX + 1];
        volume_substitute(name->stored, attempt, substitute);
        struct name_slot *slot = slot_of(table, substitute);
        const bool is_taken = slot->holder && strcmp(slot->holder, name->stored) != 0;
        if (is_taken || slot->is_wanted || (slot->existing && !exists(table, substitute))) {
            continue;
        }
        if (name->is_written || slot->existing) {
            assign(slot, name, substitute, NAMING_SUBSTITUTE);
        } else {
            assign(slot, name, name->stored, NAMING_OWN);
        }
    }
}

void local_names_assign(const struct local_directory *directory, struct local_name *names, size_t count) {
    struct name_table table = {.directory = directory};
    for (size_t i = 1; i < directory->existing.count; i++) {
        const char *existing = directory->existing.all[i]->path;
        slot_of(&table, existing)->existing = existing;
    }
    for (size_t i = 0; i < count; i++) {
        CHECK(!names[i].local);
        take_existing(&table, &names[i]);
    }
    for (int rank = 0; rank < RANKS; rank++) {
        for (size_t i = 0; i < count; i++) {
            if (!names[i].local && names[i].is_written && rank_of(&names[i]) == rank) {
                take_free(&table, &names[i]);
            }
        }
    }
    for (size_t i = 0; i < count; i++) {
        take_substitute(&table, &names[i]);
    }
    release_table(&table);
}

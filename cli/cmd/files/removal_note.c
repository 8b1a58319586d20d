/* Writes and reads the notes of removals; see removal_note.h. */
#include "cli/cmd/files/removal_note.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/state_home.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "node/base/codec.h"
#include "node/system/system.h"

#define NOTES_MAX 1000
#define ID_DIGITS 11
#define KEYS_PER_READ 1024

static const char *const suffixes[] = {[REMOVAL_MADE] = "", [REMOVAL_SPARED] = ".spared"};

/* The key changes when a version returns, so a note does not match its next removal. */
uint64_t removal_key(const struct shoal_file *file) {
    uint8_t numbers[2 * sizeof(uint64_t)];
    struct digest digest;
    put_u64(numbers, file->modified_ms);
    put_u64(numbers + sizeof(uint64_t), file->revision / SHOAL_RETURN_STEP);
    const struct digest_part parts[] = {{file->version.bytes, sizeof(file->version)}, {numbers, sizeof(numbers)}};
    digest_of_parts(parts, COUNT_OF(parts), &digest);
    return get_u64(digest.bytes);
}

static void find_path(const char *id, enum removal_kind kind, char out[PATH_MAX]) {
    state_home_find("removals", id, suffixes[kind], out);
}

static void add_ids(DIR *directory, struct key_set *ids) {
    for (const struct dirent *entry = readdir(directory); entry; entry = readdir(directory)) {
        if (strspn(entry->d_name, "0123456789abcdef") == ID_DIGITS) {
            key_set_add(ids, strtoull(entry->d_name, NULL, 16));
        }
    }
}

/* The oldest comes first. */
static struct key_set list_ids(void) {
    char path[PATH_MAX];
    struct key_set ids = {0};
    state_home_find("removals", "", "", path);
    DIR *directory = opendir(path);
    if (directory) {
        add_ids(directory, &ids);
        closedir(directory);
    }
    if (ids.count > 0) {
        key_set_sort(&ids);
    }
    return ids;
}

static void format_id(uint64_t id, char out[REMOVAL_ID_SIZE]) {
    (void)snprintf(out, REMOVAL_ID_SIZE, "%0*" PRIx64, ID_DIGITS, id);
}

static void delete_note(const char *id, enum removal_kind kind) {
    char path[PATH_MAX];
    find_path(id, kind, path);
    (void)unlink(path);
}

void removal_note_delete(const char *id) {
    delete_note(id, REMOVAL_MADE);
}

/* Returns the id for the next note, which follows all others even if the clock has gone back. */
static uint64_t make_space(void) {
    char id[REMOVAL_ID_SIZE];
    struct key_set ids = list_ids();
    uint64_t next = sys_wall_ms();
    for (size_t i = 0; i + NOTES_MAX <= ids.count; i++) {
        format_id(ids.keys[i], id);
        delete_note(id, REMOVAL_MADE);
        delete_note(id, REMOVAL_SPARED);
    }
    if (ids.count > 0 && ids.keys[ids.count - 1] >= next) {
        next = ids.keys[ids.count - 1] + 1;
    }
    key_set_clear(&ids);
    return next;
}

static void create_note(struct removal_note *note) {
    char path[PATH_MAX];
    const uint64_t first = make_space();
    for (uint64_t id = first; id < first + NOTES_MAX; id++) {
        format_id(id, note->id);
        find_path(note->id, note->kind, path);
        if (path[0] == '\0' || !sys_make_parents(path, 0700)) {
            break;
        }
        note->fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (note->fd >= 0) {
            return;
        }
        if (errno != EEXIST) {
            break;
        }
    }
    note->id[0] = '\0';
}

void removal_note_add(struct removal_note *note, uint64_t key) {
    uint8_t bytes[sizeof(key)];
    if (!note->has_begun) {
        note->has_begun = true;
        create_note(note);
    }
    put_u64(bytes, key);
    if (note->id[0] != '\0' && !sys_write_all(note->fd, bytes, sizeof(bytes))) {
        sys_close(note->fd);
        delete_note(note->id, note->kind);
        note->id[0] = '\0';
    }
}

void removal_note_close(struct removal_note *note) {
    if (note->id[0] != '\0') {
        sys_close(note->fd);
    }
}

static bool read_note(const char *id, enum removal_kind kind, struct key_set *out) {
    char path[PATH_MAX];
    uint8_t keys[KEYS_PER_READ][sizeof(uint64_t)];
    ssize_t size;
    find_path(id, kind, path);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    while ((size = sys_read_all(fd, keys, sizeof(keys))) > 0) {
        for (size_t i = 0; i < (size_t)size / sizeof(uint64_t); i++) {
            key_set_add(out, get_u64(keys[i]));
        }
    }
    sys_close(fd);
    return size == 0;
}

bool removal_note_read(const char *id, struct key_set *out) {
    return id[strspn(id, "0123456789abcdef")] == '\0' && read_note(id, REMOVAL_MADE, out);
}

static bool note_has(const char *id, enum removal_kind kind, uint64_t key) {
    struct key_set keys = {0};
    const bool has_key = read_note(id, kind, &keys) && key_set_has(&keys, key);
    key_set_clear(&keys);
    return has_key;
}

bool removal_note_find(uint64_t key, struct removal_note *out) {
    struct key_set ids = list_ids();
    bool is_found = false;
    for (size_t i = ids.count; i > 0 && !is_found; i--) {
        format_id(ids.keys[i - 1], out->id);
        out->kind = note_has(out->id, REMOVAL_MADE, key) ? REMOVAL_MADE : REMOVAL_SPARED;
        is_found = out->kind == REMOVAL_MADE || note_has(out->id, REMOVAL_SPARED, key);
    }
    key_set_clear(&ids);
    return is_found;
}

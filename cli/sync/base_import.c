/* Reads the state of releases up to 0.7.0. Each of its files has the name of the base with another suffix. Of the
 * list of compared files, only the time is imported. Without that of the cleared ones, a sync only holds more. */
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/sync/base_file.h"
#include "cli/tree/list/scan.h"
#include "crypto/check.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define ID_DIGITS (2 * (size_t)DIGEST_SIZE)
#define SET_HEAD_SIZE (DIGEST_SIZE + sizeof(uint64_t)) /* a digest of the rest, and a time; keys follow */

static void import_id(struct sync_base *base, enum base_kind kind, const char *text) {
    char digits[ID_DIGITS + 1];
    struct digest id;
    (void)snprintf(digits, sizeof(digits), "%.*s", (int)ID_DIGITS, text);
    const bool is_valid = hex_decode(digits, sizeof(id.bytes), id.bytes) == 0;
    base_put(base, kind, 0, id.bytes, is_valid ? sizeof(id.bytes) : 0);
}

static void import_hold(struct sync_base *base, const uint8_t *bytes, size_t size) {
    struct digest digest = {0};
    if (size > SET_HEAD_SIZE) {
        digest_of(bytes + DIGEST_SIZE, size - DIGEST_SIZE, &digest);
    }
    if (size <= SET_HEAD_SIZE || memcmp(digest.bytes, bytes, DIGEST_SIZE) != 0) {
        base_put(base, BASE_HOLDS_ALL, 0, "", 0);
        return;
    }
    for (size_t at = SET_HEAD_SIZE; at + sizeof(uint64_t) <= size; at += sizeof(uint64_t)) {
        base_put(base, BASE_HELD, get_u64(bytes + at), "", 0);
    }
}

static bool is_of_swarm(const char *suffix, const char *start, uint64_t *ret_key) {
    struct digest id;
    if (strncmp(suffix, start, strlen(start)) != 0 || hex_decode(suffix + strlen(start), DIGEST_SIZE, id.bytes) != 0) {
        return false;
    }
    *ret_key = get_u64(id.bytes);
    return true;
}

static void import_file(int folder, const char *name, struct sync_base *base) {
    const char *suffix = name + ID_DIGITS;
    struct stat st;
    uint64_t swarm;
    const size_t room = fstatat(folder, name, &st, 0) == 0 ? (size_t)st.st_size : 0;
    uint8_t *bytes = calloc(1, room + 1);
    CHECK(bytes);
    const size_t size = sys_read_file(folder, name, 0, bytes, room) == (ssize_t)room ? room : 0;
    if (suffix[0] == '\0') {
        import_id(base, BASE_MIRRORED_SWARM, (const char *)bytes);
    } else if (strcmp(suffix, ".last-swarm") == 0) {
        import_id(base, BASE_LAST_SWARM, (const char *)bytes);
    } else if (strcmp(suffix, ".hold") == 0) {
        import_hold(base, bytes, size);
    } else if (strcmp(suffix, ".compared") == 0 && size >= SET_HEAD_SIZE) {
        base_put(base, BASE_COMPARED, 1, &(const uint64_t){get_u64(bytes + DIGEST_SIZE)}, sizeof(uint64_t));
    } else if (is_of_swarm(suffix, ".halt-", &swarm)) {
        base_put(base, BASE_HALT, swarm, "", 0);
    } else if (is_of_swarm(suffix, ".cursor-", &swarm) && size == sizeof(struct shoal_cursor)) {
        base_put(base, BASE_CURSOR, swarm, bytes, size);
    } else if (is_of_swarm(suffix, ".bookmark-", &swarm) && size == sizeof(struct shoal_bookmark_token)) {
        base_put(base, BASE_BOOKMARK, swarm, bytes, size);
    }
    free(bytes);
}

static bool is_old_file(const char *name, const char *file) {
    return strncmp(name, sys_base_name(file), ID_DIGITS) == 0 && !strstr(name, BASE_SUFFIX);
}

void base_import(const char *file, bool moves, struct sync_base *base) {
    char copy[PATH_MAX];
    struct tree_entries names = {0};
    bool has_old_files = false;
    (void)snprintf(copy, sizeof(copy), "%s", file);
    const int folder = file[0] != '\0' ? open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    (void)scan_names(folder, &names);
    for (size_t i = 0; folder >= 0 && i < names.count; i++) {
        if (is_old_file(names.all[i]->path, file)) {
            import_file(folder, names.all[i]->path, base);
            has_old_files = true;
        }
    }
    const bool is_moved = has_old_files && moves && base_file_save(file, base);
    for (size_t i = 0; is_moved && i < names.count; i++) {
        if (is_old_file(names.all[i]->path, file)) {
            (void)unlinkat(folder, names.all[i]->path, 0);
        }
    }
    entries_release(&names);
    sys_close(folder);
}

/* Names and writes the files in $XDG_STATE_HOME/shoal/mirrors. */
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/mirror/state_internal.h"
#include "cli/term/state_home.h"
#include "node/system/paths.h"
#include "node/system/system.h"

/* Adds the components from last to first. The result is the same before and after the directory is created. */
static void add_directory(struct digest_state *key, const char *directory) {
    char given[PATH_MAX], real[PATH_MAX];
    (void)snprintf(given, sizeof(given), "%s", directory);
    for (char *path = given;; path = dirname(path)) {
        if (realpath(path, real)) {
            path = memcpy(given, real, strlen(real) + 1);
        }
        if (strcmp(path, "/") == 0 || strcmp(path, ".") == 0) {
            return;
        }
        if (path[0] != '\0' && path[sys_path_root_size(path)] == '\0') { /* a drive or a share */
            digest_add(key, path, strlen(path) + 1);
            return;
        }
        const char *name = basename(path);
        digest_add(key, name, strlen(name) + 1);
    }
}

/* A source that is a symbolic link stays the same source when it points to another directory. */
static void add_source_directory(struct digest_state *key, const char *directory) {
    char path[PATH_MAX];
    struct stat st;
    (void)snprintf(path, sizeof(path), "%s", directory);
    const char *name = basename(path); /* This also removes final slashes. */
    if (lstat(path, &st) != 0 || !S_ISLNK(st.st_mode)) {
        add_directory(key, directory);
        return;
    }
    digest_add(key, name, strlen(name) + 1);
    add_directory(key, dirname(path));
}

/* The source's login or data directory is no part of the name, because a rescue or a restore often changes it. */
static void format_file_name(const struct tree *source, const struct tree *target, char out[HEX_SIZE(DIGEST_SIZE)]) {
    struct digest_state key;
    struct digest digest;
    digest_begin(&key);
    if (source->swarm) {
        digest_add(&key, source->root, strlen(source->root) + 1);
    } else {
        add_source_directory(&key, source->root);
    }
    if (target->swarm) {
        const char *login = target->swarm->swarm ? target->swarm->swarm : "";
        digest_add(&key, target->root, strlen(target->root) + 1);
        digest_add(&key, login, strlen(login));
    } else {
        add_directory(&key, target->root);
    }
    digest_end(&key, &digest);
    hex_encode(digest.bytes, sizeof(digest.bytes), out);
}

void state_find_file(const struct tree *source, const struct tree *target, const char *suffix, char out[PATH_MAX]) {
    char name[HEX_SIZE(DIGEST_SIZE)];
    format_file_name(source, target, name);
    state_home_find("mirrors", name, suffix, out);
}

void state_find_swarm_file(const struct tree *source, const struct tree *target, const struct shoal_digest *swarm,
                           const char *kind, char out[PATH_MAX]) {
    char text[HEX_SIZE(DIGEST_SIZE)], suffix[NAME_MAX];
    hex_encode(swarm->bytes, sizeof(swarm->bytes), text);
    (void)snprintf(suffix, sizeof(suffix), ".%s-%s", kind, text);
    state_find_file(source, target, suffix, out);
}

bool state_is_absent(const char *file) {
    return access(file, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR || errno == EACCES);
}

bool state_write(const char *file, const void *bytes, size_t size) {
    char temporary[PATH_MAX + 16];
    const struct sys_file content = {.bytes = bytes, .size = size, .mode = 0600};
    if (file[0] == '\0') {
        errno = ENOENT;
        return false;
    }
    (void)snprintf(temporary, sizeof(temporary), "%s.%d", file, (int)getpid());
    if (!sys_make_parents(file, 0700) || !sys_replace_file(AT_FDCWD, temporary, file, &content)) {
        return false;
    }
    /* The directories may be new as well. An older one above them may be unreadable or read-only. */
    for (char *slash = strrchr(temporary, '/'); slash && slash != temporary; slash = strrchr(temporary, '/')) {
        *slash = '\0';
        (void)sys_sync_parent(AT_FDCWD, temporary);
    }
    return true;
}

bool state_read_id(const char *file, struct shoal_digest *out) {
    char text[ID_TEXT_SIZE] = "";
    if (sys_read_file(AT_FDCWD, file, 0, text, sizeof(text) - 1) < 0) {
        return false;
    }
    return hex_decode(text, sizeof(out->bytes), out->bytes) == 0;
}

bool state_write_id(const char *file, const struct shoal_digest *id) {
    char text[ID_TEXT_SIZE];
    hex_encode(id->bytes, sizeof(id->bytes), text);
    text[sizeof(text) - 1] = '\n';
    return state_write(file, text, sizeof(text));
}

bool state_has_other_id(const struct tree *source, const struct tree *target, const char *suffix,
                        const struct shoal_digest *id) {
    char file[PATH_MAX];
    struct shoal_digest known;
    state_find_file(source, target, suffix, file);
    return state_read_id(file, &known) && memcmp(&known, id, sizeof(known)) != 0;
}

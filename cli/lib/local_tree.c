/* Applies the rules of the tree commands to the paths of a local directory. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/core/remote.h"
#include "cli/lib/internal.h"
#include "cli/lib/shoal_tree.h"
#include "cli/tree/disk/node_guard.h"
#include "cli/tree/disk/secret_file.h"
#include "cli/tree/list/ignore_text.h"
#include "cli/tree/plan/own_names.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "node/system/libc.h"
#include "node/system/paths.h"
#include "node/system/system.h"

#define OPEN_DIRECTORY (O_PATH | O_DIRECTORY | O_CLOEXEC)

struct local_rules {
    struct local_rules *next;
    struct filter filter;
    char directory[]; /* to which the patterns refer: "", or with a final slash */
};

struct shoal_tree {
    struct node_guard guard;
    bool obeys_ignore_files;
    struct local_rules *rules;
    char root[];
};

/* A path of the tree, as the system needs it. */
struct local_path {
    const char *relative;
    char whole[PATH_MAX];
};

static int fail_for_memory(void) {
    return lib_set_error(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

static int locate(const struct shoal_tree *tree, const char *relative, struct local_path *out) {
    out->relative = relative;
    const int size = snprintf(out->whole, sizeof(out->whole), "%s%s%s", tree->root, relative[0] ? "/" : "", relative);
    if (size < 0 || (size_t)size >= sizeof(out->whole)) {
        return lib_set_error(ERR_INVALID, "%.100s...: the path is too long", out->whole);
    }
    return 0;
}

/* ---- data directories -------------------------------------------------------------------------------------------- */

static void init_guard(struct shoal *s, struct node_guard *out) {
    struct client_endpoint endpoints[CLIENT_ENDPOINTS_MAX];
    pthread_mutex_lock(&s->mutex);
    (void)client_endpoints(s->core, endpoints);
    pthread_mutex_unlock(&s->mutex);
    *out = (struct node_guard){0};
    if (!endpoints[0].remote) {
        node_guard_init(out, endpoints[0].address);
    }
}

/* Opens the directory, or the nearest one above it that exists. */
static int open_nearest(const char *directory) {
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s", directory);
    for (;;) {
        const int fd = open(path, OPEN_DIRECTORY);
        if (fd >= 0 || errno != ENOENT) {
            return fd;
        }
        char *slash = strrchr(path, '/');
        if (!slash || slash == path) {
            return open(slash ? "/" : ".", OPEN_DIRECTORY);
        }
        *slash = '\0';
    }
}

/* If the directory cannot be opened, the caller's own access reports why. */
static int refuse_data_directory(const struct node_guard *guard, const char *directory) {
    const int fd = open_nearest(directory);
    const bool is_of_node = fd >= 0 && node_guard_encloses(guard, fd);
    sys_close(fd);
    if (is_of_node) {
        return lib_set_error(ERR_INVALID, "%s belongs to the data directory of a Shoal node; choose another directory",
                             directory);
    }
    return 0;
}

int shoal_check_local_directory(struct shoal *s, const char *directory) {
    struct node_guard guard;
    if (!s || !directory) {
        return lib_set_error(ERR_INVALID, "shoal_check_local_directory: an argument is NULL");
    }
    init_guard(s, &guard);
    return refuse_data_directory(&guard, directory);
}

/* ---- ignore files ------------------------------------------------------------------------------------------------ */

/* The rules apply below the first `size` bytes of `directory`. */
static int add_text(struct shoal_tree *tree, const char *directory, size_t size, const char *shown, char *text) {
    struct filter_file_error refused;
    struct local_rules *rules = calloc(1, sizeof(*rules) + size + sizeof("/"));
    if (!rules) {
        return fail_for_memory();
    }
    if (size > 0) {
        *(char *)mempcpy(rules->directory, directory, size) = '/';
    }
    rules->filter.reads_as_windows = SYS_HAS_WINDOWS_PATHS;
    rules->next = tree->rules;
    tree->rules = rules;
    if (!ignore_text_compile(text, &rules->filter, &refused)) {
        return lib_set_error(ERR_INVALID, "%s:%zu: %s", shown, refused.line, refused.cause);
    }
    return 0;
}

static int read_rules(struct shoal_tree *tree, const struct local_path *directory, int fd, const char *name) {
    char shown[PATH_MAX + sizeof("/" IGNORE_OWN_PATH)];
    struct text text;
    int rc;
    (void)snprintf(shown, sizeof(shown), "%s/%s", directory->whole, name);
    const char *cause = ignore_text_read(fd, name, &text);
    if (cause) {
        rc = lib_set_error(ERR_INVALID, "%s: %s", shown, cause);
    } else {
        rc = add_text(tree, directory->relative, strlen(directory->relative), shown, text.bytes);
    }
    text_release(&text);
    return rc;
}

/* Returns 0 or an errno. */
static int look_for(int directory, const char *name) {
    struct stat st;
    return fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) == 0 ? 0 : errno;
}

static int enter_directory(struct shoal_tree *tree, const struct local_path *directory, int fd) {
    if (!tree->obeys_ignore_files) {
        return 0;
    }
    if (look_for(fd, IGNORE_SHARED_PATH) != ENOENT) {
        TRY(read_rules(tree, directory, fd, IGNORE_SHARED_PATH));
    }
    /* Another user's two-way sync keeps its state private. */
    const int error = look_for(fd, IGNORE_OWN_PATH);
    if (error == ENOENT || error == ENOTDIR || error == EACCES) {
        return 0;
    }
    return read_rules(tree, directory, fd, IGNORE_OWN_PATH);
}

int shoal_tree_add_rules(struct shoal_tree *tree, const char *path, const char *text, size_t size) {
    struct text decoded;
    int rc;
    if (!tree || !path || (!text && size > 0)) {
        return lib_set_error(ERR_INVALID, "shoal_tree_add_rules: an argument is NULL");
    }
    const char *slash = strrchr(path, '/');
    const char *cause = ignore_text_decode(text, size, &decoded);
    if (cause) {
        rc = lib_set_error(ERR_INVALID, "%s: %s", path, cause);
    } else {
        rc = add_text(tree, path, slash ? (size_t)(slash - path) : 0, path, decoded.bytes);
    }
    text_release(&decoded);
    return rc;
}

static bool is_ignored(const struct shoal_tree *tree, const char *path, bool is_directory) {
    for (struct local_rules *rules = tree->rules; rules; rules = rules->next) {
        const char *below = after_prefix(path, rules->directory);
        if (below && filter_judge(&rules->filter, below, is_directory) != FILTER_TAKEN) {
            return true;
        }
    }
    return false;
}

/* ---- paths ------------------------------------------------------------------------------------------------------- */

static int judge_directory(struct shoal_tree *tree, const struct local_path *path, int *ret_verdict) {
    struct stat st;
    int rc = 0;
    *ret_verdict = SHOAL_TREE_TAKEN;
    const int fd = open(path->whole, OPEN_DIRECTORY);
    if (fd < 0) {
        return errno == ENOENT || errno == ENOTDIR ? 0 : lib_file_failed("open", path->whole);
    }
    if (fstat(fd, &st) != 0) {
        rc = lib_file_failed("describe", path->whole);
    } else if (node_guard_matches(&tree->guard, fd, &st)) {
        *ret_verdict = SHOAL_TREE_NODE;
    } else {
        rc = enter_directory(tree, path, fd);
    }
    sys_close(fd);
    return rc;
}

static bool is_sync_state(const struct local_path *path) {
    char base[PATH_MAX + sizeof("/" TWO_WAY_BASE)];
    (void)snprintf(base, sizeof(base), "%s/" TWO_WAY_BASE, path->whole);
    return strcmp(sys_base_name(path->whole), TWO_WAY_HOME) == 0 && look_for(AT_FDCWD, base) == 0;
}

static bool holds_secret(const struct local_path *path) {
    struct stat st;
    return stat(path->whole, &st) == 0 && S_ISREG(st.st_mode) && secret_file_named(path->whole, (uint64_t)st.st_size);
}

int shoal_tree_judge(struct shoal_tree *tree, const char *path, bool is_directory, int *ret_verdict) {
    struct local_path local;
    if (!tree || !path || !ret_verdict) {
        return lib_set_error(ERR_INVALID, "shoal_tree_judge: an argument is NULL");
    }
    TRY(locate(tree, path, &local));
    if (is_ignored(tree, path, is_directory)) {
        *ret_verdict = SHOAL_TREE_IGNORED;
    } else if (is_sync_state(&local)) {
        *ret_verdict = SHOAL_TREE_SYNC_STATE;
    } else if (is_directory) {
        return judge_directory(tree, &local, ret_verdict);
    } else {
        *ret_verdict = holds_secret(&local) ? SHOAL_TREE_SECRET : SHOAL_TREE_TAKEN;
    }
    return 0;
}

int shoal_tree_open(struct shoal *s, const char *directory, bool obeys_ignore_files, struct shoal_tree **ret_tree) {
    int verdict;
    if (!s || !directory || !ret_tree) {
        return lib_set_error(ERR_INVALID, "shoal_tree_open: an argument is NULL");
    }
    struct shoal_tree *tree = calloc(1, sizeof(*tree) + strlen(directory) + 1);
    if (!tree) {
        return fail_for_memory();
    }
    memcpy(tree->root, directory, strlen(directory));
    tree->obeys_ignore_files = obeys_ignore_files;
    init_guard(s, &tree->guard);

    int rc = refuse_data_directory(&tree->guard, directory);
    if (rc == 0) {
        rc = shoal_tree_judge(tree, "", true, &verdict);
    }
    if (rc != 0) {
        shoal_tree_close(tree);
        return rc;
    }
    *ret_tree = tree;
    return 0;
}

void shoal_tree_close(struct shoal_tree *tree) {
    while (tree && tree->rules) {
        struct local_rules *rules = tree->rules;
        tree->rules = rules->next;
        filter_release(&rules->filter);
        free(rules);
    }
    free(tree);
}

/* Applies the rules of the tree commands to the paths of a local directory. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/core/link/remote.h"
#include "cli/lib/internal.h"
#include "cli/lib/shoal_tree.h"
#include "cli/tree/disk/node_guard.h"
#include "cli/tree/disk/secret_file.h"
#include "cli/tree/list/ignore_text.h"
#include "cli/tree/plan/own_names.h"
#include "crypto/errors.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define OPEN_DIRECTORY (O_PATH | O_DIRECTORY | O_CLOEXEC)

/* A path that raises a doubt, unless that line has an effect on a later one. */
struct doubtful_path {
    struct doubtful_path *next;
    struct ignore_doubt doubt;
    char path[];
};

struct shoal_tree {
    struct node_guard guard;
    bool obeys_ignore_files;
    struct ignore_set rules;
    struct doubtful_path *doubtful; /* the first for each line */
    char *misnamed;                 /* the first such file, or NULL */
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

/* Another user's two-way sync keeps its state private. */
static int read_rules(struct shoal_tree *tree, const struct local_path *directory, int fd, const char *name) {
    char path[PATH_MAX + sizeof("/" IGNORE_OWN_PATH)];
    struct ignore_file *file;
    (void)snprintf(path, sizeof(path), "%s%s%s", directory->relative, directory->relative[0] ? "/" : "", name);
    const int error = ignore_text_read(&tree->rules, path, fd, name, &file);
    if (error != 0 && (error != EACCES || ignore_is_rules_path(name))) {
        return lib_set_error(ERR_INVALID, "%s/%s: %s", directory->whole, name, ignore_text_strerror(error));
    }
    return file && file->mistake ? lib_set_error(ERR_INVALID, "%s/%s%s", directory->whole, name, file->mistake) : 0;
}

static int enter_directory(struct shoal_tree *tree, const struct local_path *directory, int fd) {
    if (!tree->obeys_ignore_files) {
        return 0;
    }
    TRY(read_rules(tree, directory, fd, IGNORE_SHARED_PATH));
    return read_rules(tree, directory, fd, IGNORE_OWN_PATH);
}

int shoal_tree_add_rules(struct shoal_tree *tree, const char *path, const char *text, size_t size) {
    if (!tree || !path || (!text && size > 0) || !ignore_is_rules_path(path)) {
        return lib_set_error(ERR_INVALID, "shoal_tree_add_rules: an argument is NULL, or the path has another name");
    }
    const struct ignore_file *file =
        ignore_text_add(&tree->rules, path, (struct ignore_content){text, size, NULL}, IGNORE_STORED);
    return file->mistake ? lib_set_error(ERR_INVALID, "%s%s", path, file->mistake) : 0;
}

/* A later upload would store the paths that only the local version ignores. */
static bool must_keep_rules(const struct shoal_tree *tree, const char *path) {
    const struct ignore_file *offered = ignore_set_find(&tree->rules, path, IGNORE_STORED);
    const struct ignore_file *own = ignore_set_find(&tree->rules, path, IGNORE_LOCAL);
    return offered && (offered->mistake || (own && !ignore_file_covers(offered, own)));
}

static int note_doubt(struct shoal_tree *tree, const char *path, bool is_directory) {
    struct ignore_doubt doubt;
    if (!tree->misnamed && !is_directory && ignore_set_why_misnamed(&tree->rules, path)) {
        tree->misnamed = strdup(path);
        return tree->misnamed ? 0 : fail_for_memory();
    }
    if (path[0] == '\0' || !ignore_set_doubts(&tree->rules, path, is_directory, &doubt)) {
        return 0;
    }
    for (const struct doubtful_path *known = tree->doubtful; known; known = known->next) {
        if (known->doubt.file == doubt.file && known->doubt.line == doubt.line) {
            return 0;
        }
    }
    struct doubtful_path *doubtful = malloc(sizeof(*doubtful) + strlen(path) + 1);
    if (!doubtful) {
        return fail_for_memory();
    }
    *doubtful = (struct doubtful_path){tree->doubtful, doubt};
    memcpy(doubtful->path, path, strlen(path) + 1);
    tree->doubtful = doubtful;
    return 0;
}

int shoal_tree_review(struct shoal_tree *tree) {
    char message[IGNORE_MESSAGE_SIZE];
    if (!tree) {
        return lib_set_error(ERR_INVALID, "shoal_tree_review: the tree is NULL");
    }
    if (tree->misnamed) {
        return lib_set_error(ERR_INVALID, "%s/%s: %s", tree->root, tree->misnamed,
                             ignore_set_why_misnamed(&(const struct ignore_set){0}, tree->misnamed));
    }
    for (const struct doubtful_path *doubtful = tree->doubtful; doubtful; doubtful = doubtful->next) {
        if (ignore_doubt_remains(&doubtful->doubt)) {
            ignore_doubt_describe(&doubtful->doubt, doubtful->path, message);
            return lib_set_error(ERR_INVALID, "%s/%s", tree->root, message);
        }
    }
    return 0;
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
    struct stat st;
    (void)snprintf(base, sizeof(base), "%s/" TWO_WAY_BASE, path->whole);
    return strcmp(sys_base_name(path->whole), TWO_WAY_HOME) == 0 && lstat(base, &st) == 0;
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
    if (tree->obeys_ignore_files) {
        TRY(note_doubt(tree, path, is_directory));
    }
    if (filter_judge(&tree->rules.head, path, is_directory) != FILTER_TAKEN || must_keep_rules(tree, path)) {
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
    ignore_text_name_root(&tree->rules, directory);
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
    if (!tree) {
        return;
    }
    while (tree->doubtful) {
        struct doubtful_path *doubtful = tree->doubtful;
        tree->doubtful = doubtful->next;
        free(doubtful);
    }
    ignore_set_release(&tree->rules);
    free(tree->misnamed);
    free(tree);
}

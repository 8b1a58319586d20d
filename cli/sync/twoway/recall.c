/* A directory remembers its folder and its swarm in a small base of their own, which outlasts doubt and corruption of
 * the large one. It names no command and has no secret. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "cli/sync/base_file.h"
#include "cli/sync/twoway/status_internal.h"

#define HOME_SWARM "swarm"

/* The keys of BASE_FOLDER in that file. The numbers are stored. */
enum recalled { RECALLED_FOLDER, RECALLED_LOGIN, RECALLED_DATA, RECALLED_PATTERNS, RECALLED_KINDS };

/* Follows the order of shoal_open_options. Credentials from the environment have no name. */
static const char *find_login(const struct cli_args *args, char out[PATH_MAX]) {
    const char *variable = getenv("SHOAL_SWARM");
    if (args->swarm) {
        return args->swarm;
    }
    if (variable && variable[0] != '\0') {
        return variable;
    }
    return !shoal_environment_is_remote() && shoal_login_names(out, PATH_MAX) == 1 ? out : NULL;
}

bool recall_save(const struct two_way *sync) {
    const struct cli_args *args = sync->params.folder->swarm;
    const char *texts[RECALLED_KINDS] = {sync->params.folder->root};
    char swarm[PATH_MAX];
    struct sync_base base;
    if (args->remote) {
        texts[RECALLED_LOGIN] = find_login(args, swarm);
    } else {
        texts[RECALLED_DATA] = realpath(args->dir, swarm);
    }
    texts[RECALLED_PATTERNS] = sync->has_patterns ? "" : NULL;
    (void)base_file_read(sync->home, HOME_SWARM, &base);
    for (enum recalled key = 0; key < RECALLED_KINDS; key++) {
        if (texts[key]) {
            base_put(&base, BASE_FOLDER, key, texts[key], strlen(texts[key]) + 1);
        } else {
            base_drop(&base, BASE_FOLDER, key);
        }
    }
    base.is_corrupt = true; /* The file is replaced atomically. */
    const bool is_saved = base.is_later || base_file_write(sync->home, HOME_SWARM, &base);
    base_release(&base);
    return is_saved;
}

static bool read_home_file(const char *directory, const char *name, struct sync_base *out) {
    char path[2 * PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/" TWO_WAY_HOME "/%s", directory, name);
    return base_file_read(AT_FDCWD, path, out);
}

static void copy_row(const struct sync_base *base, enum recalled key, char *out, size_t size) {
    const char *text = base_text(base, BASE_FOLDER, key);
    (void)snprintf(out, size, "%s", text ? text : "");
}

/* Release 0.8.0 has recorded only the folder. */
bool recall_read(const char *directory, struct recalled_folder *out) {
    struct sync_base base;
    const bool is_read = read_home_file(directory, HOME_SWARM, &base);
    if (!is_read && errno == ENOENT) {
        (void)read_home_file(directory, HOME_BASE, &base);
    }
    *out = (struct recalled_folder){0};
    copy_row(&base, RECALLED_FOLDER, out->folder, sizeof(out->folder));
    if (is_read) {
        copy_row(&base, RECALLED_LOGIN, out->login, sizeof(out->login));
        copy_row(&base, RECALLED_DATA, out->data, sizeof(out->data));
        out->has_patterns = base_has(&base, BASE_FOLDER, RECALLED_PATTERNS);
    }
    base_release(&base);
    const char *slash = strrchr(out->folder, '/');
    return slash && slash[1] == '\0';
}

/* Finds the files below $XDG_STATE_HOME; see state_home.h. */
#include "cli/term/state_home.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/system/paths.h"

void state_home_find(const char *folder, const char *name, const char *suffix, char out[PATH_MAX]) {
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    int size = -1;
    if (state && sys_path_root_size(state) > 0) {
        size = snprintf(out, PATH_MAX, "%s/shoal/%s/%s%s", state, folder, name, suffix);
    } else if (home && sys_path_root_size(home) > 0) {
        size = snprintf(out, PATH_MAX, "%s/.local/state/shoal/%s/%s%s", home, folder, name, suffix);
    }
    if (size < 0 || size >= PATH_MAX) {
        out[0] = '\0';
    }
}

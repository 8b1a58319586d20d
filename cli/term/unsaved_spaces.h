/* The spaces in which dashboards and two-way syncs keep their records. The records hold for one swarm, so backups leave
 * them out. */
#ifndef SHOAL_UNSAVED_SPACES_H
#define SHOAL_UNSAVED_SPACES_H

#include <stdbool.h>
#include <string.h>

#include "node/base/s3_config.h"

#define WEB_USED_LINKS_SPACE WEB_SPACES "logins"
#define WEB_SESSIONS_SPACE WEB_SPACES "sessions"
#define WEB_SHARES_SPACE WEB_SPACES "shares"
#define SYNC_SPACE_SUFFIX "/.shoal-sync"

static inline bool sync_is_space(const char *name) {
    const char *last = strrchr(name, '/');
    return last && strcmp(last, SYNC_SPACE_SUFFIX) == 0;
}

static inline bool is_unsaved_space(const char *name) {
    return strncmp(name, WEB_SPACES, strlen(WEB_SPACES)) == 0 || sync_is_space(name);
}

#endif

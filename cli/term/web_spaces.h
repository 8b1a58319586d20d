/* The spaces in which dashboards keep their records. The records hold for one swarm, so backups leave them out. */
#ifndef SHOAL_WEB_SPACES_H
#define SHOAL_WEB_SPACES_H

#include <stdbool.h>
#include <string.h>

#include "node/base/s3_config.h"

#define WEB_USED_LINKS_SPACE WEB_SPACES "logins"
#define WEB_SESSIONS_SPACE WEB_SPACES "sessions"
#define WEB_SHARES_SPACE WEB_SPACES "shares"

static inline bool is_web_space(const char *name) {
    return strncmp(name, WEB_SPACES, strlen(WEB_SPACES)) == 0;
}

#endif

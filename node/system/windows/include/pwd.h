/* Windows has no users of Unix, so none is found. */
#ifndef SHOAL_WINDOWS_PWD_H
#define SHOAL_WINDOWS_PWD_H

#include <sys/types.h>

struct passwd {
    uid_t pw_uid;
};

static inline int getpwnam_r(const char *name, struct passwd *entry, char *strings, size_t size,
                             struct passwd **ret_user) {
    *ret_user = 0;
    return 0;
}

#endif

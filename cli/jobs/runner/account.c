/* Resolves the user of an agent's jobs, and tests what that user can reach. */
#include "cli/jobs/runner/account.h"

#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "cli/term/parse.h"
#include "crypto/check.h"

#define NODE_ACCOUNT "shoal" /* the user and the group of the system node */
#define ID_MAX (UINT32_MAX - 1)

static bool resolve_group(const char *text, gid_t *ret_gid) {
    const struct group *group = getgrnam(text);
    uint64_t number = group ? group->gr_gid : 0;
    if (!group && parse_count(text, 0, ID_MAX, &number) != 0) {
        cli_error("agent: there is no group '%s'", text);
        return false;
    }
    *ret_gid = (gid_t)number;
    return true;
}

static bool resolve(const char *text, struct job_account *out) {
    const char *colon = strchr(text, ':');
    uint64_t number = 0;
    int count = ACCOUNT_GROUPS_MAX;

    *out = (struct job_account){0};
    (void)snprintf(out->name, sizeof(out->name), "%.*s", (int)strcspn(text, ":"), text);
    const bool is_number = parse_count(out->name, 0, ID_MAX, &number) == 0;
    const struct passwd *user;
    if (is_number) {
        user = getpwuid((uid_t)number);
    } else {
        user = getpwnam(out->name);
    }
    if (!user && !is_number) {
        cli_error("agent: there is no user '%s'; create one with 'useradd --system NAME', or give a number", out->name);
        return false;
    }

    out->uid = (uid_t)number;
    out->gid = (gid_t)number;
    if (user) {
        out->uid = user->pw_uid;
        out->gid = user->pw_gid;
        (void)snprintf(out->name, sizeof(out->name), "%s", user->pw_name);
    }
    if (colon && !resolve_group(colon + 1, &out->gid)) {
        return false;
    }
    if (!user) {
        return true;
    }
    if (getgrouplist(out->name, out->gid, out->groups, &count) < 0) {
        cli_error("agent: user %s is in more than %d groups", out->name, ACCOUNT_GROUPS_MAX);
        return false;
    }
    out->group_count = (size_t)count;
    return true;
}

static bool has_group(const struct job_account *a, gid_t gid) {
    for (size_t i = 0; i < a->group_count; i++) {
        if (a->groups[i] == gid) {
            return true;
        }
    }
    return a->gid == gid;
}

bool account_adopt(const char *text, struct job_account *out) {
    if (!resolve(text, out)) {
        return false;
    }

    const struct group *node_group = getgrnam(NODE_ACCOUNT);
    out->is_own = out->uid == geteuid();
    if (out->uid == 0 || has_group(out, 0)) {
        cli_error("agent: jobs never run as root or in its group; give --user an unprivileged account");
        return false;
    }
    if (strcmp(out->name, NODE_ACCOUNT) == 0 || (node_group && has_group(out, node_group->gr_gid))) {
        cli_error("agent: jobs never run as the node's user or in its group '" NODE_ACCOUNT "'; use another --user");
        return false;
    }
    if (out->is_own) {
        return true;
    }

    if (geteuid() != 0 || setgroups(out->group_count, out->groups) != 0) {
        cli_error("agent: only root can run jobs as the user %s; start the agent as root", out->name);
        return false;
    }
    return true;
}

/* These calls report no error, but return the previous id. So each is repeated to check that it took effect. */
static void set_file_ids(uid_t uid, gid_t gid) {
    (void)setfsgid(gid);
    (void)setfsuid(uid);
    CHECK((gid_t)setfsgid(gid) == gid);
    CHECK((uid_t)setfsuid(uid) == uid);
}

void account_enter(const struct job_account *a) {
    if (!a->is_own) {
        set_file_ids(a->uid, a->gid);
    }
}

void account_leave(const struct job_account *a) {
    if (!a->is_own) {
        set_file_ids(geteuid(), getegid());
    }
}

static bool become_account(const struct job_account *a) {
    if (a->is_own) {
        return true;
    }
    if (setresgid(a->gid, a->gid, a->gid) != 0) {
        return false;
    }
    return setresuid(a->uid, a->uid, a->uid) == 0;
}

/* A child with the real ids does the test, because access(2) ignores the file system ids on kernels before 5.8. */
bool account_may(const struct job_account *a, const char *path, int mode) {
    int status = -1;
    const pid_t child = fork();
    if (child == 0) {
        if (!become_account(a)) {
            _exit(1);
        }
        _exit(access(path, mode) == 0 ? 0 : 1);
    }
    CHECK(child > 0);
    CHECK(waitpid(child, &status, 0) == child);
    return status == 0;
}

/* In a sticky directory, such as /tmp, only its owner can replace an entry. */
static bool controls_entry(const struct job_account *a, const char *path, bool is_parent) {
    struct stat st;
    if (stat(path, &st) != 0) {
        return false;
    }
    if (st.st_uid == a->uid) {
        return true;
    }
    if (is_parent && (st.st_mode & S_ISVTX)) {
        return false;
    }
    return account_may(a, path, W_OK);
}

bool account_controls(const struct job_account *a, const char *path) {
    char at[PATH_MAX];
    if (!realpath(path, at)) {
        return false;
    }

    for (bool is_parent = false;; is_parent = true) {
        const char *current = at[0] != '\0' ? at : "/";
        if (controls_entry(a, current, is_parent)) {
            return true;
        }
        char *slash = strrchr(at, '/');
        if (!slash) {
            return false;
        }
        *slash = '\0';
    }
}

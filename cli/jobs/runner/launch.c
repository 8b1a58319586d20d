/* Builds the environment and the sandbox of a job's command, and starts it. */
#include "cli/jobs/runner/launch.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/proc/process.h"
#include "crypto/check.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define JOB_PATH "PATH=/usr/local/bin:/usr/bin:/bin"
#define EXIT_CANNOT_EXECUTE 126
#define SANDBOX_READY "+"
#define UNIT_ENVIRONMENT "/etc/shoal/agent.conf"
#define RESOLVER_FILE "/etc/resolv.conf"
#define LINKS_MAX 8

static const char *const visible_directories[] = {
    "/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/opt", "/etc", "/run/systemd/resolve", NULL};

/* This runs inside the finished sandbox, so its report tells a failure of bubblewrap from one of the command. */
static const char sandbox_script[] =
    "command -v -- \"$1\" >/dev/null || { printf 'cannot run %s: not in the sandbox' \"$1\" >&3; exit 127; };"
    " printf " SANDBOX_READY " >&3; exec \"$@\" 3>&-";

/* A runner that runs out of memory aborts, and the agent then fails its attempt. */
static void __attribute__((format(printf, 2, 3))) add_word(struct launch_words *words, const char *format, ...) {
    va_list list;
    char **all = reallocarray(words->all, words->count + 2, sizeof(*all));
    CHECK(all);
    va_start(list, format);
    const int size = vasprintf(&all[words->count], format, list);
    va_end(list);
    CHECK(size >= 0);

    words->count++;
    all[words->count] = NULL;
    words->all = all;
}

static void add_words(struct launch_words *words, shoal_strings more) {
    for (; more && *more; more++) {
        add_word(words, "%s", *more);
    }
}

static void release_words(struct launch_words *words) {
    for (size_t i = 0; i < words->count; i++) {
        free(words->all[i]);
    }
    free(words->all);
    *words = (struct launch_words){0};
}

/* ---- the environment --------------------------------------------------------------------------------------------- */

/* Keeps only the last value of each variable, and no word that is not NAME=VALUE. */
static void drop_overridden(struct launch_words *env) {
    size_t kept = 0;
    for (size_t i = 0; i < env->count; i++) {
        const size_t size = strcspn(env->all[i], "=");
        bool drop = size == 0 || env->all[i][size] != '=';
        for (size_t later = i + 1; later < env->count && !drop; later++) {
            drop = strncmp(env->all[i], env->all[later], size + 1) == 0;
        }
        if (drop) {
            free(env->all[i]);
        } else {
            env->all[kept++] = env->all[i];
        }
    }
    env->count = kept;
    env->all[kept] = NULL;
}

/* Replaces the address with the one that was bound. Returns false with errno. */
static bool bind_address(int fd, struct sockaddr *address, socklen_t size, bool reuses) {
    const int yes = 1;
    if (reuses) {
        if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes)) != 0) {
            return false;
        }
    }
    if (bind(fd, address, size) != 0) {
        return false;
    }
    return getsockname(fd, address, &size) == 0;
}

/* Returns a socket that is bound to the port on all addresses, or -1 with errno. The port 0 selects a free one. */
static int bind_port(uint16_t *port) {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } address = {.v6 = {.sin6_family = AF_INET6, .sin6_port = htons(*port)}};
    const int no = 0;

    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0) {
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof(no));
    } else {
        address.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(*port)};
        fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    }
    if (fd < 0) {
        return -1;
    }
    if (!bind_address(fd, &address.any, sizeof(address), *port != 0)) {
        close(fd);
        return -1;
    }
    *port = ntohs(address.any.sa_family == AF_INET ? address.v4.sin_port : address.v6.sin6_port);
    return fd;
}

/* The sockets stay open until all ports are chosen, so that they differ. */
static bool add_ports(struct launch *l, const struct job_settings *settings, char message[JOB_MESSAGE_SIZE]) {
    int fds[JOB_PORTS_MAX];
    size_t count = 0;

    for (; count < settings->port_count; count++) {
        uint16_t port = settings->ports[count].number;
        fds[count] = bind_port(&port);
        if (fds[count] < 0) {
            (void)job_fail(message, "cannot use port %u: %s", port, strerror(errno));
            break;
        }
        add_word(&l->environment, "SHOAL_PORT_%s=%u", settings->ports[count].name, port);
        if (count == 0) {
            l->first_port = port;
            add_word(&l->environment, "SHOAL_PORT=%u", port);
            add_word(&l->environment, "PORT=%u", port);
        }
    }

    for (size_t i = 0; i < count; i++) {
        close(fds[i]);
    }
    return count == settings->port_count;
}

static void add_variables(struct launch *l, const struct shoal_attempt *attempt, const struct job_settings *settings) {
    const struct workspace *workspace = l->workspace;
    struct launch_words *env = &l->environment;
    add_words(env, (const char *const[]){JOB_PATH, "LANG=C.UTF-8", NULL});
    add_word(env, "USER=%s", workspace->site->account.name);
    add_word(env, "HOME=%s", l->directory);
    add_word(env, "TMPDIR=%s/tmp", workspace->path);
    add_words(env, attempt->spec->environment);

    /* The last value of a variable counts, so the job cannot override these. */
    add_word(env, "SHOAL_POOL=%s", attempt->pool);
    add_word(env, "SHOAL_JOB=%s", attempt->spec->name);
    add_word(env, "SHOAL_AGENT=%s", workspace->site->name);
    add_word(env, "SHOAL_HOST=%s", workspace->site->host);
    add_word(env, "SHOAL_RANK=%" PRIu64, attempt->task);
    add_word(env, "SHOAL_COUNT=%" PRIu64, attempt->task_count);
    add_word(env, "SHOAL_TRY=%" PRIu32, attempt->number);
    add_word(env, "SHOAL_TOKEN=%" PRIu64, attempt->token);
    add_word(env, "SHOAL_STATE=%s/state", workspace->path);
    if (attempt->item[0] != '\0') {
        add_word(env, "SHOAL_ITEM=%s", attempt->item);
    }
    if (attempt->tick_ms != 0) {
        add_word(env, "SHOAL_TICK=%" PRIu64, attempt->tick_ms / 1000);
    }
    if (settings->grant_count > 0) {
        add_word(env, "SHOAL_CREDENTIALS_FILE=%s/" LAUNCH_CREDENTIALS_NAME, workspace->path);
    }
}

/* ---- secrets ----------------------------------------------------------------------------------------------------- */

static void add_hidden(struct launch *l, const char *start, const char *rest) {
    char path[PATH_MAX], real[PATH_MAX];
    if (!start || start[0] == '\0') {
        return;
    }
    if (snprintf(path, sizeof(path), "%s%s", start, rest) >= PATH_MAX) {
        return;
    }
    if (realpath(path, real)) {
        add_word(&l->hidden, "%s", real);
    }
}

/* Lists the places of credentials that the job's user could reach: those of the agent, and of the other attempts. */
static void find_secrets(struct launch *l) {
    const struct site *site = l->workspace->site;
    add_word(&l->hidden, "%s/attempts", site->dir);
    account_enter(&site->account);
    add_hidden(l, getenv("SHOAL_CREDENTIALS_FILE"), "");
    add_hidden(l, getenv("SHOAL_JOB_KEY"), "");
    add_hidden(l, getenv("SHOAL_S3_SSE_KEYS_FILE"), "");
    add_hidden(l, getenv("SHOAL_BUCKET_KEYS"), "");
    add_hidden(l, getenv("XDG_CONFIG_HOME"), "/shoal");
    add_hidden(l, getenv("HOME"), "/.config/shoal");
    add_hidden(l, UNIT_ENVIRONMENT, "");
    account_leave(&site->account);
}

/* ---- the sandbox ------------------------------------------------------------------------------------------------- */

static void add_mount(struct launch_words *words, const char *option, const char *directory, const char *name) {
    add_word(words, "%s", option);
    add_word(words, "%s/%s", directory, name);
    add_word(words, "%s/%s", directory, name);
}

/* Bubblewrap must be able to read every directory above a mount. This cuts the path, from the offset `start` on, after
 * the first one that the job's user cannot read, such as the agent's own. */
static void cut_at_unreadable(const struct job_account *account, char *path, size_t start) {
    account_enter(account);
    for (char *slash = path + start; (slash = strchr(slash + 1, '/'));) {
        *slash = '\0';
        const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd < 0) {
            break;
        }
        close(fd);
        *slash = '/';
    }
    account_leave(account);
}

/* Hides the secrets below a directory that the sandbox shows. The directory may be a symbolic link. */
static void add_masks(struct launch *l, const char *visible) {
    char real[PATH_MAX], path[PATH_MAX];
    if (!realpath(visible, real)) {
        return;
    }

    const size_t size = strlen(real);
    for (char **secret = l->hidden.all; *secret; secret++) {
        struct stat st;
        if (strncmp(*secret, real, size) != 0 || (*secret)[size] != '/') {
            continue;
        }
        (void)snprintf(path, sizeof(path), "%s", *secret);
        cut_at_unreadable(&l->workspace->site->account, path, size);
        if (stat(path, &st) == 0) {
            if (S_ISDIR(st.st_mode)) {
                add_words(&l->wrapper, (const char *const[]){"--tmpfs", NULL});
            } else {
                add_words(&l->wrapper, (const char *const[]){"--ro-bind", "/dev/null", NULL});
            }
            add_word(&l->wrapper, "%s%s", visible, path + size);
        }
    }
}

static bool is_visible(const char *path) {
    char copy[PATH_MAX], real[PATH_MAX];
    (void)snprintf(copy, sizeof(copy), "%s", path);
    if (!realpath(dirname(copy), real)) {
        return false;
    }
    for (shoal_strings dir = visible_directories; *dir; dir++) {
        if (strncmp(real, *dir, strlen(*dir)) == 0 && strchr("/", real[strlen(*dir)])) {
            return true;
        }
    }
    return false;
}

/* The file is often a link into /run. It is then mounted where the link leaves the visible directories. */
static void add_resolver(struct launch_words *words) {
    char path[PATH_MAX] = RESOLVER_FILE, target[PATH_MAX], copy[PATH_MAX];
    for (int links = 0; links < LINKS_MAX && is_visible(path); links++) {
        const ssize_t size = readlink(path, target, sizeof(target));
        if (size <= 0) {
            return;
        }
        const char *directory = "", *slash = "";
        if (target[0] != '/') {
            memcpy(copy, path, sizeof(copy));
            directory = dirname(copy);
            slash = "/";
        }
        if (snprintf(path, sizeof(path), "%s%s%.*s", directory, slash, (int)size, target) >= PATH_MAX) {
            return;
        }
    }
    add_words(words, (const char *const[]){"--ro-bind-try", RESOLVER_FILE, path, NULL});
}

/* Bubblewrap itself does not get the job's environment, where PATH or LD_PRELOAD could replace it. */
static void add_sandbox(struct launch *l) {
    const char *const path = l->workspace->path;
    struct launch_words *words = &l->wrapper;
    add_words(words, (const char *const[]){l->workspace->site->bwrap, "--unshare-all", "--share-net", "--new-session",
                                           "--proc", "/proc", "--dev", "/dev", "--tmpfs", "/tmp", NULL});
    for (shoal_strings dir = visible_directories; *dir; dir++) {
        add_words(words, (const char *const[]){"--ro-bind-try", *dir, *dir, NULL});
        add_masks(l, *dir);
    }
    add_resolver(words);

    /* An agent that is not root shares its user with the job, and must be able to trust the workspace's own entries. */
    add_words(words, (const char *const[]){"--tmpfs", path, NULL});
    for (shoal_strings name = workspace_job_directories; *name; name++) {
        add_mount(words, "--bind", path, *name);
    }
    add_mount(words, "--ro-bind-try", path, LAUNCH_CREDENTIALS_NAME);
    add_words(words, (const char *const[]){"--remount-ro", path, "--chdir", l->directory, NULL});
    for (char **variable = l->environment.all; *variable; variable++) {
        const int size = (int)strcspn(*variable, "=");
        add_word(&l->wrapper_private, "--setenv");
        add_word(&l->wrapper_private, "%.*s", size, *variable);
        add_word(&l->wrapper_private, "%s", *variable + size + 1);
    }

    add_word(words, "--args");
    add_word(words, "%d", CONFINEMENT_PRIVATE_FD);
    add_words(words, (const char *const[]){"--", "/bin/sh", "-c", sandbox_script, "sandbox", NULL});
    add_word(&l->wrapper_environment, JOB_PATH);
    l->confinement.wrapper = words->all;
    l->confinement.private_arguments = l->wrapper_private.all;
    l->confinement.environment = l->wrapper_environment.all;
}

static void release_attempt(struct launch *l) {
    release_words(&l->environment);
    release_words(&l->wrapper);
    release_words(&l->wrapper_private);
    release_words(&l->wrapper_environment);
}

bool launch_prepare(struct launch *l, const struct workspace *workspace, const struct shoal_attempt *attempt,
                    const struct job_settings *settings, char message[JOB_MESSAGE_SIZE]) {
    const struct job_account *account = &workspace->site->account;
    release_attempt(l);
    l->workspace = workspace;
    (void)snprintf(l->directory, sizeof(l->directory), "%s/work", workspace->path);
    add_variables(l, attempt, settings);
    if (!add_ports(l, settings, message)) {
        return false;
    }

    drop_overridden(&l->environment);
    l->confinement = (struct confinement){.uid = account->uid,
                                          .gid = account->gid,
                                          .groups = account->groups,
                                          .group_count = account->group_count,
                                          .environment = l->environment.all,
                                          .directory = l->directory,
                                          .cgroup = workspace->cgroup,
                                          .namespaces = l->confinement.namespaces};

    if (l->hidden.count == 0) {
        find_secrets(l);
        if (workspace->site->separates &&
            !namespaces_open(&l->confinement.namespaces, l->hidden.all, workspace->path)) {
            l->lacks_namespaces = true;
            return job_fail(message, "cannot create namespaces: %s", strerror(errno));
        }
    }
    if (settings->sandbox || workspace->site->always_sandbox) {
        add_sandbox(l);
    }
    return true;
}

void launch_release(struct launch *l) {
    release_attempt(l);
    release_words(&l->hidden);
    namespaces_close(&l->confinement.namespaces);
}

/* ---- starting ---------------------------------------------------------------------------------------------------- */

/* Reads once, and keeps the first line as printable ASCII. */
static void read_line(int fd, char out[JOB_MESSAGE_SIZE]) {
    const ssize_t size = read(fd, out, JOB_MESSAGE_SIZE - 1);
    out[size > 0 ? size : 0] = '\0';
    out[strcspn(out, "\n")] = '\0';
    for (char *c = out; *c != '\0'; c++) {
        if (!isascii(*c) || !isprint(*c)) {
            *c = '?';
        }
    }
}

bool launch_start(const struct launch *l, shoal_strings command, struct supervisor_params params, int error_fd,
                  struct supervisor *out, char message[JOB_MESSAGE_SIZE]) {
    struct confinement confinement = l->confinement;
    struct launch_words argv = {0};
    char report[JOB_MESSAGE_SIZE];
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return job_fail(message, "cannot create a pipe: %s", strerror(errno));
    }

    add_words(&argv, command);
    confinement.report_fd = ends[1];
    params.argv = argv.all;
    params.confinement = &confinement;
    params.hold_fd = l->workspace->fd;

    int error = 0;
    if (supervisor_start(out, &params) != 0) {
        error = errno;
    }
    release_words(&argv);
    close(ends[1]);
    read_line(ends[0], report);
    close(ends[0]);
    if (error != 0) {
        return job_fail(message, "cannot start a process: %s", strerror(error));
    }
    /* A successful exec closes the pipe without a report, and a working sandbox reports SANDBOX_READY. Any other text
     * is an error. A sandbox without a report has failed in bubblewrap, which gives its reason on standard error. */
    if (strcmp(report, confinement.wrapper ? SANDBOX_READY : "") == 0) {
        return true;
    }
    if (report[0] != '\0') {
        supervisor_wait(out);
        return job_fail(message, "%s", report);
    }

    supervisor_set_deadline(out, (struct supervisor_deadline){0});
    supervisor_wait(out);
    out->result.status = W_EXITCODE(EXIT_CANNOT_EXECUTE, 0);
    read_line(error_fd, report);
    return job_fail(message, "the sandbox has failed: %s", report[0] != '\0' ? report : "no reason was given");
}

static bool run_with(const struct launch *l, shoal_strings command, const int stdio[3], int error_fd,
                     char message[JOB_MESSAGE_SIZE]) {
    const struct supervisor_params params = {.stdio = {stdio[0], stdio[1], stdio[2]},
                                             .deadline = {SUPERVISOR_NEVER, SUPERVISOR_NEVER},
                                             .background = SUPERVISOR_KILL};
    struct supervisor supervisor = {0};
    char line[JOB_MESSAGE_SIZE];
    if (!launch_start(l, command, params, error_fd, &supervisor, message)) {
        return false;
    }

    supervisor_wait(&supervisor);
    read_line(error_fd, line);
    if (supervisor.result.status != 0) {
        return job_fail(message, "%s exited with status %d: %s", command[0],
                        process_exit_code(supervisor.result.status), line);
    }
    return true;
}

/* Both ends of the pipe are non-blocking, so the command cannot wait for ever to write its errors. */
bool launch_run(const struct launch *l, shoal_strings command, int input, int output, char message[JOB_MESSAGE_SIZE]) {
    int ends[2];
    bool succeeded;
    const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0 || pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) {
        succeeded = job_fail(message, "cannot run %s: %s", command[0], strerror(errno));
    } else {
        const int stdio[] = {input >= 0 ? input : null, output >= 0 ? output : null, ends[1]};
        succeeded = run_with(l, command, stdio, ends[0], message);
        close(ends[0]);
        close(ends[1]);
    }
    sys_close(null);
    return succeeded;
}

/* Prepares an agent's machine at its start, and finds out which features it can offer. */
#include "cli/jobs/agent/site_setup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/coord/health_check.h"
#include "cli/jobs/runner/grant.h"
#include "cli/term/connect.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/entropy.h"
#include "node/system/system.h"

#define CGROUP_RECORD "cgroup" /* a symbolic link to the agent's cgroup */
#define CGROUP_PREFIX "shoal-agent-"
#define NODE_SOCKET "shoal.sock"
#define PROBE_NAME ".probe" /* this workspace stays, so that an agent can start again on a full disk */
#define LOCK_TRIES 100
#define LOCK_RETRY_MS 10
#define CONNECT_RETRY_MS 250

/* ---- the directory and the user ---------------------------------------------------------------------------------- */

/* A child of the previous agent holds the lock until it has become a runner. */
static bool lock_directory(int fd) {
    for (int tries = 1; flock(fd, LOCK_EX | LOCK_NB) != 0; tries++) {
        if (tries == LOCK_TRIES) {
            return false;
        }
        (void)poll(NULL, 0, LOCK_RETRY_MS);
    }
    return true;
}

static bool open_directory(struct site *site, const char *dir) {
    char path[PATH_MAX];
    if (sys_make_directory(AT_FDCWD, dir, 0711) && realpath(dir, path)) {
        site->dir_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    }
    if (site->dir_fd < 0) {
        cli_error("agent: cannot use the directory %s: %s; choose another with --dir", dir, strerror(errno));
        return false;
    }
    if (snprintf(site->dir, sizeof(site->dir), "%s", path) >= (int)sizeof(site->dir)) {
        cli_error("agent: the path of the directory %s is too long; choose another with --dir", dir);
        return false;
    }
    if (!lock_directory(site->dir_fd)) {
        cli_error("agent: another agent is using %s; give each agent its own --dir", path);
        return false;
    }
    if (!site->account.is_own && account_controls(&site->account, path)) {
        cli_error("agent: the user %s can change %s or a directory above it; choose a --dir that only root can change",
                  site->account.name, path);
        return false;
    }
    if (!account_may(&site->account, path, X_OK)) {
        cli_error("agent: the user %s cannot enter %s; run 'chmod o+x' on it and on the directories above it",
                  site->account.name, path);
        return false;
    }

    if (sys_make_directory(site->dir_fd, "attempts", 0711)) {
        site->attempts_fd = openat(site->dir_fd, "attempts", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    }
    if (site->attempts_fd < 0) {
        cli_error("agent: cannot create %s/attempts: %s", path, strerror(errno));
        return false;
    }
    return true;
}

bool site_may_trust(const struct job_account *account, const char *path) {
    const bool exposed = !account->is_own && account_controls(account, path);
    if (exposed) {
        cli_error("agent: the user %s can change the trust file %s; make it and its directories writable only by root",
                  account->name, path);
    }
    return !exposed;
}

/* The socket exists only while the node serves, so this check is repeated once the agent has connected. */
static bool check_node_access(const struct site *site, const struct agent_options *options) {
    const struct job_account *account = &site->account;
    char socket_path[CLI_DIR_MAX + sizeof(NODE_SOCKET)];
    (void)snprintf(socket_path, sizeof(socket_path), "%s/" NODE_SOCKET, options->args->dir);
    if (!options->args->remote &&
        (account_controls(account, options->args->dir) || account_may(account, socket_path, W_OK))) {
        cli_error("agent: the user %s has access to the node in %s, so its jobs would have too; use another --user",
                  account->name, options->args->dir);
        return false;
    }
    return true;
}

static bool check_account(const struct site *site, const struct agent_options *options) {
    const struct job_account *account = &site->account;
    if (!check_node_access(site, options)) {
        return false;
    }
    if (!site_may_trust(account, options->trust)) {
        return false;
    }

    if (account->is_own && !options->sandbox) {
        site_log("warning", "jobs run as the agent's own user, so they can use its login, read each other's "
                            "credentials and change its trust file; add --sandbox, or start the agent as root");
    }
    return true;
}

/* ---- leftovers of an earlier agent ------------------------------------------------------------------------------- */

static void sweep(const struct site *site, struct shoal *shoal) {
    DIR *dir = workspace_list(site);
    for (struct workspace workspace; workspace_next(dir, site, &workspace);) {
        workspace.fd = workspace_open_directory(&workspace);
        if (workspace.fd < 0) {
            continue;
        }
        const bool is_abandoned = flock(workspace.fd, LOCK_EX | LOCK_NB) == 0;
        if (is_abandoned && grant_revoke(shoal, &workspace)) {
            workspace_remove(&workspace);
        }
        sys_close(workspace.fd);
    }
}

/* The name is random, so after a reboot the recorded path cannot belong to another program. */
static void find_cgroup(struct site *site) {
    (void)(readlinkat(site->dir_fd, CGROUP_RECORD, site->cgroup, sizeof(site->cgroup) - 1) > 0);
    if (!strstr(site->cgroup, "/" CGROUP_PREFIX) || access(site->cgroup, F_OK) != 0) {
        site->cgroup[0] = '\0';
    }
}

/* The old cgroup also stays if the agent is inside it, after a restart in place. */
static void replace_cgroup(struct site *site) {
    char name[sizeof(CGROUP_PREFIX) + 16];
    uint64_t unique;
    cgroup_remove(site->cgroup);
    if (access(site->cgroup, F_OK) == 0) {
        return;
    }

    (void)unlinkat(site->dir_fd, CGROUP_RECORD, 0);
    entropy_fill(&unique, sizeof(unique));
    (void)snprintf(name, sizeof(name), CGROUP_PREFIX "%016" PRIx64, unique);
    cgroup_create(name, site->cgroup);
    if (site->cgroup[0] != '\0' && symlinkat(site->cgroup, site->dir_fd, CGROUP_RECORD) != 0) {
        cgroup_remove(site->cgroup);
        site->cgroup[0] = '\0';
    }
}

/* ---- features ---------------------------------------------------------------------------------------------------- */

/* Runs a command that does nothing, exactly as a job would run. */
static bool probe(const struct site *site, bool sandbox, char message[JOB_MESSAGE_SIZE]) {
    static const char *const command[] = {"/bin/sh", "-c", ":", NULL};
    const struct shoal_job_spec spec = {.name = "probe"};
    const struct shoal_attempt attempt = {.spec = &spec, .pool = "", .item = ""};
    struct workspace workspace;
    struct launch launch = {0};

    workspace_init(&workspace, site, PROBE_NAME);
    bool works = false;
    if (!workspace_create(&workspace, message)) {
        goto done;
    }
    if (!workspace_fill(&workspace, &(const struct cgroup_limits){0}, message)) {
        goto done;
    }
    if (!launch_prepare(&launch, &workspace, &attempt, &(const struct job_settings){.sandbox = sandbox}, message)) {
        goto done;
    }
    works = launch_run(&launch, command, -1, -1, message);

done:
    launch_release(&launch);
    cgroup_remove(workspace.cgroup);
    sys_close(workspace.fd);
    return works;
}

static bool separate_jobs(struct site *site) {
    char message[JOB_MESSAGE_SIZE];
    const char *credentials = getenv("SHOAL_CREDENTIALS_FILE");

    site->separates = !site->account.is_own;
    if (site->separates) {
        site->separates = probe(site, false, message);
    }
    /* With namespaces, a job reaches its directory through a mount, so its user needs no other way there. */
    if (fchmod(site->attempts_fd, site->separates ? 0700 : 0711) != 0) {
        cli_error("agent: cannot change the mode of %s/attempts: %s", site->dir, strerror(errno));
        return false;
    }
    if (site->separates || site->account.is_own || site->always_sandbox) {
        return true;
    }
    if (credentials && account_may(&site->account, credentials, R_OK)) {
        cli_error("agent: the user %s can read the credentials in %s; run 'chmod 600' on that file", site->account.name,
                  credentials);
        return false;
    }

    site_log("warning",
             "jobs can read each other's files and credentials (%s); add --sandbox, or give the agent "
             "CAP_SYS_ADMIN",
             message);
    return true;
}

static void offer(struct site_offer *out, const char *feature, bool works, const char *reason) {
    size_t count = 0;
    while (out->features[count]) {
        count++;
    }
    if (works) {
        out->features[count] = feature;
    } else {
        site_log("info", "jobs that need the feature %s will not run here: %s", feature, reason);
    }
}

static bool find_features(const struct site *site, struct shoal *shoal, struct site_offer *out) {
    static const char no_controller[] = "the agent has no cgroup (version 2) of its own with that controller";
    char message[JOB_MESSAGE_SIZE];
    const struct shoal_client *client;
    if (!probe(site, false, message)) {
        cli_error("agent: cannot run jobs: %s", message);
        return false;
    }

    offer(out, FEATURE_0_4, true, NULL);
    offer(out, FEATURE_0_5, true, NULL);
    offer(out, FEATURE_0_6, true, NULL);
    bool is_admin = true;
    if (shoal_is_remote(shoal)) {
        struct shoal_op *op = shoal_whoami(shoal);
        is_admin = shoal_whoami_result(op, &client) == 0 && client->access == SHOAL_ACCESS_ADMIN;
        shoal_op_free(op);
    }
    offer(out, FEATURE_MEMORY_LIMIT, site->controllers.memory, no_controller);
    offer(out, FEATURE_PIDS_LIMIT, site->controllers.pids, no_controller);
    offer(out, FEATURE_CREDENTIALS, is_admin, "the agent's login lacks admin access");

    bool has_sandbox = site->always_sandbox;
    if (!has_sandbox) {
        has_sandbox = probe(site, true, message);
    }
    offer(out, FEATURE_SANDBOX, has_sandbox, message);
    return true;
}

/* ---- the address ------------------------------------------------------------------------------------------------- */

static void set_host(struct site *site, const char *host) {
    const bool needs_brackets = strchr(host, ':') && host[0] != '[';
    (void)snprintf(site->host, sizeof(site->host), needs_brackets ? "[%.190s]" : "%.190s", host);
}

/* Connecting a datagram socket selects the local address, and sends nothing. */
static void use_route_to(struct site *site, const char *host, const char *port) {
    struct addrinfo *found;
    struct sockaddr_storage own;
    socklen_t size = sizeof(own);
    char text[NI_MAXHOST];

    if (getaddrinfo(host, port, &(const struct addrinfo){.ai_socktype = SOCK_DGRAM}, &found) != 0) {
        return;
    }
    const int fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        goto done;
    }
    if (connect(fd, found->ai_addr, found->ai_addrlen) != 0) {
        goto done;
    }
    if (getsockname(fd, (struct sockaddr *)&own, &size) != 0) {
        goto done;
    }

    if (getnameinfo((struct sockaddr *)&own, size, text, sizeof(text), NULL, 0, NI_NUMERICHOST) == 0) {
        set_host(site, text);
    }

done:
    sys_close(fd);
    freeaddrinfo(found);
}

static bool find_location(struct site *site, const struct agent_options *options, struct shoal *shoal,
                          struct site_offer *out) {
    char host[HEALTH_ADDRESS_MAX], port[HEALTH_ADDRESS_MAX];
    const struct shoal_swarm *swarm;
    struct shoal_op *op = shoal_status_get(shoal, false);
    const int rc = shoal_status_result(op, &swarm);

    for (size_t i = 0; rc == 0 && i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        if (node->number != swarm->self) {
            continue;
        }
        if (!health_split_address(node->address, host, port)) {
            continue;
        }
        if (shoal_is_remote(shoal)) {
            use_route_to(site, host, port);
        } else {
            set_host(site, host);
            (void)snprintf(out->zone, sizeof(out->zone), "%s", node->zone);
        }
    }

    if (options->address) {
        set_host(site, options->address);
    }
    if (options->zone) {
        (void)snprintf(out->zone, sizeof(out->zone), "%s", options->zone);
    }
    if (site->host[0] == '\0') {
        cli_error("agent: cannot determine this machine's address (%s); give it with --address",
                  rc != 0 ? shoal_op_error(op) : "no route to a node");
    }
    shoal_op_free(op);
    return site->host[0] != '\0';
}

bool site_open(struct site *site, const struct agent_options *options) {
    *site = (struct site){.node_dir = options->args->remote ? NULL : options->args->dir,
                          .login = options->args->swarm,
                          .name = options->name,
                          .ttl_ms = options->ttl_ms,
                          .dir_fd = -1,
                          .attempts_fd = -1,
                          .bwrap = options->bwrap,
                          .always_sandbox = options->sandbox};
    if (!account_adopt(options->user, &site->account)) {
        return false;
    }
    if (!check_account(site, options)) {
        return false;
    }
    if (!open_directory(site, options->dir)) {
        return false;
    }
    find_cgroup(site);
    return true;
}

/* Waits until a node is reachable. Exiting instead would abandon the runners that the previous agent has left. */
static void await_swarm(const struct site *site) {
    struct shoal *shoal;
    for (bool is_first = true; site_connect(site, &shoal) == 0; is_first = false) {
        const int rc = shoal_finish(shoal_connect(shoal));
        shoal_close(shoal);
        if (rc == 0 || !shoal_status_is_transient(rc)) {
            return;
        }
        if (is_first) {
            site_log("warning", "waiting for a node: %s", shoal_status_text(rc));
        }
        (void)poll(NULL, 0, CONNECT_RETRY_MS);
    }
}

static bool examine(struct site *site, const struct agent_options *options, struct shoal *shoal,
                    struct site_offer *out) {
    if (!check_node_access(site, options)) {
        return false;
    }
    if (!find_location(site, options, shoal, out)) {
        return false;
    }
    if (!separate_jobs(site)) {
        return false;
    }
    return find_features(site, shoal, out);
}

int site_survey(struct site *site, const struct agent_options *options, bool has_runners, struct site_offer *out) {
    struct shoal *shoal;
    *out = (struct site_offer){0};
    if (has_runners) {
        await_swarm(site);
    } else {
        replace_cgroup(site);
    }
    site->controllers = cgroup_delegate(site->cgroup);
    TRY(cli_connect(options->args, &(const struct cli_connect_params){.no_thread = true}, -1, &shoal));
    sweep(site, shoal);
    const bool is_usable = examine(site, options, shoal, out);
    shoal_close(shoal);
    return is_usable ? CLI_DONE : CLI_FAILED;
}

void site_close(struct site *site, bool has_runners) {
    if (!has_runners) {
        cgroup_remove(site->cgroup);
    }
    sys_close(site->attempts_fd);
    sys_close(site->dir_fd);
}

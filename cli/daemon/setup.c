/* shoal setup: makes this machine a member of a swarm, with the node as a system service.
 *
 * Every step first checks whether it is done, so the command can be repeated after a failure at any point. A join runs
 * in a child process that gets the ticket through a pipe; the service starts afterwards and never sees the ticket. */
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/options.h"
#include "node/daemon/datadir.h"
#include "cli/term/format.h"
#include "cli/term/member_args.h"
#include "node/system/power.h"
#include "cli/daemon/node_options.h"
#include "cli/daemon/setup_system.h"
#include "cli/local/system_node.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define INSTANCE_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
#define DISCOVERY_PORT "7440"
#define SWARM_SHOWN 6 /* bytes of the swarm's id, as in the node's `ready:` line */

struct setup {
    struct cli_args *args;
    const char *instance, *replicas, *arcs; /* or NULL */
    struct node_options given;              /* the command line, with the ticket */
    struct node_options node;               /* the configuration file, once the command line is merged in */
    struct setup_system system;
    char dir[PATH_MAX];
    bool had_node; /* an earlier setup of this service got as far as a complete node */
    bool changed;  /* the configuration file needs to be written */
};

/* ---- options ---------------------------------------------------------------------------------------------------- */

static bool is_instance_name(const char *name) {
    return name[0] != '\0' && strlen(name) <= SETUP_INSTANCE_MAX && name[strspn(name, INSTANCE_CHARACTERS)] == '\0';
}

static int check_options(struct setup *s) {
    const char *name = s->instance;
    if (name && !is_instance_name(name)) {
        return cli_refuse(s->args, "--instance: expected at most %d letters, digits, '-' and '_'", SETUP_INSTANCE_MAX);
    }
    if (s->given.joining && (s->replicas || s->arcs)) {
        return cli_refuse(s->args, "--replicas and --arcs apply only to a new swarm: omit them with --join");
    }
    return node_options_expect_end(s->args);
}

static int read_options(struct setup *s) {
    memcpy(s->args->dir, SYSTEM_NODE_DATA, sizeof(SYSTEM_NODE_DATA)); /* $SHOAL_DATA and $HOME do not apply */
    if (cli_parse(s->args, s) == CLI_STOP) {
        return CLI_STOP;
    }
    return check_options(s);
}

/* ---- the configuration ------------------------------------------------------------------------------------------ */

static bool config_ok(const struct setup *s, int rc) {
    if (rc != 0) {
        cli_error("%s", s->node.config.error);
    }
    return rc == 0;
}

static bool config_set(struct setup *s, const char *name, const char *const *values, size_t count) {
    char before[NODE_CONFIG_SIZE_MAX + 1];
    struct node_config *config = &s->node.config;
    const struct node_config_entry *entry = node_config_find(config, name);
    if (entry && values != s->given.peers && strcmp(entry->value, values[0]) == 0) {
        return true;
    }
    memcpy(before, config->text, sizeof(before));
    int rc = node_config_set(config, s->system.config, name, values, count);
    if (strcmp(before, config->text) != 0) {
        s->changed = true;
    }
    return config_ok(s, rc);
}

static bool load_config(struct setup *s) {
    char template[PATH_MAX + SETUP_NAME_SIZE];
    s->node.config_path = s->system.config;
    int rc = node_config_load(&s->node.config, s->system.config);
    if (rc == ERR_NOT_FOUND) {
        (void)snprintf(template, sizeof(template), "%s/node.conf", s->system.templates);
        rc = node_config_load(&s->node.config, template);
        s->changed = true;
    }
    return config_ok(s, rc);
}

/* Makes the path absolute and resolves the symbolic links in the part of it that exists. */
static bool resolve(const char *path, char out[PATH_MAX]) {
    char head[PATH_MAX], tail[PATH_MAX], parent[PATH_MAX];
    if (realpath(path, out)) {
        return true;
    }
    (void)snprintf(head, sizeof(head), "%s", path);
    (void)snprintf(tail, sizeof(tail), "%s", path);
    const char *above = dirname(head);
    if (strlen(path) >= NODE_SOCKET_PATH_SIZE || strcmp(above, path) == 0) {
        return false;
    }
    if (!resolve(above, parent)) {
        return false;
    }
    return snprintf(out, PATH_MAX, "%s/%s", strcmp(parent, "/") == 0 ? "" : parent, basename(tail)) < PATH_MAX;
}

static bool choose_dir(struct setup *s) {
    const struct node_config_entry *data = node_config_find(&s->node.config, "data");
    const char *current = data ? data->value : s->system.data;
    const char *wanted = s->args->dir_given ? s->args->dir : current;
    if ((!s->args->dir_given && wanted[0] != '/') || !resolve(wanted, s->dir)) {
        cli_error("cannot use %s as the data directory: give a short absolute path with -d", wanted);
        return false;
    }
    if (datadir_is_node(current) && !datadir_is_node(s->dir)) {
        cli_error("service %s already has a node in %s: to move it, stop the service and move the directory to %s "
                  "first; to add a node, use --instance NAME",
                  s->system.unit, current, s->dir);
        return false;
    }
    return setup_system_check_dir(s->dir);
}

/* Merges the command line into the configuration in memory, and checks the result as the node will. */
static bool merge_config(struct setup *s) {
    static const char *const saved[] = {"listen", "advertise", "name",      "zone",  "role",
                                        "host",   "capacity",  "out-after", "reads", "log"};
    const char *dir = s->dir;
    if (!config_set(s, "data", &dir, 1)) {
        return false;
    }
    if (s->given.peer_count > 0 && !config_set(s, "peer", s->given.peers, s->given.peer_count)) {
        return false;
    }

    for (size_t i = 0; i < sizeof(saved) / sizeof(saved[0]); i++) {
        const char *value = cli_given_value(s->args, saved[i]);
        if (value && !config_set(s, saved[i], &value, 1)) {
            return false;
        }
    }
    if (s->system.instance && !node_config_find(&s->node.config, "listen")) {
        cli_error("instance %s needs a port of its own: add an option such as --listen '[::]:7441'",
                  s->system.instance);
        return false;
    }
    return node_options_apply_config(s->args, &s->node) == CLI_END;
}

/* ---- founding and joining --------------------------------------------------------------------------------------- */

/* A repeated setup must not take a missing disk or an unfinished join for a request to found a swarm. */
static bool may_found(const struct setup *s) {
    char key[PATH_MAX + SETUP_NAME_SIZE];
    (void)snprintf(key, sizeof(key), "%s/%s", s->dir, parts_key_name(PARTS_KEY_JOINING));
    if (access(key, F_OK) == 0) {
        cli_error("the node in %s has not finished joining a swarm: retry with --join TICKET, or delete that "
                  "directory to found a new swarm",
                  s->dir);
        return false;
    }
    if (s->had_node) {
        cli_error("service %s was set up before, but %s holds no node: mount its disk, or rejoin with --join TICKET; "
                  "to found a new, empty swarm instead, delete %s first",
                  s->system.unit, s->dir, s->system.drop_in);
        return false;
    }
    return true;
}

static bool found_swarm(const struct setup *s) {
    const char *argv[] = {s->system.program, "init", "-d", s->dir, NULL, NULL, NULL, NULL, NULL};
    size_t count = 4;
    if (s->replicas) {
        argv[count++] = "--replicas";
        argv[count++] = s->replicas;
    }
    if (s->arcs) {
        argv[count++] = "--arcs";
        argv[count] = s->arcs;
    }
    printf("Founding a new swarm in %s.\n", s->dir);
    return setup_run(argv, &s->system.user, false);
}

static bool join_swarm(const struct setup *s) {
    char ticket[TICKET_TEXT_MAX];
    CHECK(ticket_encode(&s->given.ticket, ticket, sizeof(ticket)) == 0);
    printf("Joining the swarm through %s.\n", s->given.ticket.hosts[0].addr);
    bool joined = setup_run_until_ready(
        SETUP_ARGV(s->system.program, "node", "--config", s->system.config, "--join", "-"), &s->system.user, ticket);
    explicit_bzero(ticket, sizeof(ticket));
    if (!joined) {
        cli_error("the join did not finish: fix the cause and run the same command again");
    }
    return joined;
}

/* ---- the service ------------------------------------------------------------------------------------------------ */

static void print_next_steps(const struct setup *s) {
    const char *port = strrchr(s->node.listen, ':');
    CHECK(port);
    if (strcmp(s->node.advertise, MEMBER_ADDR_NONE) == 0) {
        puts("\nNo port needs to be open: this node connects to the others.");
    } else {
        printf("\nOpen TCP port %s to the other nodes.\n", port + 1);
        puts("Open UDP port " DISCOVERY_PORT " on the LAN, so that nodes find each other if their addresses change.");
    }

    printf("\n  Configuration:       %s\n", s->system.config);
    if (s->system.has_systemd) {
        printf("  Log:                 sudo journalctl -u %s\n", s->system.unit);
    }
    if (s->system.instance) {
        printf("  Use this node:       sudo shoal status -d \"%s\"\n", s->dir);
    } else {
        puts("  Add a machine:       sudo shoal invite (then, there: sudo shoal setup --join TICKET)");
    }
    puts("  Use it without sudo: sudo usermod -aG " SYSTEM_NODE_USER " $USER (then log in again)");
}

/* The node's own response shows that it serves, and to which swarm it belongs. */
static bool confirm(const struct setup *s) {
    struct cli_args args = {.command = &command_setup};
    struct member_reading reading = {.with_health = true};
    struct shoal *shoal;
    char swarm[HEX_SIZE(SWARM_SHOWN)];
    (void)snprintf(args.dir, sizeof(args.dir), "%s", s->dir);
    if (cli_connect(&args, NULL, -1, &shoal) != CLI_DONE) {
        return false;
    }

    bool ok = false;
    if (member_read(&args, shoal, &(const struct cli_member){0}, &reading) != CLI_DONE) {
        goto done;
    }
    if (s->given.joining && memcmp(reading.swarm->id, s->given.ticket.swarm, SWARM_ID_SIZE) != 0) {
        cli_error("the node in %s belongs to another swarm than the ticket: if its data is not needed, run "
                  "'systemctl stop %s', delete that directory and retry; to keep both, use --instance NAME",
                  s->dir, s->system.unit);
        goto done;
    }
    hex_encode(reading.swarm->id, SWARM_SHOWN, swarm);
    printf("Node %u of swarm %s is running as service %s, and starts at boot.\n", reading.swarm->self, swarm,
           s->system.unit);
    if (reading.swarm->tolerance) {
        const char *remedy = reading.swarm->tolerance_remedy;
        printf("For now, the swarm %s%s%s.\n", reading.swarm->tolerance, remedy[0] != '\0' ? "; " : "", remedy);
    }
    if (s->given.joining && strcmp(reading.node->role, "steady") == 0 && sys_has_battery()) {
        puts("Note: " BATTERY_ADVICE ".");
    }
    ok = true;
done:
    shoal_close(shoal);
    return ok;
}

static bool start(const struct setup *s) {
    if (!s->system.has_systemd) {
        printf("The node is set up but not started, because systemd is not running. Run this as root, or from your "
               "init system:\n\n  runuser -u " SYSTEM_NODE_USER " -- \"%s\" node --config %s\n",
               s->system.program, s->system.config);
        return true;
    }
    bool was_active = setup_system_is_active(&s->system);
    if (!setup_system_start(&s->system)) {
        return false;
    }
    if (!confirm(s)) {
        return false;
    }

    /* Only the operator knows whether the swarm can spare this node now. */
    if (was_active && s->changed) {
        printf("The new settings take effect after 'sudo systemctl restart %s'.\n", s->system.unit);
    }
    return true;
}

static bool make_node(const struct setup *s) {
    if (datadir_is_node(s->dir)) {
        printf("Keeping the existing node in %s.\n", s->dir);
        if (s->replicas || s->arcs) {
            puts("Ignoring --replicas and --arcs: they were fixed when the swarm was founded.");
        }
        return true;
    }
    if (s->given.joining) {
        return join_swarm(s);
    }
    return found_swarm(s);
}

static bool set_up(struct setup *s) {
    if (!setup_system_open(&s->system, s->instance)) {
        return false;
    }
    s->had_node = access(s->system.drop_in, F_OK) == 0;
    if (!load_config(s)) {
        return false;
    }
    if (!choose_dir(s)) {
        return false;
    }

    const bool founds = !s->given.joining && !datadir_is_node(s->dir);
    if (founds && !may_found(s)) {
        return false;
    }
    if (!setup_system_add_user(&s->system)) {
        return false;
    }
    if (!merge_config(s)) {
        return false;
    }
    if (!setup_system_prepare_dir(&s->system, s->dir)) {
        return false;
    }
    if (s->changed && !setup_system_write(s->system.config, s->node.config.text)) {
        return false;
    }
    if (!make_node(s)) {
        return false;
    }
    if (!setup_system_install_unit(&s->system, s->dir)) {
        return false;
    }
    return start(s);
}

static int setup_main(struct cli_args *args) {
    struct setup *s = calloc(1, sizeof(*s));
    CHECK(s);
    s->args = args;
    s->system.lock_fd = -1;
    node_options_init(&s->given);
    node_options_init(&s->node);
    int exit_code = CLI_FAILED;
    if (read_options(s) == CLI_STOP) {
        exit_code = s->args->exit;
    } else if (geteuid() != 0) {
        cli_error("setup needs root: run it with sudo, or run a node of your own with 'shoal init' and 'shoal node'");
    } else if (set_up(s)) {
        print_next_steps(s);
        exit_code = cli_finish_output();
    }
    setup_system_close(&s->system);
    node_options_release(&s->given);
    node_options_release(&s->node);
    free(s);
    return exit_code;
}

#define NODE_OPTION CLI_FIELD(node_options_set, struct node_options, struct setup, given)

static const struct cli_option options[] = {
    {"join", 0, "TICKET",
     "Join the swarm in which 'shoal invite' printed TICKET; '-' reads standard input. Without a ticket, found a new "
     "swarm.",
     NODE_OPTION},
    {"join-file", 0, "FILE", "Read the ticket from FILE.", NODE_OPTION},
    {"replicas", 0, "N", "Keep N copies of all data in a new swarm, from 1 to 7 (default: 3).",
     CLI_TEXT(struct setup, replicas)},
    {"arcs", 0, "N", "Divide a new swarm's data into N arcs, a power of two (default: 1024).",
     CLI_TEXT(struct setup, arcs)},
    {"instance", 0, "NAME",
     "Set up a further node on this machine: service shoal@NAME, configured in /etc/shoal/node-NAME.conf, with data "
     "in /var/lib/shoal-NAME. Needs --listen with a port of its own.",
     CLI_TEXT(struct setup, instance)},
    {"listen", 0, "HOST:PORT", "Accept connections from other nodes here (default: [::]:7440).", NODE_OPTION},
    {"advertise", 0, "HOST:PORT", "Publish this address to other nodes, or 'none' behind NAT.", NODE_OPTION},
    {"peer", 0, "HOST:PORT", "Look for the swarm at this address too (up to 4 times).", NODE_OPTION},
    {"name", 0, "NAME", "Name the node (default: the host name).", NODE_OPTION},
    {"zone", 0, "ZONE", "Place the node in a failure zone, such as a room or a site.", NODE_OPTION},
    {"role", 0, "ROLE", "Run as steady (default), part-time or witness.", NODE_OPTION},
    {"host", 0, "NAME", "Name the machine (default: a hash of /etc/machine-id).", NODE_OPTION},
    {"capacity", 0, "SIZE", "Use at most SIZE of the disk: 500GB, 10TiB or all (default).", NODE_OPTION},
    {"out-after", 0, "TIME", "Copy an unreachable node's data to others after TIME (default: 10m).", NODE_OPTION},
    {"reads", 0, "quorum|lease", "Choose how reads are confirmed (default: quorum).", NODE_OPTION},
    {"log", 0, "text|json", "Choose the format of the log (default: text).", NODE_OPTION},
    {0}};

const struct cli_command command_setup = {
    .name = "setup",
    .summary = "run a node as a system service, in a new or an existing swarm",
    .synopsis = "  shoal setup [--replicas N] [--arcs N] [OPTION...]\n"
                "  shoal setup --join TICKET [OPTION...]\n",
    .options = options,
    .location_help = "Keep the node's data in DIR (default: /var/lib/shoal).",
    .description =
        "Run it as root. It creates the user 'shoal' and the data directory, saves the node's options in\n"
        "/etc/shoal/node.conf, starts and enables the service, waits until the node serves, and names the\n"
        "ports to open. 'shoal help node' explains the node's options. The ticket is never written to disk.\n\n"
        "It is safe to run again, also to retry a failed join: it keeps an existing node and never restarts\n"
        "a running one. Without systemd, it prepares the node and prints the command that starts it.\n\n"
        "Root and members of group 'shoal' can then run every command without -d.\n",
    .run = setup_main,
    .local_only = true,
};

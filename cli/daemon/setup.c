/* shoal setup: makes this machine a member of a swarm, with the node as a system service.
 *
 * Every step first checks whether it is done, so the command can be repeated after a failure at any point. A join runs
 * in a child process that gets the ticket through a pipe; the service starts afterwards and never sees the ticket.
 * With --disk, the steps are repeated for each disk, and a node that already runs here invites the next. */
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/local/mount_point.h"
#include "cli/term/options.h"
#include "node/datadir/datadir.h"
#include "node/datadir/disk_needs.h"
#include "cli/term/format.h"
#include "cli/term/member_args.h"
#include "node/datadir/machine_id.h"
#include "node/system/power.h"
#include "cli/daemon/node_options.h"
#include "cli/daemon/setup_disk.h"
#include "cli/daemon/setup_system.h"
#include "cli/lib/shoal_access.h"
#include "cli/local/running_nodes.h"
#include "cli/local/system_node.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define DISKS_MAX 128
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

    /* With --disk: */
    const char *mount_points[DISKS_MAX];
    const char *ssd; /* or NULL */
    bool replaces;
    size_t disk_count;
    struct setup_disk disks[DISKS_MAX];
    unsigned ports[DISKS_MAX];
    const struct setup_disk *disk; /* the one that is being set up; NULL without --disk */
    char sponsor[PATH_MAX];        /* the directory of the node that invites it; "": none */
};

/* ---- options ---------------------------------------------------------------------------------------------------- */

static int read_disk(const struct cli_value *value) {
    struct setup *s = value->state;
    if (s->disk_count == DISKS_MAX) {
        return cli_refuse(value->args, "--disk: give at most %d at once", DISKS_MAX);
    }
    s->mount_points[s->disk_count++] = value->text;
    return CLI_END;
}

static int check_options(struct setup *s) {
    const char *name = s->instance;
    if (name && !setup_system_is_instance_name(name)) {
        return cli_refuse(s->args, "--instance: expected at most %d letters, digits, '-' and '_'", SETUP_INSTANCE_MAX);
    }
    if (s->given.joining && (s->replicas || s->arcs)) {
        return cli_refuse(s->args, "--replicas and --arcs apply only to a new swarm: omit them with --join");
    }
    if (s->disk_count > 0 && (name || s->args->dir_given)) {
        return cli_refuse(s->args, "--disk chooses the instance and its directory: omit --instance and -d");
    }
    if (s->disk_count == 0 && (s->ssd || s->replaces)) {
        return cli_refuse(s->args, "--ssd and --replace need --disk");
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
    char on_ssd[PATH_MAX + SETUP_NAME_SIZE];
    if (s->ssd) {
        (void)snprintf(on_ssd, sizeof(on_ssd), "%s/shoal-%s", s->ssd, s->disk->name);
        wanted = on_ssd;
    } else if (s->disk && !data) {
        wanted = s->disk->data;
    }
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

static unsigned port_of(const char *address) {
    const char *colon = strrchr(address, ':');
    return colon ? (unsigned)strtoul(colon + 1, NULL, 10) : 0;
}

static bool set_address(struct setup *s, const char *name, const char *address, unsigned port) {
    char text[MEMBER_ADDR_SIZE];
    const char *colon = strrchr(address, ':');
    CHECK(colon);
    (void)snprintf(text, sizeof(text), "%.*s:%u", (int)(colon - address), address, port);
    return config_set(s, name, &(const char *){text}, 1);
}

/* A disk keeps its port. The advertised port is as far from the given one as the listening port is. */
static bool merge_addresses_of_disk(struct setup *s) {
    const struct node_config_entry *listen = node_config_find(&s->node.config, "listen");
    const unsigned first = port_of(s->given.listen);
    unsigned port = listen ? port_of(listen->value) : 0;
    if (!listen && !setup_disk_choose_port(first, &port)) {
        return false;
    }
    const bool sets_listen = !listen || cli_given(s->args, "listen");
    if (sets_listen && !set_address(s, "listen", s->given.listen, port)) {
        return false;
    }

    const char *advertise = s->given.advertise;
    if (strchr(advertise, ':')) {
        return set_address(s, "advertise", advertise, port_of(advertise) + port - first);
    }
    return advertise[0] == '\0' || config_set(s, "advertise", &advertise, 1);
}

/* The name shows in the status which disk of which machine a node has. */
static bool merge_name_of_disk(struct setup *s) {
    char machine[MEMBER_NAME_SIZE] = "", name[MEMBER_NAME_SIZE];
    const char *prefix = cli_given_value(s->args, "name");
    if (!prefix && node_config_find(&s->node.config, "name")) {
        return true;
    }
    if (!prefix) {
        (void)gethostname(machine, sizeof(machine) - 1);
        machine[strcspn(machine, ".")] = '\0';
        prefix = machine;
    }
    (void)snprintf(name, sizeof(name), "%.*s-%s", MEMBER_NAME_SIZE - SETUP_INSTANCE_MAX - 2, prefix, s->disk->name);
    return config_set(s, "name", &(const char *){name}, 1);
}

static bool merge_given(struct setup *s, const char *const *names) {
    for (; *names; names++) {
        const char *value = cli_given_value(s->args, *names);
        if (value && !config_set(s, *names, &value, 1)) {
            return false;
        }
    }
    return true;
}

/* These settings differ between the nodes of one machine. */
static bool merge_own(struct setup *s) {
    if (!s->disk) {
        return merge_given(s, SETUP_ARGV("listen", "advertise", "name"));
    }
    if (!merge_addresses_of_disk(s)) {
        return false;
    }
    return merge_name_of_disk(s);
}

/* Merges the command line into the configuration in memory, and checks the result as the node will. */
static bool merge_config(struct setup *s) {
    const char *dir = s->dir;
    if (!config_set(s, "data", &dir, 1)) {
        return false;
    }
    if (s->given.peer_count > 0 && !config_set(s, "peer", s->given.peers, s->given.peer_count)) {
        return false;
    }

    if (!merge_own(s)) {
        return false;
    }
    if (!merge_given(s, SETUP_ARGV("zone", "role", "host", "capacity", "out-after", "reads", "log"))) {
        return false;
    }
    if (s->system.instance && !node_config_find(&s->node.config, "listen")) {
        cli_error("instance %s needs a port of its own: add an option such as --listen '[::]:7441'",
                  s->system.instance);
        return false;
    }
    if (node_options_apply_config(s->args, &s->node) != CLI_END) {
        return false;
    }
    return node_options_check_router(s->args, &s->node) == CLI_END;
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

static bool connect_to(const char *dir, struct cli_args *args, struct shoal **ret_shoal) {
    *args = (struct cli_args){.command = &command_setup};
    (void)snprintf(args->dir, sizeof(args->dir), "%s", dir);
    return cli_connect(args, NULL, -1, ret_shoal) == CLI_DONE;
}

static bool inherit(struct setup *s, const char *name, const char *value) {
    if (value[0] == '\0' || node_config_find(&s->node.config, name)) {
        return true;
    }
    return config_set(s, name, &value, 1);
}

/* A disk that is added later must count as part of the same machine. */
static bool inherit_location(struct setup *s, const struct shoal_node *sponsor) {
    char usual[MEMBER_HOST_SIZE] = "";
    (void)machine_id_host(usual);
    const bool has_chosen_host = sponsor->host && strcmp(sponsor->host, usual) != 0;
    if (has_chosen_host && !inherit(s, "host", sponsor->host)) {
        return false;
    }
    return inherit(s, "zone", sponsor->zone);
}

static bool take_ticket(struct setup *s, struct shoal *shoal) {
    const char *ticket;
    struct shoal_op *op = shoal_invite(shoal, NULL);
    if (cli_report(op, shoal_invite_result(op, &ticket)) != CLI_DONE) {
        return false;
    }
    node_options_release(&s->given);
    s->given.joining = ticket_decode(ticket, strlen(ticket), &s->given.ticket) == 0;
    if (!s->given.joining) {
        cli_error("the node in %s has created an unreadable ticket: retry with --join TICKET", s->sponsor);
    }
    return s->given.joining;
}

static bool get_invitation(struct setup *s) {
    struct cli_args args;
    struct member_reading reading = {.with_health = true};
    struct shoal *shoal;
    if (!connect_to(s->sponsor, &args, &shoal)) {
        return false;
    }
    bool ok = false;
    if (member_read(&args, shoal, &(const struct cli_member){0}, &reading) != CLI_DONE) {
        goto done;
    }
    if (!inherit_location(s, reading.node)) {
        goto done;
    }
    ok = take_ticket(s, shoal);
done:
    shoal_close(shoal);
    return ok;
}

static bool found_swarm(const struct setup *s) {
    const char *argv[] = {s->system.program, "init", "-d", s->dir, NULL, NULL, NULL, NULL, NULL};
    size_t count = 4;
    char chosen[sizeof("4294967295")];
    printf("Founding a new swarm in %s.\n", s->dir);
    if (s->replicas) {
        argv[count++] = "--replicas";
        argv[count++] = s->replicas;
    }
    if (s->arcs) {
        argv[count++] = "--arcs";
        argv[count] = s->arcs;
    } else if (s->disk) {
        const unsigned arcs = setup_disk_choose_arcs(s->disk_count);
        (void)snprintf(chosen, sizeof(chosen), "%u", arcs);
        printf("Its %u arcs suit up to %u disks, and cannot be changed; a larger swarm needs --arcs.\n", arcs,
               arcs / SETUP_ARCS_PER_DISK);
        argv[count++] = "--arcs";
        argv[count] = chosen;
    }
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

static void print_ports(const struct setup *s) {
    if (s->disk_count <= 1) {
        printf("port %u", port_of(s->node.listen));
        return;
    }
    fputs("ports", stdout);
    for (size_t i = 0; i < s->disk_count; i++) {
        printf("%s %u", i > 0 ? "," : "", s->ports[i]);
    }
}

static void print_next_steps(const struct setup *s) {
    if (strcmp(s->node.advertise, MEMBER_ADDR_NONE) == 0) {
        puts("\nNo port needs to be open: this node connects to the others.");
    } else if (node_options_router_port(&s->node) != 0) {
        fputs("\nThe log shows whether the router forwards a port. If this machine has a firewall, open TCP ", stdout);
        print_ports(s);
        puts(" in it.");
    } else {
        fputs("\nOpen TCP ", stdout);
        print_ports(s);
        puts(" to the other nodes.");
        puts("Open UDP port " DISCOVERY_PORT " on the LAN, so that nodes find each other if their addresses change.");
    }

    printf("\n  Configuration:       %s\n",
           s->disk_count > 1 ? SYSTEM_NODE_CONFIG_DIR "/node-*.conf" : s->system.config);
    if (s->system.has_systemd) {
        printf("  Log:                 sudo journalctl -u %s\n", s->disk_count > 1 ? "'shoal@*'" : s->system.unit);
    }
    if (s->disk) {
        printf("  Add a machine:       sudo shoal invite (then, there: sudo shoal setup --join TICKET%s%s --disk "
               "DIR...)\n",
               node_config_find(&s->node.config, "host") ? " --host NAME" : "", s->ssd ? " --ssd DIR" : "");
    } else if (s->system.instance) {
        printf("  Use this node:       sudo shoal status -d \"%s\"\n", s->dir);
    } else {
        puts("  Add a machine:       sudo shoal invite (then, there: sudo shoal setup --join TICKET)");
    }
    puts("  Use it without sudo: sudo usermod -aG " SYSTEM_NODE_USER " $USER (then log in again)");
}

static bool misses_a_member(const struct shoal_swarm *swarm) {
    for (size_t i = 0; i < swarm->node_count; i++) {
        if (!swarm->nodes[i]->reachable && swarm->nodes[i]->state != SHOAL_NODE_GONE) {
            return true;
        }
    }
    return false;
}

/* Whether an existing node is new to this machine, and may wait for a member to confirm its move. */
static bool may_await_vouch(const struct setup *s, const struct shoal_swarm *swarm) {
    return !s->had_node && !s->given.joining && misses_a_member(swarm);
}

/* The node's own response shows that it serves, and to which swarm it belongs. */
static bool confirm(const struct setup *s) {
    struct cli_args args;
    struct member_reading reading = {.with_health = true};
    struct shoal *shoal;
    char swarm[HEX_SIZE(SWARM_SHOWN)];
    if (!connect_to(s->dir, &args, &shoal)) {
        return false;
    }

    bool ok = false;
    if (member_read(&args, shoal, &(const struct cli_member){0}, &reading) != CLI_DONE) {
        goto done;
    }
    if (s->given.joining && memcmp(reading.swarm->id, s->given.ticket.swarm, SWARM_ID_SIZE) != 0) {
        cli_error("the node in %s belongs to another swarm than the ticket: to replace it, run "
                  "'systemctl stop %s', move that directory aside and retry; to keep both, use --instance NAME",
                  s->dir, s->system.unit);
        goto done;
    }
    hex_encode(reading.swarm->id, SWARM_SHOWN, swarm);
    printf("Node %u of swarm %s is running as service %s, and starts at boot.\n", reading.swarm->self, swarm,
           s->system.unit);
    const bool is_last = !s->disk || s->disk == &s->disks[s->disk_count - 1];
    if (is_last && may_await_vouch(s, reading.swarm)) {
        printf("A moved node waits until the other members confirm the move, and not all are reachable yet. If one is\n"
               "down, the node may need 'shoal vouch': see 'sudo shoal status -d \"%s\"'.\n",
               s->dir);
    } else if (is_last && s->given.joining && misses_a_member(reading.swarm)) {
        puts("It has not reached all members yet. In a few seconds, check the swarm with 'sudo shoal status'.");
    } else if (is_last && reading.swarm->tolerance) {
        const char *remedy = reading.swarm->tolerance_remedy;
        printf("For now, the swarm %s%s%s.\n", reading.swarm->tolerance, remedy[0] != '\0' ? "; " : "", remedy);
    }
    if (is_last && s->given.joining && strcmp(reading.node->role, "steady") == 0 && sys_has_battery()) {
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
    const bool exists = datadir_is_node(s->dir);
    if ((exists || s->given.joining) && (s->replicas || s->arcs)) {
        puts("Ignoring --replicas and --arcs: they were fixed when the swarm was founded.");
    }
    if (exists) {
        printf("Keeping the existing node in %s.\n", s->dir);
        return true;
    }
    if (s->given.joining) {
        return join_swarm(s);
    }
    return found_swarm(s);
}

/* An empty disk destroys nothing, but its operator may be about to discard the old one. */
static void warn_of_replacement(const struct setup *s) {
    struct cli_args args;
    struct member_reading reading = {.with_health = true};
    struct shoal *shoal;
    puts("Keep the old disk and its files until 'shoal status' is ok: they may be the last copy of some data.");
    if (!running_holds_lock(s->sponsor) || !connect_to(s->sponsor, &args, &shoal)) {
        return;
    }
    const bool is_known = member_read(&args, shoal, &(const struct cli_member){0}, &reading) == CLI_DONE;
    if (is_known && (reading.swarm->replicas == 1 || reading.swarm->health == SHOAL_UNAVAILABLE)) {
        cli_warning("the running nodes cannot supply all data: if the old disk still works, mount it instead");
    }
    shoal_close(shoal);
}

static bool check_disk(struct setup *s) {
    if (!s->system.has_systemd) {
        cli_error("--disk needs a running systemd: set up each disk with --instance, --listen and -d instead");
        return false;
    }
    if (!setup_disk_check(s->disk, &s->system, s->dir, s->replaces)) {
        return false;
    }
    if (s->replaces && s->disk == &s->disks[0]) {
        warn_of_replacement(s);
    }
    const bool has_sponsor = s->sponsor[0] != '\0' && strcmp(s->sponsor, s->dir) != 0;
    if (has_sponsor && !datadir_is_node(s->dir)) {
        return get_invitation(s);
    }
    return true;
}

static bool has_its_disk(const char *dir) {
    char fault[MOUNT_POINT_TEXT_SIZE];
    if (!datadir_is_node(dir) && mount_point_refuse_node(dir, fault)) {
        cli_error("%s", fault);
        return false;
    }
    return true;
}

static bool suits_node(const char *dir) {
    char why[DATADIR_ERROR_MAX];
    if (!datadir_is_node(dir) && disk_needs_refuse_node(dir, why, sizeof(why))) {
        cli_error("%s", why);
        return false;
    }
    return true;
}

/* Chooses the directory, and decides between keeping, joining and founding. */
static bool plan(struct setup *s) {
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
    if (!s->disk && !has_its_disk(s->dir)) {
        return false;
    }
    if (!suits_node(s->dir)) {
        return false;
    }
    if (s->disk && !check_disk(s)) {
        return false;
    }
    const bool founds = !s->given.joining && !datadir_is_node(s->dir);
    return !founds || may_found(s);
}

static bool set_up(struct setup *s) {
    if (!plan(s)) {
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
    if (s->disk && !setup_disk_prepare(s->disk, &s->system, s->dir)) {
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
    if (s->disk && !setup_disk_publish(s->disk, s->dir)) {
        return false;
    }
    return start(s);
}

/* ---- several disks ---------------------------------------------------------------------------------------------- */

/* A disk that was set up with an SSD keeps it without --ssd. */
static bool suits_disk(const struct setup *s, const struct setup_disk *disk) {
    char why[DATADIR_ERROR_MAX];
    const bool may_have_ssd = s->ssd || s->replaces || access(disk->chunks, F_OK) == 0;
    if (!may_have_ssd) {
        return suits_node(disk->data);
    }
    if (disk_needs_refuse_store(disk->chunks, why, sizeof(why))) {
        cli_error("%s", why);
        return false;
    }
    return true;
}

static bool examine_disks(struct setup *s) {
    if (s->ssd && (s->ssd[0] != '/' || access(s->ssd, F_OK) != 0)) {
        cli_error("--ssd %s: expected the absolute path of an existing directory", s->ssd);
        return false;
    }
    for (size_t i = 0; i < s->disk_count; i++) {
        if (!setup_disk_examine(s->disks, i, s->mount_points[i])) {
            return false;
        }
        if (!suits_disk(s, &s->disks[i])) {
            return false;
        }
    }
    return true;
}

static bool set_up_disks(struct setup *s) {
    if (!examine_disks(s)) {
        return false;
    }
    if (!s->given.joining) {
        (void)system_node_find(s->sponsor, sizeof(s->sponsor));
    }
    for (size_t i = 0; i < s->disk_count; i++) {
        s->disk = &s->disks[i];
        s->instance = s->disk->name;
        s->changed = false;
        node_options_init(&s->node);
        if (!set_up(s)) {
            return false;
        }
        setup_system_close(&s->system);
        s->ports[i] = port_of(s->node.listen);
        s->replicas = s->arcs = NULL;
        memcpy(s->sponsor, s->dir, sizeof(s->sponsor));
    }
    return true;
}

static bool set_up_all(struct setup *s) {
    if (s->disk_count > 0) {
        return set_up_disks(s);
    }
    return set_up(s);
}

/* ---- other swarms on the machine -------------------------------------------------------------------------------- */

struct default_node {
    char dir[PATH_MAX];
    char swarm[HEX_SIZE(SWARM_SHOWN)];
    bool has_warned;
};

/* It prints no error, because the setup has succeeded whatever the state of the other nodes is. */
static bool read_swarm(const char *dir, char out[HEX_SIZE(SWARM_SHOWN)]) {
    struct cli_args args = {.command = &command_setup};
    const struct shoal_swarm *swarm;
    struct shoal *shoal;
    (void)snprintf(args.dir, sizeof(args.dir), "%s", dir);
    if (cli_connect(&args, &(const struct cli_connect_params){.quiet = true}, -1, &shoal) != CLI_DONE) {
        return false;
    }
    const bool is_known = shoal_status_result(shoal_status_get(shoal, false), &swarm) == 0;
    if (is_known) {
        hex_encode(swarm->id, SWARM_SHOWN, out);
    }
    shoal_close(shoal);
    return is_known;
}

static void compare_swarm(void *ctx, const struct system_service *service) {
    struct default_node *used = ctx;
    char swarm[HEX_SIZE(SWARM_SHOWN)];
    if (used->has_warned || !read_swarm(service->dir, swarm) || strcmp(swarm, used->swarm) == 0) {
        return;
    }
    cli_warning("this machine has nodes of two swarms: commands and gateways without -d use swarm %s in %s, "
                "but service %s belongs to swarm %s. If one was founded by mistake, follow \"Merge two histories\" in "
                "rescue-rollback.md",
                used->swarm, used->dir, service->unit, swarm);
    used->has_warned = true;
}

static void warn_of_other_swarm(void) {
    struct default_node used = {0};
    if (system_node_find(used.dir, sizeof(used.dir)) && read_swarm(used.dir, used.swarm)) {
        system_services_running(compare_swarm, &used);
    }
}

/* ---- the command ------------------------------------------------------------------------------------------------ */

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
    } else if (set_up_all(s)) {
        print_next_steps(s);
        exit_code = cli_finish_output();
        warn_of_other_swarm();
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
    {"arcs", 0, "N",
     "Divide a new swarm's data into N arcs, a power of two (default: 1024; 2048 from three disks, and 4096 from six).",
     CLI_TEXT(struct setup, arcs)},
    {"disk", 0, "DIR",
     "Run a node on the disk that is mounted at DIR, with a port of its own. Repeat it for each disk.",
     .read = read_disk, .repeats = true},
    {"ssd", 0, "DIR", "Keep the logs and names of these disks in DIR, on a faster disk.", CLI_TEXT(struct setup, ssd)},
    {"replace", 0, NULL, "Accept an empty disk in place of one that has failed.", CLI_FLAG(struct setup, replaces)},
    {"instance", 0, "NAME",
     "Set up a further node on this machine: service shoal@NAME, configured in /etc/shoal/node-NAME.conf, with data "
     "in /var/lib/shoal-NAME. Needs --listen with a port of its own.",
     CLI_TEXT(struct setup, instance)},
    {"listen", 0, "HOST:PORT", "Accept connections from other nodes here (default: [::]:7440).", NODE_OPTION},
    {"advertise", 0, "HOST:PORT",
     "Publish this address to other nodes. Behind NAT, 'router' opens a port in the home router, and 'none' needs no "
     "port.",
     NODE_OPTION},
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
                "  shoal setup --join TICKET [OPTION...]\n"
                "  shoal setup --disk DIR... [--ssd DIR] [--replace] [OPTION...]\n",
    .options = options,
    .location_help = "Keep the node's data in DIR (default: /var/lib/shoal).",
    .description =
        "Install Shoal first, and run this as root. It creates the user 'shoal' and the data directory, saves\n"
        "the node's options in /etc/shoal/node.conf, starts and enables the service, waits until the node\n"
        "serves, and names the ports to open. 'shoal help node' explains the node's options. The ticket is\n"
        "never written to disk.\n\n"
        "It is safe to run again, also to retry a failed join: it keeps an existing node and never restarts\n"
        "a running one. Without systemd, it prepares the node and prints the command that starts it.\n\n"
        "With --disk /mnt/NAME, the service is shoal@NAME, and NAME is appended to the node's name. The ports\n"
        "count up from that of --listen. One use of a ticket admits all disks, and a disk that is added to a\n"
        "machine with a running node needs none.\n\n"
        "Root and members of group 'shoal' can then run every command without -d.\n",
    .run = setup_main,
    .local_only = true,
};

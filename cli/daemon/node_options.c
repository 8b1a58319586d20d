/* The options of 'shoal node', from the command line, a configuration file and the environment. */
#include "cli/daemon/node_options.h"

#include <fcntl.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cli/router/router.h"
#include "cli/term/parse.h"
#include "node/text/pasted_ticket.h"
#include "cli/daemon/enrol_options.h"
#include "cli/daemon/member_settings.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/uv/net_addr.h"
#include "cli/term/setting_args.h"
#include "node/system/paths.h"

#define OUT_AFTER_DEFAULT_MS 600000
#define OUT_AFTER_MIN_MS 5000 /* shorter outages happen on any network every day */

/* Each read_ function stores one value and returns NULL, or returns the cause and the remedy for a bad value. */

/* ":PORT" and "*:PORT" mean all addresses, as in many other servers. */
static const char *read_listen(struct node_options *o, const char *value) {
    char text[sizeof(o->listen)];
    struct net_addr addr;
    const char *port = value[0] == '*' ? value + 1 : value;
    const int size = snprintf(text, sizeof(text), port[0] == ':' ? "[::]%s" : "%s", port[0] == ':' ? port : value);
    if ((size_t)size >= sizeof(text) || net_addr_parse(text, &addr) != 0) {
        return "expected HOST:PORT, such as 192.0.2.7:7440, or :7440 for all addresses";
    }
    memcpy(o->listen, text, (size_t)size + 1);
    return NULL;
}

static const char *read_advertise(struct node_options *o, const char *value) {
    struct net_addr addr;
    const bool is_router = strcmp(value, ROUTER_WORD) == 0;
    if (is_router && router_absence()) {
        return router_absence();
    }
    const bool is_word = is_router || strcmp(value, MEMBER_ADDR_NONE) == 0;
    const bool usable = net_addr_parse(value, &addr) == 0 && addr.port_number != 0 && !net_addr_is_wildcard(&addr);
    if (strlen(value) >= sizeof(o->advertise) || !(usable || is_word)) {
        return "expected the HOST:PORT at which other nodes reach this node, router to let a home router forward a "
               "port, or none for a node behind NAT";
    }
    copy_member_address(value, o->advertise);
    return NULL;
}

static const char *read_peer(struct node_options *o, const char *value) {
    struct net_addr addr;
    bool domain = net_domain_valid(value) && strchr(value, '.'); /* a single word is a host without its port */
    bool usable = domain || (net_addr_parse(value, &addr) == 0 && addr.port_number != 0);
    if (strlen(value) >= MEMBER_ADDR_SIZE || !usable) {
        return "expected the HOST:PORT of another node, or a domain with SRV records";
    }
    _Static_assert(PEERS_ADDRS == 4, "the error and the help name the limit");
    if (o->peer_count == PEERS_ADDRS) {
        return "too many peers: give at most 4";
    }
    o->peers[o->peer_count++] = value;
    return NULL;
}

static const char *use_ticket(struct node_options *o, enum pasted_ticket_result result) {
    if (result == PASTED_TICKET_OK && o->ticket.for_client) {
        return "this ticket is for a remote client ('shoal login'); a node needs one from 'shoal invite' without "
               "--client";
    }
    o->joining = result == PASTED_TICKET_OK;
    return pasted_ticket_problem(result);
}

static const char *read_join(struct node_options *o, const char *value) {
    if (strcmp(value, "-") == 0) {
        return use_ticket(o, pasted_ticket_read(STDIN_FILENO, &o->ticket));
    }
    return use_ticket(o, pasted_ticket_parse(value, &o->ticket));
}

static const char *read_join_file(struct node_options *o, const char *value) {
    int fd = open(value, O_RDONLY | O_NOCTTY | O_CLOEXEC);
    if (fd < 0) {
        if (pasted_ticket_is_secret(value)) {
            return "expected a file name; give a ticket with --join";
        }
        return "no ticket can be read from this file: check its name and permissions";
    }
    const char *problem = use_ticket(o, pasted_ticket_read(fd, &o->ticket));
    (void)close(fd);
    return problem;
}

static const char *read_setting(struct node_options *o, const char *name, const char *value) {
    char text[CLI_DIR_MAX];
    const char *remedy = NULL;
    (void)snprintf(text, sizeof(text), "%s=%s", name, value); /* a truncated value is still too long */
    if (settings_parse(text, &o->settings, &remedy) != 0) {
        return remedy;
    }
    return NULL;
}

static const char *read_name(struct node_options *o, const char *value) {
    return read_setting(o, "name", value);
}

static const char *read_zone(struct node_options *o, const char *value) {
    return read_setting(o, "zone", value);
}

static const char *read_role(struct node_options *o, const char *value) {
    return read_setting(o, "role", value);
}

static const char *read_host(struct node_options *o, const char *value) {
    size_t size = strlen(value);
    bool valid = size > 0 && size < sizeof(o->host);
    if (strchr(value, ':') || strcmp(value, "0.0.0.0") == 0) {
        return "expected a name for this machine; give an address with --listen";
    }
    for (size_t i = 0; valid && i < size; i++) {
        valid = value[i] > ' ' && value[i] <= '~';
    }
    if (!valid) {
        return "expected 1 to 63 ASCII characters without spaces";
    }
    memcpy(o->host, value, size + 1);
    return NULL;
}

static const char *read_capacity(struct node_options *o, const char *value) {
    return read_setting(o, "capacity", value);
}

static const char *read_replicas(struct node_options *o, const char *value) {
    uint64_t count = 0;
    _Static_assert(PLACEMENT_REPLICAS_MAX == 7, "the error names the limit");
    if (parse_count(value, 1, PLACEMENT_REPLICAS_MAX, &count) != 0) {
        return "expected the number given to 'shoal init', from 1 to 7";
    }
    o->replicas = (uint32_t)count;
    return NULL;
}

static const char *read_arcs(struct node_options *o, const char *value) {
    uint64_t count = 0;
    if (parse_count(value, 1, UINT64_C(1) << RING_BITS_MAX, &count) != 0 || (count & (count - 1)) != 0) {
        return "expected the number given to 'shoal init', a power of two";
    }
    o->arcs = (uint32_t)count;
    return NULL;
}

static const char *read_out_after(struct node_options *o, const char *value) {
    uint64_t ms = 0;
    if (strcmp(value, "0") != 0 && (parse_duration(value, &ms) != 0 || ms < OUT_AFTER_MIN_MS)) {
        return "expected a time of at least 5s, such as 10m or 1h, or 0 for never";
    }
    o->out_after_ms = ms;
    return NULL;
}

static const char *read_reads(struct node_options *o, const char *value) {
    o->lease_reads = strcmp(value, "lease") == 0;
    if (!o->lease_reads && strcmp(value, "quorum") != 0) {
        return "expected quorum or lease";
    }
    return NULL;
}

static const char *read_upgrade(struct node_options *o, const char *value) {
    o->hold_upgrade = strcmp(value, "hold") == 0;
    if (!o->hold_upgrade && strcmp(value, "auto") != 0) {
        return "use auto or hold";
    }
    return NULL;
}

static const char *read_discovery(struct node_options *o, const char *value) {
    bool is_on;
    if (parse_switch(value, &is_on) != 0) {
        return "expected on or off";
    }
    o->no_discovery = !is_on;
    return NULL;
}

static const char *read_log(struct node_options *o, const char *value) {
    o->json = strcmp(value, "json") == 0;
    if (!o->json && strcmp(value, "text") != 0) {
        return "expected text or json";
    }
    return NULL;
}

static const char *read_group(struct node_options *o, const char *value) {
    const struct group *group = getgrnam(value);
    uint64_t number = 0;
    if (!group && parse_count(value, 0, UINT32_MAX - 1, &number) != 0) {
        return "no such group: create it with groupadd, or give its number";
    }
    o->shared = true;
    o->group = group ? group->gr_gid : (gid_t)number;
    return NULL;
}

static const char *read_rebuild(struct node_options *o, const char *value) {
    (void)value;
    o->rebuild = true;
    return NULL;
}

static const char *read_service(struct node_options *o, const char *value) {
    (void)value;
    o->service = true;
    return NULL;
}

static const char *read_config(struct node_options *o, const char *value) {
    if (o->config_path) {
        return "give only one configuration file";
    }
    o->config_path = value;
    return NULL;
}

/* ---- the table -------------------------------------------------------------------------------------------------- */

enum {
    ROW_NOT_IN_FILE = 1,
    ROW_SECRET = 2, /* errors do not repeat the value */
    ROW_REPEATS = 4,
    ROW_SECRET_PATH = 8, /* errors do not repeat the path, which may be the secret itself, given by mistake */
};

/* The `data` of a row, which is both a command-line option and a name in the configuration file. */
struct node_setting {
    const char *(*read)(struct node_options *o, const char *value);
    unsigned flags;
};

static cli_reader read_option;

// clang-format off
#define SETTING(reader, flags) .read = read_option, .data = &(const struct node_setting){(reader), (flags)}
// clang-format on

const struct cli_option node_option_table[] = {
    {"config", 0, "FILE",
     "Read options from FILE, one 'name = value' a line, such as 'zone = attic'. The command line overrides the "
     "file.",
     SETTING(read_config, ROW_NOT_IN_FILE)},
    {"listen", 0, "HOST:PORT", "Accept connections from other nodes here (default: [::]:7440).",
     SETTING(read_listen, 0)},
    {"advertise", 0, "HOST:PORT",
     "Publish this address to other nodes, such as a forwarded port. Default: the --listen address or, for a "
     "wildcard, the machine's first address that is not loopback. If no member can connect to that default, the node "
     "joins as one behind NAT. With 'router' it opens a port to the internet in the home router, by NAT-PMP, PCP or "
     "UPnP. With 'none' it is never dialled.",
     SETTING(read_advertise, 0)},
    {"peer", 0, "HOST:PORT",
     "Look for the swarm at this address too (up to 4 times; remembered). Needed only if this node and the others "
     "know no current address of each other and share no LAN, or if the nodes of a ticket have moved. A domain without "
     "a port is looked up as _shoal._tcp "
     "SRV records.",
     SETTING(read_peer, ROW_REPEATS), .repeats = true},
    {"discovery", 0, "on|off",
     "Look for other members by UDP multicast on the network of --listen while there is no quorum (default: on). A "
     "loopback address turns it off.",
     SETTING(read_discovery, 0)},
    {"join", 0, "TICKET",
     "Join the swarm in which 'shoal invite' printed TICKET; '-' reads standard input. Repeat it to retry a failed "
     "join. A member uses it only to find its swarm again after the members that it knew were replaced.",
     SETTING(read_join, ROW_SECRET | ROW_NOT_IN_FILE)},
    {"join-file", 0, "FILE", "Read the ticket from FILE.", SETTING(read_join_file, 0)},
    {"peers", 0, "NAME,...",
     "Form a swarm with these nodes, without tickets. List all nodes, including this one, as NAME or NAME:PORT. An "
     "empty node waits until it can join, and replaces the member that had its entry.",
     SETTING(enrol_read_peers, 0)},
    {"expect", 0, "N",
     "Found a swarm when --peers lists exactly N nodes, and all of them are running and empty. Without it the node "
     "only joins.",
     SETTING(enrol_read_expect, 0)},
    {"swarm-secret-file", 0, "FILE",
     "Read the secret that the --peers share from FILE: 64 digits from 'openssl rand -hex 32'.",
     SETTING(enrol_read_swarm_secret_file, ROW_SECRET_PATH)},
    {"rebuild", 0, NULL, "Recreate a lost log/ or meta/ in DIR, or refill an empty chunks/, from the other nodes.",
     SETTING(read_rebuild, ROW_NOT_IN_FILE)},
    {"name", 0, "NAME", "Name the node at its first start (default: the host name).", SETTING(read_name, 0)},
    {"zone", 0, "ZONE",
     "Place the node in a failure zone, such as a room or a site. Replicas go to different zones while there are "
     "enough.",
     SETTING(read_zone, 0)},
    {"role", 0, "ROLE",
     "Run as 'steady' (default), as 'part-time' on a machine that is often away, or as 'witness' on a small one that "
     "only completes the quorum of two others. On Windows and macOS, --join defaults to 'part-time'.",
     SETTING(read_role, 0)},
    {"host", 0, "NAME",
     "Name the machine (default: a hash of /etc/machine-id). Replicas go to different hosts while there are enough. "
     "Give it at every start in containers and in virtual machines that are clones or share a server.",
     SETTING(read_host, 0)},
    {"capacity", 0, "SIZE", "Use at most SIZE of the disk: 500GB, 10TiB or all (default).", SETTING(read_capacity, 0)},
    {"arcs", 0, "N", "Refuse to start unless the swarm has N arcs. With --expect, found it with N arcs.",
     SETTING(read_arcs, 0)},
    {"replicas", 0, "N",
     "Refuse to start unless the swarm was founded with N replicas. Ignored after 'shoal set swarm replicas=N'. "
     "With --expect, found it with N replicas.",
     SETTING(read_replicas, 0)},
    {"out-after", 0, "TIME",
     "Copy an unreachable or stalled node's data to other nodes after this timeout (default: 10m; 0 for never). The "
     "node keeps the copies that its arcs need on its host or in its zone. Use the same value on all nodes.",
     SETTING(read_out_after, 0)},
    {"reads", 0, "quorum|lease",
     "Confirm each read with a quorum (default), or let a leader serve reads for 0.12 s after a quorum replied. "
     "Leases are correct only if all clocks run at the same rate within 20% and no machine is suspended or migrated.",
     SETTING(read_reads, 0)},
    {"upgrade", 0, "auto|hold",
     "With hold, postpone the finalization of an upgrade that is pending at this start, as 'shoal upgrade hold' "
     "does. Default: auto.",
     SETTING(read_upgrade, 0)},
    {"log", 0, "text|json",
     "Log one event a line to standard error, as text (default) or as JSON with the fields time, level, kind and "
     "message.",
     SETTING(read_log, 0)},
    {"group", 0, "GROUP",
     "Let members of GROUP run every command through this node. They cannot read its key or files.",
     SETTING(read_group, 0)},
    {"service", 0, NULL,
     "Exit with status 78 instead of 1 if a restart cannot help: DIR holds no usable node, or the node has left its "
     "swarm.",
     SETTING(read_service, ROW_NOT_IN_FILE)},
    {0}};

static const struct cli_option *find_row(const char *name) {
    for (const struct cli_option *row = node_option_table; row->name; row++) {
        if (strcmp(row->name, name) == 0) {
            return row;
        }
    }
    return NULL;
}

static bool has_flag(const struct cli_option *row, unsigned flag) {
    return row && (((const struct node_setting *)row->data)->flags & flag) != 0;
}

/* `where` precedes the name in an error: "--" or "FILE:LINE: ". Errors may reach a log, so they never hold a ticket. */
static int apply(struct cli_args *args, struct node_options *o, const struct cli_option *row, char *value,
                 const char *where) {
    const char *problem = ((const struct node_setting *)row->data)->read(o, value);
    if (has_flag(row, ROW_SECRET)) {
        memset(value, '*', strlen(value)); /* every user can read /proc/PID/cmdline */
    }
    if (!problem) {
        return CLI_END;
    }
    if (!value || has_flag(row, ROW_SECRET | ROW_SECRET_PATH) || pasted_ticket_is_secret(value)) {
        return cli_refuse(args, "%s%s: %s", where, row->name, problem);
    }
    return cli_refuse(args, "%s%s %s: %s", where, row->name, value, problem);
}

int node_options_set(const struct cli_value *v) {
    const struct cli_option *row = find_row(v->option->name);
    CHECK(row);
    return apply(v->args, v->field, row, v->text, "--");
}

/* ---- the configuration file ------------------------------------------------------------------------------------- */

static int apply_data(struct cli_args *args, char *typed, const char *where) {
    const char *value = sys_path_from_user(typed);
    if (sys_path_root_size(value) == 0 || strlen(value) >= sizeof(args->dir)) {
        return cli_refuse(args, "%sdata: expected an absolute path", where);
    }
    if (!args->dir_given) {
        memcpy(args->dir, value, strlen(value) + 1);
    }
    return CLI_END;
}

static int apply_entry(struct cli_args *args, struct node_options *o, const struct node_config_entry *entry) {
    char where[NODE_CONFIG_ERROR_MAX];
    const struct cli_option *row = find_row(entry->name);
    const struct node_config_entry *first = node_config_find(&o->config, entry->name);
    (void)snprintf(where, sizeof(where), "%s:%u: ", o->config_path, entry->line);
    if (first != entry && !has_flag(row, ROW_REPEATS)) {
        return cli_refuse(args, "%s%s is already set on line %u: remove one of them", where, entry->name, first->line);
    }
    if (strcmp(entry->name, "data") == 0) {
        return apply_data(args, entry->value, where);
    }
    if (!row) {
        return cli_refuse(args, "%sunknown setting '%s': use the name of an option of 'shoal node'", where,
                          entry->name);
    }
    if (has_flag(row, ROW_NOT_IN_FILE)) {
        return cli_refuse(args, "%s%s is not allowed in a file: give --%s on the command line", where, entry->name,
                          entry->name);
    }
    return apply(args, o, row, entry->value, where);
}

int node_options_apply_config(struct cli_args *args, struct node_options *o) {
    CHECK(o->config_path);
    for (unsigned i = 0; i < o->config.count; i++) {
        const int rc = apply_entry(args, o, &o->config.entries[i]);
        if (rc != CLI_END) {
            return rc;
        }
    }
    return CLI_END;
}

/* Loads the file, without the entries that the command line has set so far. */
static int load_config(struct cli_args *args, struct node_options *o) {
    struct node_config *config = &o->config;
    unsigned kept = 0;
    if (node_config_load(config, o->config_path) != 0) {
        return cli_refuse(args, "%s", config->error);
    }
    for (unsigned i = 0; i < config->count; i++) {
        const struct cli_option *row = find_row(config->entries[i].name);
        if (!row || !cli_given(args, row->name) || has_flag(row, ROW_NOT_IN_FILE)) {
            config->entries[kept++] = config->entries[i];
        }
    }
    config->count = kept;
    return node_options_apply_config(args, o);
}

/* ---- the command line ------------------------------------------------------------------------------------------- */

/* The file is read where --config stands, because its `data` must be known before cli_parse() picks a default. Later
 * options overwrite its values. */
static int read_option(const struct cli_value *v) {
    const struct node_setting *setting = v->option->data;
    struct node_options *o = v->state;
    if (setting->read == read_peer && !cli_given(v->args, "peer")) {
        o->peer_count = 0;
    }
    int result = apply(v->args, o, v->option, v->text, "--");
    if (result == CLI_END && setting->read == read_config) {
        return load_config(v->args, o);
    }
    return result;
}

/* A host name stays valid when its address changes, so the node advertises the name. */
static void advertise_name(struct node_options *o) {
    struct net_addr addr;
    if (o->advertise[0] == '\0' && net_addr_parse(o->listen, &addr) == 0 && !addr.numeric && addr.port_number != 0) {
        copy_member_address(o->listen, o->advertise);
    }
}

void node_options_init(struct node_options *o) {
    memset(o, 0, sizeof(*o));
    memcpy(o->listen, NODE_LISTEN_DEFAULT, sizeof(NODE_LISTEN_DEFAULT));
    o->out_after_ms = OUT_AFTER_DEFAULT_MS;
}

uint16_t node_options_router_port(const struct node_options *o) {
    struct net_addr addr;
    if (strcmp(o->advertise, ROUTER_WORD) != 0 || net_addr_parse(o->listen, &addr) != 0) {
        return 0;
    }
    return net_addr_is_wildcard(&addr) ? addr.port_number : 0;
}

int node_options_check_router(struct cli_args *args, const struct node_options *o) {
    if (strcmp(o->advertise, ROUTER_WORD) != 0) {
        return CLI_END;
    }
    if (node_options_router_port(o) == 0) {
        return cli_refuse(args, "--advertise router needs a fixed port on all addresses: use --listen :7440");
    }
    if (o->enrol.peer_count > 0) {
        return cli_refuse(args, "--advertise router cannot match an entry of --peers: join with a ticket instead");
    }
    return CLI_END;
}

int node_options_expect_end(struct cli_args *args) {
    if (args->operand_count > 0 && pasted_ticket_is_secret(args->operands[0])) {
        return cli_refuse(args, "%s: give a ticket with --join", args->command->name);
    }
    return cli_expect_operands(args, 0, 0);
}

/* The command line and the file override these variables. An empty variable counts as unset. */
static int read_environment(struct cli_args *args, struct node_options *o) {
    const struct {
        const char *name;
        const char *(*read)(struct node_options *o, const char *value);
        bool overridden;
    } variables[] = {{"SHOAL_PEERS", enrol_read_peers, o->enrol.peer_count > 0},
                     {"SHOAL_EXPECT", enrol_read_expect, o->enrol.expect > 0},
                     {"SHOAL_SWARM_SECRET", enrol_read_swarm_secret, o->has_secret},
                     {"SHOAL_SWARM_SECRET_FILE", enrol_read_swarm_secret_file, o->has_secret}};
    for (size_t i = 0; i < COUNT_OF(variables); i++) {
        const char *value = getenv(variables[i].name);
        if (variables[i].overridden || !value || value[0] == '\0') {
            continue;
        }
        const char *problem = variables[i].read(o, value);
        if (problem) {
            return cli_refuse(args, "%s: %s", variables[i].name, problem);
        }
    }

    CHECK(unsetenv("SHOAL_SWARM_SECRET") == 0); /* Health checks inherit the environment. */
    const char *problem = enrol_options_finish(o);
    if (problem) {
        return cli_refuse(args, "%s", problem);
    }
    return CLI_END;
}

int node_options_read(struct cli_args *args, struct node_options *out) {
    node_options_init(out);
    int result = cli_parse(args, out);
    if (result == CLI_END) {
        result = read_environment(args, out);
    }
    advertise_name(out);
    if (result == CLI_END) {
        result = node_options_check_router(args, out);
    }
    if (result != CLI_END) {
        return result;
    }
    return node_options_expect_end(args);
}

void node_options_release(struct node_options *o) {
    ticket_release(&o->ticket);
    explicit_bzero(o->enrol.secret, sizeof(o->enrol.secret));
    o->joining = false;
}

#include "cli/daemon/node_options.h"

#include <fcntl.h>
#include <grp.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/parse.h"
#include "cli/term/pasted_ticket.h"
#include "cli/daemon/member_settings.h"
#include "crypto/check.h"
#include "node/uv/net_addr.h"
#include "cli/term/setting_args.h"

#define OPTION_FIRST 256 /* the getopt code of the table's first row */
#define OUT_AFTER_DEFAULT_MS 600000
#define OUT_AFTER_LEAST_MS 5000 /* shorter outages happen on any network every day */

/* Each read_ function stores one value and returns NULL, or returns the cause and the remedy for a bad value. */

static const char *read_listen(struct node_options *o, const char *value) {
    struct net_addr addr;
    if (strlen(value) >= sizeof(o->listen) || net_addr_parse(value, &addr) != 0) {
        return "expected HOST:PORT, such as [::]:7440 or 192.0.2.7:7440";
    }
    memcpy(o->listen, value, strlen(value) + 1);
    return NULL;
}

/* Older releases cannot parse an address whose host name ends in a dot. */
static void set_advertise(struct node_options *o, const char *address) {
    memcpy(o->advertise, address, strlen(address) + 1);
    char *dot = strstr(o->advertise, ".:");
    if (dot) {
        memmove(dot, dot + 1, strlen(dot));
    }
}

static const char *read_advertise(struct node_options *o, const char *value) {
    struct net_addr addr;
    bool usable = net_addr_parse(value, &addr) == 0 && addr.port_number != 0 && !net_addr_is_wildcard(&addr);
    if (strlen(value) >= sizeof(o->advertise) || !(usable || strcmp(value, MEMBER_ADDR_NONE) == 0)) {
        return "expected the HOST:PORT at which other nodes reach this node, or none for a node behind NAT";
    }
    set_advertise(o, value);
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
        return pasted_ticket_is_secret(value) ? "expected a file name; give a ticket with --join"
                                              : "no ticket can be read from this file: check its name and permissions";
    }
    const char *problem = use_ticket(o, pasted_ticket_read(fd, &o->ticket));
    (void)close(fd);
    return problem;
}

static const char *read_setting(struct node_options *o, const char *name, const char *value) {
    char text[CLI_DIR_MAX];
    const char *remedy = NULL;
    (void)snprintf(text, sizeof(text), "%s=%s", name, value); /* a truncated value is still too long */
    return settings_parse(text, &o->settings, &remedy) == 0 ? NULL : remedy;
}

static const char *read_name(struct node_options *o, const char *value) {
    return read_setting(o, "name", value);
}

static const char *read_zone(struct node_options *o, const char *value) {
    return read_setting(o, "zone", value);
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
    if (strcmp(value, "0") != 0 && (parse_duration(value, &ms) != 0 || ms < OUT_AFTER_LEAST_MS)) {
        return "expected a time of at least 5s, such as 10m or 1h, or 0 for never";
    }
    o->out_after_ms = ms;
    return NULL;
}

static const char *read_reads(struct node_options *o, const char *value) {
    o->lease_reads = strcmp(value, "lease") == 0;
    return o->lease_reads || strcmp(value, "quorum") == 0 ? NULL : "expected quorum or lease";
}

static const char *read_upgrade(struct node_options *o, const char *value) {
    o->hold_upgrade = strcmp(value, "hold") == 0;
    return o->hold_upgrade || strcmp(value, "auto") == 0 ? NULL : "use auto or hold";
}

static const char *read_discovery(struct node_options *o, const char *value) {
    o->no_discovery = strcmp(value, "off") == 0;
    return o->no_discovery || strcmp(value, "on") == 0 ? NULL : "expected on or off";
}

static const char *read_log(struct node_options *o, const char *value) {
    o->json = strcmp(value, "json") == 0;
    return o->json || strcmp(value, "text") == 0 ? NULL : "expected text or json";
}

static const char *read_group(struct node_options *o, const char *value) {
    const struct group *group = getgrnam(value);
    if (!group) {
        return "no such group: create it with groupadd";
    }
    o->shared = true;
    o->group = group->gr_gid;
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
    ROW_NO_VALUE = 1,
    ROW_NOT_IN_FILE = 2,
    ROW_SECRET = 4, /* errors do not repeat the value */
    ROW_REPEATS = 8,
};

/* A row is both a command-line option and a name in the configuration file. */
static const struct option_row {
    const char *name;
    const char *(*read)(struct node_options *o, const char *value);
    unsigned flags;
} rows[] = {
    {"listen", read_listen, 0},
    {"advertise", read_advertise, 0},
    {"peer", read_peer, ROW_REPEATS},
    {"discovery", read_discovery, 0},
    {"join", read_join, ROW_SECRET | ROW_NOT_IN_FILE},
    {"join-file", read_join_file, 0},
    {"name", read_name, 0},
    {"zone", read_zone, 0},
    {"host", read_host, 0},
    {"capacity", read_capacity, 0},
    {"replicas", read_replicas, 0},
    {"arcs", read_arcs, 0},
    {"out-after", read_out_after, 0},
    {"reads", read_reads, 0},
    {"log", read_log, 0},
    {"upgrade", read_upgrade, 0},
    {"group", read_group, 0},
    {"config", read_config, ROW_NOT_IN_FILE},
    {"rebuild", read_rebuild, ROW_NO_VALUE | ROW_NOT_IN_FILE},
    {"service", read_service, ROW_NO_VALUE | ROW_NOT_IN_FILE},
};

#define ROWS (sizeof(rows) / sizeof(rows[0]))

static const struct option_row *find_row(const char *name) {
    for (size_t i = 0; i < ROWS; i++) {
        if (strcmp(rows[i].name, name) == 0) {
            return &rows[i];
        }
    }
    return NULL;
}

/* `where` precedes the name in an error: "--" or "FILE:LINE: ". Errors may reach a log, so they never hold a ticket. */
static int apply(struct cli_args *args, struct node_options *o, const struct option_row *row, char *value,
                 const char *where) {
    const char *problem = row->read(o, value);
    if (row->flags & ROW_SECRET) {
        memset(value, '*', strlen(value)); /* every user can read /proc/PID/cmdline */
    }
    if (!problem) {
        return CLI_END;
    }
    if (!value || (row->flags & ROW_SECRET) || pasted_ticket_is_secret(value)) {
        return cli_refuse(args, "%s%s: %s", where, row->name, problem);
    }
    return cli_refuse(args, "%s%s %s: %s", where, row->name, value, problem);
}

int node_options_set(struct cli_args *args, struct node_options *o, const char *name, char *value) {
    const struct option_row *row = find_row(name);
    CHECK(row);
    return apply(args, o, row, value, "--");
}

/* ---- the configuration file ------------------------------------------------------------------------------------- */

static int apply_data(struct cli_args *args, const char *value, const char *where) {
    if (value[0] != '/' || strlen(value) >= sizeof(args->dir)) {
        return cli_refuse(args, "%sdata: expected an absolute path", where);
    }
    if (!args->dir_given) {
        memcpy(args->dir, value, strlen(value) + 1);
    }
    return CLI_END;
}

static int apply_entry(struct cli_args *args, struct node_options *o, const struct node_config_entry *e) {
    char where[NODE_CONFIG_ERROR_MAX];
    const struct option_row *row = find_row(e->name);
    const struct node_config_entry *first = node_config_find(&o->config, e->name);
    (void)snprintf(where, sizeof(where), "%s:%u: ", o->config_path, e->line);
    if (first != e && !(row && (row->flags & ROW_REPEATS))) {
        return cli_refuse(args, "%s%s is already set on line %u: remove one of them", where, e->name, first->line);
    }
    if (strcmp(e->name, "data") == 0) {
        return apply_data(args, e->value, where);
    }
    if (!row) {
        return cli_refuse(args, "%sunknown setting '%s': use the name of an option of 'shoal node'", where, e->name);
    }
    if (row->flags & ROW_NOT_IN_FILE) {
        return cli_refuse(args, "%s%s is not allowed in a file: give --%s on the command line", where, e->name,
                          e->name);
    }
    return apply(args, o, row, e->value, where);
}

int node_options_apply_config(struct cli_args *args, struct node_options *o) {
    int result = CLI_END;
    CHECK(o->config_path);
    for (unsigned i = 0; result == CLI_END && i < o->config.count; i++) {
        result = apply_entry(args, o, &o->config.entries[i]);
    }
    return result;
}

/* Loads the file, without the entries that the command line has set so far. */
static int load_config(struct cli_args *args, struct node_options *o, const bool given[ROWS]) {
    struct node_config *c = &o->config;
    unsigned kept = 0;
    if (node_config_load(c, o->config_path) != 0) {
        return cli_refuse(args, "%s", c->error);
    }
    for (unsigned i = 0; i < c->count; i++) {
        const struct option_row *row = find_row(c->entries[i].name);
        if (!row || !given[row - rows] || (row->flags & ROW_NOT_IN_FILE)) {
            c->entries[kept++] = c->entries[i];
        }
    }
    c->count = kept;
    return node_options_apply_config(args, o);
}

/* ---- the command line ------------------------------------------------------------------------------------------- */

/* The file is read where --config stands, because its `data` must be known before cli_next() picks a default. Later
 * options overwrite its values. */
static int read_option(struct cli_args *args, struct node_options *o, const struct option_row *row, bool given[ROWS]) {
    if (row->read == read_peer && !given[row - rows]) {
        o->peer_count = 0;
    }
    given[row - rows] = true;
    int result = apply(args, o, row, optarg, "--");
    return result == CLI_END && row->read == read_config ? load_config(args, o, given) : result;
}

/* A host name stays valid when its address changes, so the node advertises the name. */
static void advertise_name(struct node_options *o) {
    struct net_addr addr;
    if (o->advertise[0] == '\0' && net_addr_parse(o->listen, &addr) == 0 && !addr.numeric && addr.port_number != 0) {
        set_advertise(o, o->listen);
    }
}

void node_options_init(struct node_options *o) {
    memset(o, 0, sizeof(*o));
    memcpy(o->listen, NODE_LISTEN_DEFAULT, sizeof(NODE_LISTEN_DEFAULT));
    o->out_after_ms = OUT_AFTER_DEFAULT_MS;
}

int node_options_expect_end(struct cli_args *args) {
    if (args->operand_count > 0 && pasted_ticket_is_secret(args->operands[0])) {
        return cli_refuse(args, "%s: give a ticket with --join", args->command->name);
    }
    return cli_expect_operands(args, 0, 0);
}

int node_options_read(struct cli_args *args, struct node_options *out) {
    static const struct option common[] = {CLI_LONG_OPTIONS, {0}};
    struct option options[ROWS + sizeof(common) / sizeof(common[0])];
    bool given[ROWS] = {false};
    int result = CLI_END;
    node_options_init(out);
    for (size_t i = 0; i < ROWS; i++) {
        int has_value = rows[i].flags & ROW_NO_VALUE ? no_argument : required_argument;
        options[i] = (struct option){rows[i].name, has_value, NULL, OPTION_FIRST + (int)i};
    }
    memcpy(options + ROWS, common, sizeof(common));
    args->short_options = CLI_SHORT_OPTIONS;
    args->long_options = options;
    for (int option; result == CLI_END && (option = cli_next(args)) != CLI_END;) {
        result = option == CLI_STOP ? CLI_STOP : read_option(args, out, &rows[option - OPTION_FIRST], given);
    }
    args->long_options = NULL;
    advertise_name(out);
    return result == CLI_END ? node_options_expect_end(args) : result;
}

void node_options_release(struct node_options *o) {
    ticket_release(&o->ticket);
    o->joining = false;
}

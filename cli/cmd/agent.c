/* shoal agent: runs jobs on this machine, and lists and drains agents. */
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/jobs/agent.h"
#include "cli/jobs/agent_admin.h"
#include "cli/term/connect.h"
#include "cli/term/parse.h"
#include "cli/term/verb_options.h"

#define SYSTEM_DIR "/var/lib/shoal-agent"
#define DRAIN_DEFAULT_MS 30000
#define TTL_DEFAULT_MS 10000
#define CPUS_MAX 100000
#define MILLI 1000
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define ADDRESS_MAX 190

enum {
    OPTION_USER = 256,
    OPTION_TRUST,
    OPTION_NAME,
    OPTION_DIR,
    OPTION_CPUS,
    OPTION_MEMORY,
    OPTION_LABEL,
    OPTION_ZONE,
    OPTION_ADDRESS,
    OPTION_SANDBOX,
    OPTION_BWRAP,
    OPTION_DRAIN_TIME,
    OPTION_TTL,
    OPTION_FORCE,
    OPTION_CANCEL,
    OPTION_WAIT,
    OPTION_JSON,
    OPTION_POOL
};
#define SERVE_OPTIONS (OPTION_BIT(OPTION_FORCE) - 1)
#define DRAIN_OPTIONS (OPTION_BIT(OPTION_FORCE) | OPTION_BIT(OPTION_CANCEL) | OPTION_BIT(OPTION_WAIT))

struct agent_command {
    struct cli_args args;
    struct agent_options options;
    size_t label_count;
    uint32_t given; /* OPTION_BIT of each option */
    uint64_t wait_ms;
    char host_name[HOST_NAME_MAX + 1], dir[PATH_MAX];
};

static bool is_name(const char *text) {
    const size_t size = strspn(text, NAME_CHARACTERS);
    return size > 0 && size <= SHOAL_JOB_NAME_MAX && text[size] == '\0';
}

static int read_name(struct cli_args *args, const char *option, const char **ret_name) {
    *ret_name = optarg;
    return is_name(optarg) ? CLI_END
                           : cli_refuse(args, "agent: %s '%s': use 1 to %d letters, digits, '.', '_' and '-'", option,
                                        optarg, SHOAL_JOB_NAME_MAX);
}

static int read_duration(struct cli_args *args, const char *option, uint64_t *ret_ms) {
    *ret_ms = 0;
    return strcmp(optarg, "0") == 0 || parse_duration(optarg, ret_ms) == 0
               ? CLI_END
               : cli_refuse(args, "agent: %s '%s': expected a duration, such as 30s", option, optarg);
}

static int read_cpus(struct agent_command *c) {
    char *end;
    const double cpus = strtod(optarg, &end);
    if (*end != '\0' || !(cpus * MILLI >= 1 && cpus <= CPUS_MAX)) {
        return cli_refuse(&c->args, "agent: --cpus '%s': expected a number above 0, such as 4 or 1.5", optarg);
    }
    c->options.cpu_milli = (uint32_t)((uint64_t)(cpus * 2 * MILLI + 1) / 2);
    return CLI_END;
}

static int read_option(struct agent_command *c, int option) {
    struct agent_options *o = &c->options;
    c->given |= OPTION_BIT(option);
    switch (option) {
    case OPTION_USER:
        return verb_options_need_value(&c->args, "--user", o->user = optarg);
    case OPTION_TRUST:
        return verb_options_need_value(&c->args, "--trust", o->trust = optarg);
    case OPTION_DIR:
        return verb_options_need_value(&c->args, "--dir", o->dir = optarg);
    case OPTION_BWRAP:
        return verb_options_need_value(&c->args, "--bwrap", o->bwrap = optarg);
    case OPTION_POOL:
        return read_name(&c->args, "--pool", &o->pool);
    case OPTION_NAME:
        return read_name(&c->args, "--name", &o->name);
    case OPTION_ZONE:
        return read_name(&c->args, "--zone", &o->zone);
    case OPTION_LABEL:
        return c->label_count < AGENT_LABELS_MAX
                   ? read_name(&c->args, "--label", &o->labels[c->label_count++])
                   : cli_refuse(&c->args, "agent: the limit is %d labels", AGENT_LABELS_MAX);
    case OPTION_ADDRESS:
        o->address = optarg;
        return optarg[0] != '\0' && strlen(optarg) <= ADDRESS_MAX && !optarg[strspn(optarg, NAME_CHARACTERS ":[]")] &&
                       (!strchr(optarg, ':') || strchr(optarg, ':') != strrchr(optarg, ':')) && !strstr(optarg, "]:")
                   ? CLI_END
                   : cli_refuse(&c->args,
                                "agent: --address '%s': expected a host name or an IP address, without a port", optarg);
    case OPTION_CPUS:
        return read_cpus(c);
    case OPTION_MEMORY:
        return parse_size(optarg, &o->memory_bytes) == 0
                   ? CLI_END
                   : cli_refuse(&c->args, "agent: --memory '%s': expected a size, such as 8G", optarg);
    case OPTION_DRAIN_TIME:
        return read_duration(&c->args, "--drain-time", &o->drain_ms);
    case OPTION_TTL:
        return parse_duration(optarg, &o->ttl_ms) == 0 && o->ttl_ms >= SHOAL_TTL_MIN_MS && o->ttl_ms <= SHOAL_TTL_MAX_MS
                   ? CLI_END
                   : cli_refuse(&c->args, "agent: --ttl '%s': expected a duration from 2s to 24h", optarg);
    case OPTION_WAIT:
        return read_duration(&c->args, "--wait", &c->wait_ms);
    default:
        return option == CLI_STOP ? CLI_STOP : CLI_END;
    }
}

static void set_defaults(struct agent_command *c) {
    const char *home = getenv("HOME");
    cpu_set_t cpus;
    (void)gethostname(c->host_name, sizeof(c->host_name) - 1);
    c->host_name[strcspn(c->host_name, ".")] = '\0';
    (void)snprintf(c->dir, sizeof(c->dir), "%s/.shoal-agent", home ? home : "");
    c->wait_ms = SHOAL_FOREVER;
    c->options = (struct agent_options){
        .args = &c->args,
        .pool = "default",
        .name = c->host_name,
        .dir = geteuid() == 0 ? SYSTEM_DIR : c->dir,
        .bwrap = "bwrap",
        .cpu_milli = MILLI * (uint32_t)(sched_getaffinity(0, sizeof(cpus), &cpus) == 0 ? CPU_COUNT(&cpus) : 1),
        .memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE),
        .drain_ms = DRAIN_DEFAULT_MS,
        .ttl_ms = TTL_DEFAULT_MS};
}

static int serve(struct agent_command *c) {
    if (verb_options_check(&c->args, "without ls or drain", c->given & (DRAIN_OPTIONS | OPTION_BIT(OPTION_JSON)), 0) ==
        CLI_STOP) {
        return c->args.exit;
    }
    c->options.sandbox = (c->given & OPTION_BIT(OPTION_SANDBOX)) != 0;
    if (!c->options.user || !c->options.trust) {
        (void)cli_refuse(&c->args, "agent: --user and --trust are required");
    } else if (!is_name(c->options.name)) {
        (void)cli_refuse(&c->args, "agent: the host name cannot name an agent; give --name");
    } else {
        return agent_serve(&c->options);
    }
    return c->args.exit;
}

static int administer(struct agent_command *c, bool drains) {
    const bool json = c->given & OPTION_BIT(OPTION_JSON), force = c->given & OPTION_BIT(OPTION_FORCE);
    const bool cancel = c->given & OPTION_BIT(OPTION_CANCEL);
    const uint32_t refused = SERVE_OPTIONS | (!drains ? DRAIN_OPTIONS : cancel ? OPTION_BIT(OPTION_FORCE) : 0);
    struct shoal *s;
    if (cli_expect_operands(&c->args, 1, drains ? 2 : 1) == CLI_STOP ||
        verb_options_check(&c->args,
                           !drains  ? "with 'ls'"
                           : cancel ? "with 'drain --cancel'"
                                    : "with 'drain'",
                           c->given & refused, 0) == CLI_STOP) {
        return c->args.exit;
    }
    const char *name = c->args.operand_count > 1 ? c->args.operands[1] : c->host_name;
    const int drain = cancel ? SHOAL_DRAIN_NONE : force ? SHOAL_DRAIN_EVICT : SHOAL_DRAIN_MOVE;
    int exit_code = cli_connect(&c->args, NULL, -1, &s);
    if (exit_code == CLI_DONE) {
        exit_code = drains ? agent_admin_drain(s, c->options.pool, name, drain, c->wait_ms, json)
                           : agent_admin_list(s, c->options.pool, json);
        shoal_close(s);
    }
    return exit_code;
}

static int agent_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"user", required_argument, NULL, OPTION_USER},
                                            {"trust", required_argument, NULL, OPTION_TRUST},
                                            {"name", required_argument, NULL, OPTION_NAME},
                                            {"dir", required_argument, NULL, OPTION_DIR},
                                            {"cpus", required_argument, NULL, OPTION_CPUS},
                                            {"memory", required_argument, NULL, OPTION_MEMORY},
                                            {"label", required_argument, NULL, OPTION_LABEL},
                                            {"zone", required_argument, NULL, OPTION_ZONE},
                                            {"address", required_argument, NULL, OPTION_ADDRESS},
                                            {"sandbox", no_argument, NULL, OPTION_SANDBOX},
                                            {"bwrap", required_argument, NULL, OPTION_BWRAP},
                                            {"drain-time", required_argument, NULL, OPTION_DRAIN_TIME},
                                            {"ttl", required_argument, NULL, OPTION_TTL},
                                            {"force", no_argument, NULL, OPTION_FORCE},
                                            {"cancel", no_argument, NULL, OPTION_CANCEL},
                                            {"wait", required_argument, NULL, OPTION_WAIT},
                                            {"json", no_argument, NULL, OPTION_JSON},
                                            {"pool", required_argument, NULL, OPTION_POOL},
                                            {0}};
    struct agent_command c = {.args = {.command = &command_agent,
                                       .argc = argc,
                                       .argv = argv,
                                       .short_options = CLI_SHORT_OPTIONS,
                                       .long_options = options}};
    set_defaults(&c);
    for (int option; (option = cli_next(&c.args)) != CLI_END;) {
        if (read_option(&c, option) == CLI_STOP) {
            return c.args.exit;
        }
    }
    if (c.args.operand_count == 0) {
        return serve(&c);
    }
    const char *verb = c.args.operands[0];
    if (strcmp(verb, "ls") == 0 || strcmp(verb, "drain") == 0) {
        return administer(&c, strcmp(verb, "drain") == 0);
    }
    (void)cli_refuse(&c.args, "agent: expected ls, drain or only options, not '%s'", verb);
    return c.args.exit;
}

const struct cli_command command_agent = {
    .name = "agent",
    .summary = "run jobs on this machine; list and drain agents",
    .usage = "  shoal agent [-d DIR] --user USER --trust FILE [--pool POOL] [OPTION]...\n"
             "  shoal agent ls [-d DIR] [--pool POOL] [--json]\n"
             "  shoal agent drain [-d DIR] [--pool POOL] [--force | --cancel] [--wait TIME] [--json] [NAME]\n\n"
             "  -d, --data DIR     Use the node with this data directory.\n"
             "  --pool POOL        Use this pool of agents and jobs. The default is 'default'.\n"
             "  --user USER        Run jobs as USER or USER:GROUP, given by name or number.\n"
             "  --trust FILE       Run only jobs signed by the keys in FILE; see 'shoal job key'.\n"
             "  --name NAME        Name the agent. The default is the host name.\n"
             "  --dir DIR          Keep the agent's state and the jobs' files here. The default is\n"
             "                     " SYSTEM_DIR ", or ~/.shoal-agent for a user other than root.\n"
             "  --cpus N           Let jobs reserve this many CPUs. The default is all.\n"
             "  --memory SIZE      Let jobs reserve this much memory. The default is all.\n"
             "  --label LABEL      Add a label that jobs can select. May be repeated.\n"
             "  --zone ZONE        Set the zone for spreading instances. The default is the node's.\n"
             "  --address HOST     Announce services at this host. The default is the node's address,\n"
             "                     or the address from which this machine reaches the swarm.\n"
             "  --sandbox          Run every job under bubblewrap, not only those that request it.\n"
             "  --bwrap PATH       Use this bubblewrap program.\n"
             "  --drain-time TIME  Give tasks this long to move or finish when the agent stops (30s).\n"
             "  --ttl TIME         Give up the agent's tasks when it is unreachable for this long (10s).\n"
             "  --force            Make a drain also stop the tasks that cannot move.\n"
             "  --cancel           End a drain, so that the agent takes tasks again.\n"
             "  --wait TIME        Wait at most this long for a drain; with 0, only request it.\n"
             "  --json             Print JSON.\n\n"
             "The agent prints a line that starts with 'ready:' when it has joined its pool. SIGTERM or SIGINT\n"
             "drains and stops it, and a second signal ends the drain time. Restart it to reread FILE.\n\n"
             "Start the agent as root. USER must not be root, and must have no access to the node. Limits on\n"
             "memory and processes need a cgroup (version 2) that contains only the agent, as in its systemd\n"
             "unit. Without one, jobs with such limits do not run on this agent.\n\n"
             "A drain makes an agent take no new tasks. Services and movable tasks move when another agent fits\n"
             "them, and other tasks finish. NAME defaults to the host name. A drain outlasts a restart.\n",
    .run = agent_run,
};

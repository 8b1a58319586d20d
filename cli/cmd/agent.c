/* shoal agent: runs jobs on this machine, and lists and drains agents. */
#include <errno.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/jobs/agent/agent.h"
#include "cli/jobs/agent/agent_admin.h"
#include "cli/jobs/runner/runner.h"
#include "cli/term/connect.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define SYSTEM_DIR "/var/lib/shoal-agent"
#define DRAIN_DEFAULT_MS 30000
#define TTL_DEFAULT_MS 30000
#define CPUS_MAX 100000
#define MILLI 1000
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define ADDRESS_MAX 190

#define DRAIN_OPTIONS "force cancel wait"

struct agent_command {
    struct cli_args *args;
    struct agent_options options;
    size_t label_count;
    uint64_t wait_ms;
    char host_name[HOST_NAME_MAX + 1], dir[PATH_MAX];
};

static bool is_name(const char *text) {
    const size_t size = strspn(text, NAME_CHARACTERS);
    return size > 0 && size <= SHOAL_JOB_NAME_MAX && text[size] == '\0';
}

static int read_name(const struct cli_value *value) {
    if (!is_name(value->text)) {
        return cli_refuse(value->args, "agent: --%s '%s': use 1 to %d letters, digits, '.', '_' and '-'",
                          value->option->name, value->text, SHOAL_JOB_NAME_MAX);
    }
    return cli_read_text(value);
}

static int read_label(const struct cli_value *value) {
    struct agent_command *c = value->state;
    struct cli_value label = *value;
    if (c->label_count == AGENT_LABELS_MAX) {
        return cli_refuse(value->args, "agent: the limit is %d labels", AGENT_LABELS_MAX);
    }
    label.field = &c->options.labels[c->label_count++];
    return read_name(&label);
}

static int read_duration(const struct cli_value *value) {
    *(uint64_t *)value->field = 0;
    if (strcmp(value->text, "0") != 0 && parse_duration(value->text, value->field) != 0) {
        return cli_refuse(value->args, "agent: --%s '%s': expected a duration, such as 30s", value->option->name,
                          value->text);
    }
    return CLI_END;
}

static int read_cpus(const struct cli_value *value) {
    char *end;
    const double cpus = strtod(value->text, &end);
    if (*end != '\0' || !(cpus * MILLI >= 1 && cpus <= CPUS_MAX)) {
        return cli_refuse(value->args, "agent: --cpus '%s': expected a number above 0, such as 4 or 1.5", value->text);
    }
    /* Round to the nearest thousandth. */
    *(uint32_t *)value->field = (uint32_t)((uint64_t)(cpus * 2 * MILLI + 1) / 2);
    return CLI_END;
}

static int read_address(const struct cli_value *value) {
    const char *text = value->text;
    const char *colon = strchr(text, ':');
    const bool has_port = (colon && colon == strrchr(text, ':')) || strstr(text, "]:");
    const bool is_host =
        text[0] != '\0' && strlen(text) <= ADDRESS_MAX && text[strspn(text, NAME_CHARACTERS ":[]")] == '\0';
    if (!is_host || has_port) {
        return cli_refuse(value->args, "agent: --address '%s': expected a host name or an IP address, without a port",
                          text);
    }
    return cli_read_text(value);
}

static uint32_t count_cpus(void) {
    cpu_set_t cpus;
    if (sched_getaffinity(0, sizeof(cpus), &cpus) != 0) {
        return 1;
    }
    return (uint32_t)CPU_COUNT(&cpus);
}

static void set_defaults(struct agent_command *c) {
    const char *home = getenv("HOME");
    (void)gethostname(c->host_name, sizeof(c->host_name) - 1);
    c->host_name[strcspn(c->host_name, ".")] = '\0';
    (void)snprintf(c->dir, sizeof(c->dir), "%s/.shoal-agent", home ? home : "");
    c->wait_ms = SHOAL_FOREVER;
    c->options =
        (struct agent_options){.args = c->args,
                               .pool = "default",
                               .name = c->host_name,
                               .dir = geteuid() == 0 ? SYSTEM_DIR : c->dir,
                               .bwrap = "bwrap",
                               .cpu_milli = MILLI * count_cpus(),
                               .memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE),
                               .drain_ms = DRAIN_DEFAULT_MS,
                               .ttl_ms = TTL_DEFAULT_MS};
}

static int serve(struct agent_command *c) {
    if (cli_check_options(c->args, "without ls or drain", cli_given(c->args, DRAIN_OPTIONS " json"), 0) == CLI_STOP) {
        return c->args->exit;
    }
    if (!c->options.user || !c->options.trust) {
        return cli_refuse(c->args, "agent: --user and --trust are required");
    }
    if (!is_name(c->options.name)) {
        return cli_refuse(c->args, "agent: the host name cannot name an agent; give --name");
    }
    return agent_serve(&c->options);
}

static int administer(struct agent_command *c, bool drains) {
    const bool json = cli_given(c->args, "json");
    const bool force = cli_given(c->args, "force");
    const bool cancel = cli_given(c->args, "cancel");
    const char *where = "with 'ls'";
    const char *allowed = "pool json";
    if (drains && cancel) {
        where = "with 'drain --cancel'";
        allowed = "pool json cancel wait";
    } else if (drains) {
        where = "with 'drain'";
        allowed = "pool json " DRAIN_OPTIONS;
    }

    struct shoal *shoal;
    if (cli_expect_operands(c->args, 1, drains ? 2 : 1) == CLI_STOP) {
        return c->args->exit;
    }
    if (cli_check_options(c->args, where, cli_given_except(c->args, allowed), 0) == CLI_STOP) {
        return c->args->exit;
    }

    const char *name = c->args->operand_count > 1 ? c->args->operands[1] : c->host_name;
    int drain = SHOAL_DRAIN_MOVE;
    if (cancel) {
        drain = SHOAL_DRAIN_NONE;
    } else if (force) {
        drain = SHOAL_DRAIN_EVICT;
    }

    TRY(cli_connect(c->args, NULL, -1, &shoal));
    int exit_code;
    if (drains) {
        exit_code = agent_admin_drain(shoal, c->options.pool, name, drain, c->wait_ms, json);
    } else {
        exit_code = agent_admin_list(shoal, c->options.pool, json);
    }
    shoal_close(shoal);
    return exit_code;
}

static int parse_and_run(struct cli_args *args, char **argv) {
    struct agent_command c = {.args = args};
    set_defaults(&c);
    c.options.argv = argv;
    if (cli_parse(args, &c) == CLI_STOP) {
        return args->exit;
    }
    if (args->operand_count == 0) {
        return serve(&c);
    }
    const char *verb = args->operands[0];
    if (strcmp(verb, "ls") == 0 || strcmp(verb, "drain") == 0) {
        return administer(&c, strcmp(verb, "drain") == 0);
    }
    return cli_refuse(args, "agent: expected ls, drain or only options, not '%s'", verb);
}

/* The parser reorders the words, so a restart needs a copy. */
static int agent_run(struct cli_args *args) {
    if (args->argc == 4 && strcmp(args->argv[1], RUNNER_VERB) == 0) {
        runner_main(args->argv[2], args->argv[3]);
    }
    char **argv = (char **)calloc((size_t)args->argc + 2, sizeof(*argv));
    CHECK(argv);
    argv[0] = program_invocation_name;
    memcpy((void *)(argv + 1), (const void *)args->argv, (size_t)args->argc * sizeof(*argv));
    const int exit_code = parse_and_run(args, argv);
    free((void *)argv);
    return exit_code;
}

static const struct cli_option options[] = {
    {"pool", 0, "POOL", "Use this pool of agents and jobs. The default is 'default'.",
     CLI_FIELD(read_name, const char *, struct agent_command, options.pool)},
    {"user", 0, "USER", "Run jobs as USER or USER:GROUP, given by name or number.",
     CLI_TEXT(struct agent_command, options.user), .nonempty = true},
    {"trust", 0, "FILE", "Run only jobs signed by the keys in FILE; see 'shoal job key'.",
     CLI_TEXT(struct agent_command, options.trust), .nonempty = true},
    {"name", 0, "NAME", "Name the agent. The default is the host name.",
     CLI_FIELD(read_name, const char *, struct agent_command, options.name)},
    {"dir", 0, "DIR",
     "Keep the agent's state and the jobs' files here. The default is " SYSTEM_DIR ", or ~/.shoal-agent for a "
     "user other than root.",
     CLI_TEXT(struct agent_command, options.dir), .nonempty = true},
    {"cpus", 0, "N", "Let jobs reserve this many CPUs. The default is all.",
     CLI_FIELD(read_cpus, uint32_t, struct agent_command, options.cpu_milli)},
    {"memory", 0, "SIZE", "Let jobs reserve this much memory. The default is all.",
     CLI_SIZE(struct agent_command, options.memory_bytes, 0, UINT64_MAX),
     .refusal = "agent: --memory '{value}': expected a size, such as 8G"},
    {"label", 0, "LABEL", "Add a label that jobs can select. May be repeated.", .read = read_label},
    {"zone", 0, "ZONE", "Set the zone for spreading instances. The default is the node's.",
     CLI_FIELD(read_name, const char *, struct agent_command, options.zone)},
    {"address", 0, "HOST",
     "Announce services at this host. The default is the node's address, or the address from which this machine "
     "reaches the swarm.",
     CLI_FIELD(read_address, const char *, struct agent_command, options.address)},
    {"sandbox", 0, NULL, "Run every job under bubblewrap, not only those that request it.",
     CLI_FLAG(struct agent_command, options.sandbox)},
    {"bwrap", 0, "PATH", "Use this bubblewrap program.", CLI_TEXT(struct agent_command, options.bwrap),
     .nonempty = true},
    {"drain-time", 0, "TIME", "Give tasks this long to move or finish when the agent stops (30s).",
     CLI_FIELD(read_duration, uint64_t, struct agent_command, options.drain_ms)},
    {"ttl", 0, "TIME", "Give up the agent's tasks when it is unreachable for this long (30s).",
     CLI_DURATION(struct agent_command, options.ttl_ms, SHOAL_TTL_MIN_MS, SHOAL_TTL_MAX_MS),
     .refusal = "agent: --ttl '{value}': expected a duration from 2s to 24h"},
    {"force", 0, NULL, "Make a drain also stop the tasks that cannot move.", CLI_NO_FIELD},
    {"cancel", 0, NULL, "End a drain, so that the agent takes tasks again.", CLI_NO_FIELD},
    {"wait", 0, "TIME", "Wait at most this long for a drain; with 0, only request it.",
     CLI_FIELD(read_duration, uint64_t, struct agent_command, wait_ms)},
    {"json", 0, NULL, "Print JSON.", CLI_NO_FIELD},
    {0}};

const struct cli_command command_agent = {
    .name = "agent",
    .summary = "run jobs on this machine; list and drain agents",
    .synopsis = "  shoal agent [-d DIR] --user USER --trust FILE [--pool POOL] [OPTION]...\n"
                "  shoal agent ls [-d DIR] [--pool POOL] [--json]\n"
                "  shoal agent drain [-d DIR] [--pool POOL] [--force | --cancel] [--wait TIME] [--json] [NAME]\n",
    .options = options,
    .description = "The agent prints a line that starts with 'ready:' when it has joined its pool. SIGTERM or SIGINT\n"
                   "drains and stops it, and a second signal ends the drain time. SIGHUP rereads FILE. SIGUSR2\n"
                   "restarts the agent with the installed program, and its tasks keep running.\n\n"
                   "Start the agent as root. USER must not be root, and must have no access to the node. Limits on\n"
                   "memory and processes need a cgroup (version 2) that contains only the agent, as in its systemd\n"
                   "unit. Without one, jobs with such limits do not run on this agent.\n\n"
                   "A drain makes an agent take no new tasks. Services and movable tasks move when another agent fits\n"
                   "them, and other tasks finish. NAME defaults to the host name. A drain outlasts a restart.\n",
    .run = agent_run,
};

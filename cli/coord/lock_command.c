#include "cli/coord/lock_command.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/coord/space_args.h"
#include "cli/coord/key_format.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/name_args.h"
#include "cli/term/parse.h"
#include "node/base/codec.h"

/* ---- arguments --------------------------------------------------------------------------------------------------- */

static int take_node(struct lock_command *c) {
    if (c->node_count == LOCK_NODES_MAX) {
        return cli_refuse(&c->args, "%s: --node can be given at most %d times", c->args.command->name, LOCK_NODES_MAX);
    }
    c->nodes[c->node_count++] = optarg;
    return verb_options_need_value(&c->args, "--node", optarg);
}

static int take_guard(struct lock_command *c) {
    const char *checked;
    if (c->options.guard_count == SHOAL_GUARDS_MAX) {
        return cli_refuse(&c->args, "lock: --guard can be given at most %d times", SHOAL_GUARDS_MAX);
    }
    c->guards[c->options.guard_count++] = optarg;
    return names_check(&c->args, optarg, &checked);
}

static int take_holder(struct lock_command *c) {
    c->options.holder = optarg;
    return strlen(optarg) <= SHOAL_HOLDER_MAX && cbor_is_text((const uint8_t *)optarg, strlen(optarg))
               ? CLI_END
               : cli_refuse(&c->args, "elect: --as takes at most %d bytes of UTF-8", SHOAL_HOLDER_MAX);
}

static int take_option(struct lock_command *c, enum lock_option option) {
    bool valid = true;
    c->given |= OPTION_BIT(option);
    switch (option) {
    case LOCK_OPTION_NODE:
        return take_node(c);
    case LOCK_OPTION_GUARD:
        return take_guard(c);
    case LOCK_OPTION_AS:
        return take_holder(c);
    case LOCK_OPTION_BACKGROUND:
        return lock_run_parse_background(&c->args, optarg, &c->background);
    case LOCK_OPTION_OWNER:
        return parse_count(optarg, 1, INT32_MAX, &c->owner) == 0
                   ? CLI_END
                   : cli_refuse(&c->args, "lock: --owner-pid %s: expected a process ID", optarg);
    case LOCK_OPTION_GRACE:
    case LOCK_OPTION_WAIT:
        valid = parse_duration(optarg, option == LOCK_OPTION_WAIT ? &c->wait_ms : &c->grace_ms) == 0;
        break;
    case LOCK_OPTION_TTL:
        valid = space_args_parse_ttl(optarg, &c->options.ttl_ms);
        break;
    case LOCK_OPTION_LIMIT:
        valid = parse_count(optarg, 1, SHOAL_LIMIT_MAX, &c->limit) == 0;
        break;
    case LOCK_OPTION_SHARED:
        c->options.shared = true;
        break;
    case LOCK_OPTION_JSON:
        c->json = true;
    }
    return valid ? CLI_END
                 : cli_refuse(&c->args,
                              "%s: invalid value '%s': --ttl takes 2s to 24h, --wait and --grace a time,"
                              " --limit and --parties 1 to 1000",
                              c->args.command->name, optarg);
}

int lock_command_parse(struct lock_command *c, const struct cli_command *command, const struct option *options,
                       int argc, char **argv) {
    *c = (struct lock_command){
        .args = {.command = command,
                 .argc = argc,
                 .argv = argv,
                 .short_options = CLI_SHORT_OPTIONS,
                 .long_options = options},
        .options = {.size = sizeof(c->options), .ttl_ms = SHOAL_TTL_DEFAULT_MS, .guards = c->guards},
        .wait_ms = SHOAL_FOREVER,
        .grace_ms = SUPERVISOR_NEVER,
        .lacks_command = verb_options_lack_command(argc, argv)};
    for (int option; (option = cli_next(&c->args)) != CLI_END;) {
        if (option == CLI_STOP || take_option(c, (enum lock_option)option) == CLI_STOP) {
            return CLI_STOP;
        }
    }
    return CLI_END;
}

int lock_command_take_name(struct lock_command *c, int least, int most, int index) {
    if (cli_expect_operands(&c->args, least, most) == CLI_STOP) {
        return CLI_STOP;
    }
    c->name = c->args.operands[index];
    return space_args_check_object(&c->args, c->args.command->name, c->name);
}

int lock_command_check_options(struct lock_command *c, bool is_taken) {
    const uint32_t of_holder = LOCK_OPTIONS_OF_COMMAND | OPTION_BIT(LOCK_OPTION_TTL) | OPTION_BIT(LOCK_OPTION_WAIT) |
                               OPTION_BIT(LOCK_OPTION_SHARED) | OPTION_BIT(LOCK_OPTION_GUARD) |
                               OPTION_BIT(LOCK_OPTION_AS);
    if (c->lacks_command) {
        return cli_refuse(&c->args, "%s: the command after -- is missing", c->args.command->name);
    }
    return verb_options_check(&c->args, "unless a lock is being taken", 0, is_taken ? 0 : c->given & of_holder);
}

int lock_command_open(const struct lock_command *c, struct shoal **ret_handle) {
    const struct cli_connect_params p = {
        .failover_dirs = c->nodes, .failover_count = c->node_count, .no_thread = true, .lazy = true};
    return cli_connect(&c->args, &p, -1, ret_handle);
}

/* ---- listing ----------------------------------------------------------------------------------------------------- */

static void print_line(const struct shoal_lock_entry *e, bool with_name) {
    format_name(stdout, e->name, with_name ? strlen(e->name) : 0);
    printf(" %11" PRIu64 "  %s  %s", e->token, e->holds ? "has it" : "waits ", e->shared ? "shared  " : "");
    format_name(stdout, e->holder, e->holder_size);
    putchar('\n');
}

int lock_command_list(const struct lock_command *c, enum shoal_lock_kind kind, const char *name) {
    const struct shoal_lock_entry *entry;
    struct shoal *s;
    bool any = false;
    struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    int rc, exit_code = lock_command_open(c, &s);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    struct shoal_op *op = shoal_lock_list(s, (int)kind, name);
    for (; (rc = shoal_lock_next(op, &entry)) == 0; any = true) {
        if (c->json) {
            lock_format_json(&list, entry);
        } else {
            print_line(entry, !name);
        }
    }
    if (rc == SHOAL_DONE && c->json) {
        json_end(&list);
    } else if (rc == SHOAL_DONE && !any && name) {
        puts("nobody");
    }
    exit_code = rc < 0 ? lock_run_report(&c->args, op, rc) : cli_finish_output();
    shoal_close(s);
    return exit_code;
}

/* ---- running ----------------------------------------------------------------------------------------------------- */

static struct shoal_op *join(const struct lock_command *c, enum shoal_lock_kind kind, struct shoal *s) {
    if (kind == SHOAL_KIND_LOCK || kind == SHOAL_KIND_ELECTION) {
        return (kind == SHOAL_KIND_LOCK ? shoal_lock : shoal_elect)(s, c->name, c->wait_ms, &c->options);
    }
    return (kind == SHOAL_KIND_SEMAPHORE ? shoal_semaphore : shoal_barrier)(s, c->name, (uint32_t)c->limit, c->wait_ms,
                                                                            &c->options);
}

int lock_command_run(struct lock_command *c, enum shoal_lock_kind kind,
                     void (*report)(void *ctx, enum lock_run_state state, uint64_t renewed_at_ms)) {
    struct lock_events events;
    struct shoal *s;
    int exit_code = LOCK_EXIT_FAILED;
    if (lock_command_open(c, &s) != CLI_DONE) {
        return exit_code;
    }
    if (lock_events_open(&events, s, -1)) {
        const struct lock_run_params p = {.args = &c->args,
                                          .events = &events,
                                          .lock = join(c, kind, s),
                                          .is_barrier = kind == SHOAL_KIND_BARRIER,
                                          .name = c->name,
                                          .ttl_ms = c->options.ttl_ms,
                                          .argv = c->args.operand_count > 1 ? c->args.operands + 1 : NULL,
                                          .grace_ms = c->grace_ms,
                                          .background = c->background,
                                          .report = report,
                                          .ctx = c};
        exit_code = lock_run_wait(&p);
        exit_code = exit_code == CLI_DONE && p.argv ? lock_run_command(&p) : exit_code;
    }
    lock_events_close(&events);
    shoal_close(s);
    return exit_code;
}

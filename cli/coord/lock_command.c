/* The options, the listing and the run that 'shoal lock', 'elect', 'semaphore' and 'barrier' share. */
#include "cli/coord/lock_command.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/coord/space_args.h"
#include "cli/coord/key_format.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/name_args.h"

/* ---- arguments --------------------------------------------------------------------------------------------------- */

static int read_node(const struct cli_value *v) {
    struct lock_command *c = v->state;
    if (c->node_count == LOCK_NODES_MAX) {
        return cli_refuse(v->args, "%s: --node can be given at most %d times", v->args->command->name, LOCK_NODES_MAX);
    }
    c->nodes[c->node_count++] = v->text;
    return CLI_END;
}

const struct cli_option lock_process_options[] = {
    {"grace", 0, "TIME",
     "Kill COMMAND's processes TIME after a SIGTERM (default: wait for them). If the lease is being lost, they get "
     "at most a third of --ttl (default: up to 0.75s).",
     CLI_DURATION(struct lock_command, grace_ms, 0, UINT64_MAX), LOCK_INVALID},
    {"background", 0, "HOW",
     "Handle processes that outlive COMMAND: 'wait' for them (default), 'kill' them, or 'keep' them running without "
     "the lock, as for a daemon.",
     CLI_FIELD(lock_run_read_background, enum supervisor_background, struct lock_command, background)},
    {0}};

const struct cli_option lock_common_options[] = {
    {"ttl", 0, "TIME", "Let the lease expire if this machine is unreachable for TIME (2s to 24h; default 15s).",
     CLI_DURATION(struct lock_command, options.ttl_ms, SHOAL_TTL_MIN_MS, SHOAL_TTL_MAX_MS), LOCK_INVALID},
    {"wait", 0, "TIME", "Give up after TIME, with status 75 (default: wait without a timeout).",
     CLI_DURATION(struct lock_command, wait_ms, 0, UINT64_MAX), LOCK_INVALID},
    {"node", 0, "DIR", "Fail over to the local node with this data directory. May be repeated.", .read = read_node,
     .nonempty = true},
    {"json", 0, NULL, "List holders and waiters in order, as [{name, token, holds, shared, who}].",
     CLI_FLAG(struct lock_command, json)},
    {0}};

int lock_command_parse(struct lock_command *c, struct cli_args *args) {
    *c = (struct lock_command){.args = args,
                               .options = {.size = sizeof(c->options),
                                           .ttl_ms = SHOAL_TTL_DEFAULT_MS,
                                           .guards = c->guards,
                                           .grace_ms = SHOAL_FOREVER},
                               .wait_ms = SHOAL_FOREVER,
                               .grace_ms = SUPERVISOR_NEVER};
    return cli_parse(args, c);
}

int lock_command_take_name(struct lock_command *c, int least, int most, int index) {
    if (cli_need_operands(c->args, least, most, least - index > 1 ? "NAME TOKEN" : "NAME") == CLI_STOP) {
        return CLI_STOP;
    }
    c->name = c->args->operands[index];
    return space_args_check_object(c->args, c->args->command->name, c->name);
}

int lock_command_check_options(struct lock_command *c, bool is_taken) {
    if (c->args->after_dashes == 0) {
        return cli_refuse(c->args, "%s: the command after -- is missing", c->args->command->name);
    }
    if (is_taken) {
        return CLI_END;
    }
    const char *effective = c->limit > 0 ? "json node limit" : "json node";
    return cli_check_options(c->args, "unless a lock is being taken", 0, cli_given_except(c->args, effective));
}

int lock_command_open(const struct lock_command *c, struct shoal **ret_handle) {
    const struct cli_connect_params params = {
        .failover_dirs = c->nodes, .failover_count = c->node_count, .no_thread = true, .lazy = true};
    return cli_connect(c->args, &params, -1, ret_handle);
}

/* ---- listing ----------------------------------------------------------------------------------------------------- */

static void print_line(const struct shoal_lock_entry *entry, bool with_name) {
    format_name(stdout, entry->name, with_name ? strlen(entry->name) : 0);
    printf(" %11" PRIu64 "  %s  %s", entry->token, entry->holds ? "has it" : "waits ", entry->shared ? "shared  " : "");
    format_name(stdout, entry->holder, entry->holder_size);
    putchar('\n');
}

int lock_command_list(const struct lock_command *c, enum shoal_lock_kind kind, const char *name) {
    const struct shoal_lock_entry *entry;
    struct shoal *s;
    bool any = false;
    struct json_writer list = json_begin_array(stdout, JSON_ONE_PER_LINE);
    int rc;
    int exit_code = lock_command_open(c, &s);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    struct shoal_op *op = shoal_lock_list(s, (int)kind, name);
    while ((rc = shoal_lock_next(op, &entry)) == 0) {
        any = true;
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
    if (rc < 0) {
        exit_code = lock_run_report(c->args, op, rc);
    } else {
        exit_code = cli_finish_output();
    }
    shoal_close(s);
    return exit_code;
}

/* ---- running ----------------------------------------------------------------------------------------------------- */

static struct shoal_op *join_wait_queue(const struct lock_command *c, enum shoal_lock_kind kind, struct shoal *s) {
    switch (kind) {
    case SHOAL_KIND_LOCK:
        return shoal_lock(s, c->name, c->wait_ms, &c->options);
    case SHOAL_KIND_ELECTION:
        return shoal_elect(s, c->name, c->wait_ms, &c->options);
    case SHOAL_KIND_SEMAPHORE:
        return shoal_semaphore(s, c->name, (uint32_t)c->limit, c->wait_ms, &c->options);
    default:
        return shoal_barrier(s, c->name, (uint32_t)c->limit, c->wait_ms, &c->options);
    }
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
        struct shoal_op *lock = join_wait_queue(c, kind, s);
        const struct lock_run_params params = {.args = c->args,
                                               .events = &events,
                                               .lock = lock,
                                               .is_barrier = kind == SHOAL_KIND_BARRIER,
                                               .name = c->name,
                                               .ttl_ms = c->options.ttl_ms,
                                               .argv = c->args->operand_count > 1 ? c->args->operands + 1 : NULL,
                                               .grace_ms = c->grace_ms,
                                               .background = c->background,
                                               .report = report,
                                               .ctx = c};
        exit_code = lock_run_wait(&params);
        if (exit_code == CLI_DONE && params.argv) {
            exit_code = lock_run_command(&params);
        }
    }
    lock_events_close(&events);
    shoal_close(s);
    return exit_code;
}

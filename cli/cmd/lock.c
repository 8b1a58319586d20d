/* shoal lock: runs a command under a lock, or holds one for a script. */
#include <string.h>

#include "cli/coord/lock_script.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"

static bool has_verb(const struct lock_command *c, const char *verb) {
    return c->args->operand_count > 0 && strcmp(c->args->operands[0], verb) == 0;
}

static int acquire(struct lock_command *c) {
    if (lock_command_take_name(c, 2, 2, 1) == CLI_STOP) {
        return c->args->exit;
    }
    if (lock_command_check_options(c, true) == CLI_STOP) {
        return c->args->exit;
    }
    if (cli_check_options(c->args, "with 'acquire'", 0, cli_given(c->args, "grace background")) == CLI_STOP) {
        return c->args->exit;
    }
    return lock_script_acquire(c);
}

static int renew_or_release(struct lock_command *c) {
    uint64_t token;
    if (lock_command_take_name(c, 3, 3, 1) == CLI_STOP) {
        return c->args->exit;
    }
    if (parse_count(c->args->operands[2], 1, INT64_MAX, &token) != 0) {
        return cli_refuse(c->args, "lock: invalid token '%s': expected the number that 'acquire' printed",
                          c->args->operands[2]);
    }
    if (lock_command_check_options(c, false) == CLI_STOP) {
        return c->args->exit;
    }
    return lock_script_change(c, token, has_verb(c, "release"));
}

static int run_or_list(struct lock_command *c) {
    const bool all = has_verb(c, "ls");
    const bool runs = c->args->operand_count > 1;
    if (lock_command_take_name(c, 1, all ? 1 : c->args->argc, 0) == CLI_STOP) {
        return c->args->exit;
    }
    if (lock_command_check_options(c, runs) == CLI_STOP) {
        return c->args->exit;
    }
    if (runs) {
        return lock_command_run(c, SHOAL_KIND_LOCK, NULL);
    }
    return lock_command_list(c, SHOAL_KIND_LOCK, all ? NULL : c->name);
}

static int read_guard(const struct cli_value *value) {
    struct lock_command *c = value->state;
    const char *checked;
    if (c->options.guard_count == SHOAL_GUARDS_MAX) {
        return cli_refuse(value->args, "lock: --guard can be given at most %d times", SHOAL_GUARDS_MAX);
    }
    c->guards[c->options.guard_count++] = value->text;
    return names_check(value->args, value->text, &checked);
}

static int lock_run(struct cli_args *args) {
    struct lock_command c;
    if (lock_command_parse(&c, args) == CLI_STOP) {
        return args->exit;
    }
    if (has_verb(&c, "acquire")) {
        return acquire(&c);
    }
    if (c.owner > 0) {
        return cli_refuse(args, "lock: --owner-pid applies only to 'acquire'");
    }
    if (has_verb(&c, "renew") || has_verb(&c, "release")) {
        return renew_or_release(&c);
    }
    return run_or_list(&c);
}

static const struct cli_option options[] = {
    {"shared", 0, NULL, "Share the lock with other --shared holders. Waiters are served in order.",
     CLI_FLAG(struct lock_command, options.shared)},
    {"guard", 0, "FILE",
     "Fence the stored file FILE: refuse writes from earlier holders and writes without a token. Write it with "
     "'shoal put --fence NAME:$SHOAL_FENCE'.",
     .read = read_guard},
    {"owner-pid", 0, "PID",
     "Renew an acquired lock until process PID exits, then release it. In a script, use --owner-pid $$.",
     CLI_COUNT(struct lock_command, owner, 1, INT32_MAX),
     .refusal = "lock: --owner-pid {value}: expected a process ID"},
    {.table = lock_process_options},
    {.table = lock_common_options},
    {0}};

const struct cli_command command_lock = {
    .name = "lock",
    .summary = "run a command while holding a distributed lock",
    .synopsis = "  shoal lock [-d DIR] [--ttl TIME] [--wait TIME] [--shared] [--guard FILE]... NAME -- COMMAND...\n"
                "  shoal lock [-d DIR] [--json] NAME\n"
                "  shoal lock [-d DIR] [--json] [--ttl TIME] [--wait TIME] [--owner-pid PID] acquire NAME\n"
                "  shoal lock [-d DIR] [--json] renew|release NAME TOKEN\n"
                "  shoal lock [-d DIR] [--json] ls\n",
    .options = options,
    .description =
        "Without a COMMAND, list the holders and waiters of NAME. 'ls' lists those of all locks.\n\n"
        "The lock is held until COMMAND and all its descendants have exited. If the lease is lost, they are\n"
        "all killed before another client can get the lock, even if this program is suspended or killed.\n"
        "SIGTERM is forwarded to all of them; SIGINT, SIGQUIT and SIGHUP to COMMAND's process group; SIGUSR1\n"
        "and SIGUSR2 to COMMAND. Processes of another user may be out of reach, so write\n"
        "'sudo shoal lock ...' and not 'shoal lock ... sudo'.\n\n"
        "'acquire' is for scripts: it takes the lock and prints its token (with --json: {token, holds}). The\n"
        "lock lasts until 'release', or for --ttl after the last 'renew'. Both exit with 4 if the lock was\n"
        "already lost.\n\n" LOCK_EXIT_USAGE "\n"
        "Example:\n\n"
        "    shoal lock nightly -- ./job.sh\n",
    .run = lock_run,
};

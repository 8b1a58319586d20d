#include "cli/term/command.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/shoal.h"
#include "cli/term/format.h"
#include "cli/term/parse.h"
#include "cli/local/system_node.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/members.h"

#define LINE_MAX_SIZE 2048

void cli_sanitise(char *line) {
    for (; *line != '\0'; line++) {
        size_t hidden = format_hidden(line, strnlen(line, 4));
        memset(line, '?', hidden);
    }
}

static void __attribute__((format(printf, 1, 0)))
cli_error_list(const char *format, va_list list, const char *more, const char *more_name) {
    char line[LINE_MAX_SIZE];
    vsnprintf(line, sizeof(line), format, list);
    cli_sanitise(line);
    fflush(stdout);
    fprintf(stderr, "shoal: %s%s%s\n", line, more, more_name);
}

void cli_error(const char *format, ...) {
    va_list list;
    va_start(list, format);
    cli_error_list(format, list, "", "");
    va_end(list);
}

int cli_refuse(struct cli_args *args, const char *format, ...) {
    va_list list;
    va_start(list, format);
    cli_error_list(format, list, "; see: shoal help ", args->command->name);
    va_end(list);
    args->exit = CLI_USAGE;
    return CLI_STOP;
}

int cli_exit_of(int error) {
    switch (error) {
    case ERR_NONE:
        return CLI_DONE;
    case ERR_NOT_FOUND:
    case ERR_NO_BUCKET:
        return CLI_NOT_FOUND;
    case ERR_PRECONDITION:
    case ERR_EXISTS:
        return CLI_PRECONDITION;
    case ERR_UNSURE:
        return CLI_UNSURE;
    case ERR_UNAVAILABLE:
    case ERR_TIMEOUT:
    case ERR_BUSY:
    case ERR_NOT_LEADER:
    case ERR_MOVED:
    case ERR_UNREACHABLE:
    case ERR_CLOSED:
        return CLI_UNAVAILABLE;
    default:
        return CLI_FAILED;
    }
}

int cli_finish_output(void) {
    if (fflush(stdout) == 0 && ferror(stdout) == 0) {
        return CLI_DONE;
    }
    cli_error("cannot write to standard output: %s", strerror(errno));
    return CLI_FAILED;
}

static bool takes_swarm(const struct cli_command *command) {
    return !command->opens_dir && !command->local_only;
}

/* Adds the line of -s above that of -d, with the same alignment. */
static void print_options_with_swarm(const char *usage) {
    static const char data[] = "\n  -d, --data DIR", swarm[] = "\n  -s, --swarm NAME  ";
    const char *line = strstr(usage, data);
    if (line) {
        int column = (int)(strlen(data) + strspn(line + strlen(data), " "));
        printf("%.*s%-*sUse the swarm of this login.", (int)(line - usage), usage, column, swarm);
    }
    fputs(line ? line : usage, stdout);
}

void cli_print_usage(const struct cli_command *command) {
    printf("shoal %s: %s\n\n", command->name, command->summary);
    if (takes_swarm(command)) {
        print_options_with_swarm(command->usage);
    } else {
        fputs(command->usage, stdout);
    }
    if (command->opens_dir) {
        puts("\nWithout -d, DIR is $SHOAL_DATA, or else ~/.local/share/shoal.");
    } else if (!command->manages_logins) {
        puts("\nWithout -d, DIR is $SHOAL_DATA, else ~/.local/share/shoal if it holds a node, else the system node.");
    }
    if (takes_swarm(command) && !command->manages_logins) {
        puts("To use a swarm from a machine without a node, see 'shoal help login'.");
    }
}

/* Follows the order of shoal_open_options. libshoal finds the login. */
static int cli_choose_swarm(struct cli_args *args) {
    const char *dir = getenv("SHOAL_DATA");
    const char *home = getenv("HOME");
    bool has_variable = dir && dir[0] != '\0';
    bool may_be_remote = takes_swarm(args->command) && !has_variable;
    if (args->swarm && args->dir_given) {
        return cli_refuse(args, "%s: -d and -s exclude each other", args->command->name);
    }
    if (args->dir[0] != '\0') {
        return CLI_END;
    }
    args->remote = args->swarm || args->command->manages_logins || (may_be_remote && shoal_environment_is_remote());
    if (args->remote) {
        return CLI_END;
    }
    int size = -1;
    if (has_variable) {
        size = snprintf(args->dir, sizeof(args->dir), "%s", dir);
    } else if (home && home[0] != '\0') {
        size = snprintf(args->dir, sizeof(args->dir), "%s/.local/share/shoal", home);
    }
    bool usable = size > 0 && (size_t)size < sizeof(args->dir);
    bool own = has_variable || args->command->opens_dir || (usable && system_node_dir_used(args->dir));
    if (own ? usable : system_node_find(args->dir, sizeof(args->dir))) {
        return CLI_END;
    }
    args->remote = may_be_remote && shoal_login_names(NULL, 0) > 0;
    if (args->remote) {
        args->dir[0] = '\0';
    }
    if (args->remote || usable) {
        return CLI_END;
    }
    return cli_refuse(args, "%s: cannot determine the data directory; use -d DIR or set SHOAL_DATA",
                      args->command->name);
}

/* `code` is 'd' or 's', and optarg is its value. */
static int cli_read_location(struct cli_args *args, int code) {
    if (code == 's' ? !takes_swarm(args->command) : args->command->manages_logins) {
        const char *word = args->argv[optind - 1 - (optarg == args->argv[optind - 1])];
        bool is_long = strncmp(word, "--", 2) == 0;
        return cli_refuse(args, "%s: unknown option %s%s", args->command->name,
                          code == 's' ? (is_long ? "--swarm" : "-s") : (is_long ? "--data" : "-d"),
                          code == 's' ? "; this command runs on a node's machine, and cannot use a login" : "");
    }
    if (code == 's') {
        args->swarm = optarg;
        return CLI_END;
    }
    args->dir_given = true;
    int size = snprintf(args->dir, sizeof(args->dir), "%s", optarg);
    if (size <= 0 || (size_t)size >= sizeof(args->dir)) {
        return cli_refuse(args, "option -d needs a path of 1 to %zu bytes", sizeof(args->dir) - 1);
    }
    return CLI_END;
}

static int cli_bad_option(struct cli_args *args, int code) {
    const char *text = args->argv[optind - 1];
    char letter[3] = {'-', (char)optopt, '\0'};
    /* A short option may be part of a group such as -rx, so report only its letter. */
    if (optopt != 0 && strncmp(text, "--", 2) != 0) {
        text = letter;
    }
    if (code == ':') {
        return cli_refuse(args, "%s: option %s needs a value", args->command->name, text);
    }
    bool runs_command = strstr(args->command->usage, " -- COMMAND") != NULL;
    return cli_refuse(args, "%s: unknown option %s%s", args->command->name, text,
                      runs_command ? "; put -- before a command that has options" : "");
}

int cli_next(struct cli_args *args) {
    CHECK(strncmp(args->short_options, CLI_SHORT_OPTIONS, strlen(CLI_SHORT_OPTIONS)) == 0);
    for (;;) {
        int code = getopt_long(args->argc, args->argv, args->short_options, args->long_options, NULL);
        if (code == '?' || code == ':') {
            return cli_bad_option(args, code);
        }
        if (code == 'h') {
            cli_print_usage(args->command);
            args->exit = cli_finish_output();
            return CLI_STOP;
        }
        if (code == -1) {
            args->operand_count = args->argc - optind;
            args->operands = args->argv + optind;
            return cli_choose_swarm(args);
        }
        if (code != 'd' && code != 's') {
            return code;
        }
        if (cli_read_location(args, code) == CLI_STOP) {
            return CLI_STOP;
        }
    }
}

int cli_expect_operands(struct cli_args *args, int least, int most) {
    CHECK(least <= most);
    if (args->operand_count >= least && args->operand_count <= most) {
        return CLI_END;
    }
    if (args->operand_count < least) {
        return cli_refuse(args, "%s: too few arguments", args->command->name);
    }
    return cli_refuse(args, "%s: too many arguments, starting with '%s'", args->command->name, args->operands[most]);
}

int cli_expect_member(struct cli_args *args, int least, int most, struct cli_member *ret_member) {
    uint64_t node = 0;
    *ret_member = (struct cli_member){0};
    if (cli_expect_operands(args, least, most) == CLI_STOP) {
        return CLI_STOP;
    }
    const char *text = args->operand_count > 0 ? args->operands[0] : NULL;
    if (!text || parse_count(text, 1, MEMBERS_MAX, &node) == 0) {
        ret_member->number = (uint32_t)node;
        return CLI_END;
    }
    if (strlen(text) >= MEMBER_NAME_SIZE || !member_name_valid(text)) {
        return cli_refuse(args, "'%s' is not a node number or name; 'shoal status' lists the nodes", text);
    }
    ret_member->name = text;
    return CLI_END;
}

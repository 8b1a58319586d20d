/* The parts that all commands share: messages, exit codes and checks of operands. */
#include "cli/term/command.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/format.h"
#include "cli/term/habits.h"
#include "cli/term/last_error.h"
#include "cli/term/logs.h"
#include "cli/term/parse.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/members.h"

#define LINE_MAX_SIZE 2048
#define UTF8_SIZE_MAX 4

static _Thread_local char last_error[LINE_MAX_SIZE];
static _Thread_local FILE *redirected;

void cli_redirect_errors(FILE *stream) {
    redirected = stream;
}

const char *cli_last_error(void) {
    return last_error;
}

void cli_sanitise(char *line) {
    for (; *line != '\0'; line++) {
        size_t hidden = format_hidden(line, strnlen(line, UTF8_SIZE_MAX));
        memset(line, '?', hidden);
    }
}

static void print_line(char *line, const char *more, const char *more_name) {
    cli_sanitise(line);
    cli_print_line(redirected ? redirected : stderr, "shoal: %s%s%s", line, more, more_name);
}

static void __attribute__((format(printf, 1, 0)))
print_error(const char *format, va_list list, const char *more, const char *more_name) {
    char line[LINE_MAX_SIZE]; /* An argument may be the last error. */
    vsnprintf(line, sizeof(line), format, list);
    print_line(line, more, more_name);
    memcpy(last_error, line, strlen(line) + 1);
}

static void __attribute__((format(printf, 2, 0))) print_labelled(const char *label, const char *format, va_list list) {
    char line[LINE_MAX_SIZE];
    const size_t used = strlen(label);
    CHECK(used < sizeof(line));
    memcpy(line, label, used + 1);
    vsnprintf(line + used, sizeof(line) - used, format, list);
    print_line(line, "", "");
}

void cli_error(const char *format, ...) {
    va_list list;
    va_start(list, format);
    print_error(format, list, "", "");
    va_end(list);
}

void cli_warning(const char *format, ...) {
    va_list list;
    va_start(list, format);
    print_labelled("warning: ", format, list);
    va_end(list);
}

void cli_warning_for(const char *subject, const char *format, ...) {
    char label[LINE_MAX_SIZE];
    (void)snprintf(label, sizeof(label), "%s: warning: ", subject);
    va_list list;
    va_start(list, format);
    print_labelled(label, format, list);
    va_end(list);
}

void cli_note(const char *format, ...) {
    va_list list;
    va_start(list, format);
    print_labelled("note: ", format, list);
    va_end(list);
}

void cli_log(const char *format, ...) {
    va_list list;
    va_start(list, format);
    print_labelled("", format, list);
    va_end(list);
}

int cli_refuse(struct cli_args *args, const char *format, ...) {
    va_list list;
    va_start(list, format);
    print_error(format, list, "; see: shoal help ", args->command->name);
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

int cli_need_operands(struct cli_args *args, int least, int most, const char *wanted) {
    CHECK(least <= most);
    if (args->operand_count >= least && args->operand_count <= most) {
        return CLI_END;
    }
    if (args->operand_count < least) {
        return cli_refuse(args, "%s: too few arguments: expected %s", args->command->name, wanted);
    }
    const char *advice = habit_of_operand(args->command->name, args->operands[0]);
    return cli_refuse(args, "%s: too many arguments, starting with '%s'%s%s", args->command->name, args->operands[most],
                      advice ? "; " : "", advice ? advice : "");
}

int cli_expect_operands(struct cli_args *args, int least, int most) {
    return cli_need_operands(args, least, most, "a further operand");
}

int cli_expect_member(struct cli_args *args, int least, int most, struct cli_member *ret_member) {
    uint64_t node = 0;
    *ret_member = (struct cli_member){0};
    if (cli_need_operands(args, least, most, least > 1 ? "NODE SETTING=VALUE..." : "NODE") == CLI_STOP) {
        return CLI_STOP;
    }

    const char *text = args->operand_count > 0 ? args->operands[0] : NULL;
    if (!text) {
        return CLI_END;
    }
    if (parse_count(text, 1, MEMBERS_MAX, &node) == 0) {
        ret_member->number = (uint32_t)node;
        return CLI_END;
    }
    if (strlen(text) >= MEMBER_NAME_SIZE || !member_name_valid(text)) {
        return cli_refuse(args, "'%s' is not a node number or name; 'shoal status' lists the nodes", text);
    }
    ret_member->name = text;
    return CLI_END;
}

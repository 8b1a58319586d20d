#include "cli/term/verb_options.h"

#include <string.h>

int verb_options_check(struct cli_args *args, const char *where, uint32_t refused, uint32_t ignored) {
    for (const struct option *o = args->long_options; o->name; o++) {
        if (refused & OPTION_BIT(o->val)) {
            return cli_refuse(args, "%s: --%s cannot be used %s", args->command->name, o->name, where);
        }
    }
    for (const struct option *o = args->long_options; o->name; o++) {
        if (ignored & OPTION_BIT(o->val)) {
            cli_error("%s: warning: --%s has no effect %s", args->command->name, o->name, where);
        }
    }
    return CLI_END;
}

int verb_options_need_value(struct cli_args *args, const char *option, const char *value) {
    return value[0] != '\0' ? CLI_END : cli_refuse(args, "%s: the value of %s is empty", args->command->name, option);
}

bool verb_options_lack_command(int argc, char **argv) {
    int at = 1;
    while (at < argc && strcmp(argv[at], "--") != 0) {
        at++;
    }
    return at == argc - 1;
}

/* Converts local paths on the command line; see local_args.h. */
#include "cli/term/local_args.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/system/paths.h"

int local_read_path(const struct cli_value *v) {
    *(const char **)v->field = sys_path_from_user(v->text);
    return CLI_END;
}

void local_convert_operand(struct cli_args *args, int index) {
    CHECK(index < args->operand_count);
    args->operands[index] = sys_path_from_user(args->operands[index]);
}

/* Like the arguments, the new array lasts until the process ends. */
static void replace_operand(struct cli_args *args, size_t index, char *const *paths, size_t count) {
    const size_t later = (size_t)args->operand_count - index - 1;
    char **all = (char **)calloc(index + count + later + 1, sizeof(*all));
    CHECK(all);
    memcpy(all, args->operands, index * sizeof(*all));
    memcpy(all + index, paths, count * sizeof(*all));
    memcpy(all + index + count, args->operands + index + 1, later * sizeof(*all));
    args->operands = all;
    args->operand_count = (int)(index + count + later);
}

int local_expand_operands(struct cli_args *args, int count) {
    for (int i = count - 1; i >= 0; i--) {
        char **matches;
        local_convert_operand(args, i);
        const int found = sys_path_expand(args->operands[i], &matches);
        if (found < 0) {
            cli_error("%s: %s", args->operands[i], strerror(errno));
            args->exit = CLI_FAILED;
            return CLI_STOP;
        }
        if (found > 0) {
            replace_operand(args, (size_t)i, matches, (size_t)found);
        }
    }
    return CLI_END;
}

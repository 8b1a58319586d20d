/* Prints the node's warning of a lasting problem. */
#include "cli/term/health_warning.h"

#include "cli/term/command.h"

void health_warning_finish(struct shoal_op *check, const char *login, bool *has_warned) {
    if (check && shoal_wait(shoal_op_set_wait(check, 0)) == 0) {
        const char *warning = shoal_op_warning(check);
        if (warning && !*has_warned) {
            cli_warning("%s%s%s", login ? login : "", login ? ": " : "", warning);
        }
        *has_warned = warning != NULL;
    }
    shoal_op_free(check);
}

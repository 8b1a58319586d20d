/* Quotes names and commands in messages, so that a user can paste them into a shell. A stored name may come from
 * anybody, so it must stay one word there, and must not control the terminal. */
#ifndef SHOAL_SHELL_TEXT_H
#define SHOAL_SHELL_TEXT_H

#include "cli/term/command.h"

#define SHELL_TEXT_SIZE 600 /* Three of them fit into an error line. */

struct shell_text {
    char bytes[SHELL_TEXT_SIZE];
    size_t size;
    bool is_cut;
};

/* All take a zeroed text, and return its bytes or, if the result is too long, a harmless substitute. */
const char *shell_word(struct shell_text *text, const char *word);
/* `verb` may include options, of which the last may take the first operand as its value. `operands` ends with NULL.
 * The command has the -d or -s of `args`. */
const char *shell_command(struct shell_text *text, const struct cli_args *args, const char *verb,
                          const char *const *operands);
/* The same for a command that takes the place of the typed one, and so must keep its filters and conditions. It repeats
 * all options but -r and the --download of check. It is not thread-safe. */
const char *shell_retry(struct shell_text *text, const struct cli_args *args, const char *verb,
                        const char *const *operands);

/* These results last until the end of the enclosing block. */
#define SHELL_WORD(word) shell_word(&(struct shell_text){0}, (word))
#define SHELL_COMMAND(args, verb, ...) \
    shell_command(&(struct shell_text){0}, (args), (verb), (const char *const[]){__VA_ARGS__, NULL})
#define SHELL_RETRY(args, verb, ...) \
    shell_retry(&(struct shell_text){0}, (args), (verb), (const char *const[]){__VA_ARGS__, NULL})

#endif

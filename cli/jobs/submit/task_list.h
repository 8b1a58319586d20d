/* The list of 'shoal run --each', and the placeholders that its items replace. An item is always text: it becomes part
 * of one argument or one name, and nothing interprets it. */
#ifndef SHOAL_CLI_JOBS_TASK_LIST_H
#define SHOAL_CLI_JOBS_TASK_LIST_H

#include <stdbool.h>
#include <stddef.h>

#include "node/base/placeholder.h"

#define TASK_LIST_BYTES_MAX ((size_t)128 << 20)
#define TASK_LIST_ITEMS_MAX 1000000
#define TASK_ITEM_MAX 4096 /* bytes */
#define TASK_LIST_ERROR_SIZE 256

struct task_item {
    const char *text; /* UTF-8, unless the list is separated by NUL */
    size_t line;      /* from 1 */
};

struct task_list {
    struct task_item *items;
    size_t count;
    char *text;
};

/* Reads `fd` to its end, as node/text/text.h describes. Blanks around an item and empty lines are dropped. With
 * `nul_separated`, items end with NUL and are taken as they are. Returns false with the cause in `error`. The list must
 * be released in both cases. */
bool task_list_read(struct task_list *list, int fd, bool nul_separated, char error[TASK_LIST_ERROR_SIZE]);
void task_list_release(struct task_list *list);

/* Removes the "./" with which find(1) starts its paths, unless the rest would look like an option. */
void task_list_drop_dots(struct task_list *list);

/* Whether the command gives a known shell a script with a placeholder, as in "sh -c 'echo {}'". */
bool task_reaches_shell(const char *const *argv, size_t count, bool is_template);

/* Any program may read an argument as code, but only a few are known to. */
enum task_risk {
    TASK_IS_TEXT,     /* it is the whole argument, or has only characters that end no word or string in any language */
    TASK_MAY_BE_CODE, /* any other */
    TASK_IS_CODE      /* the argument is the script of a known program, and the item breaks out of its quoting */
};
enum task_risk task_risk_of(const char *const *argv, size_t index, bool is_template, const char *item);

#endif

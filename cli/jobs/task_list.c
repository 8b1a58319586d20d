#include "cli/jobs/task_list.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/text/text.h"
#include "crypto/check.h"
#include "node/base/codec.h"

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static bool add_item(struct task_list *list, const char *text, size_t size, size_t line,
                     char error[TASK_LIST_ERROR_SIZE]) {
    if (list->count == TASK_LIST_ITEMS_MAX) {
        (void)snprintf(error, TASK_LIST_ERROR_SIZE, "it has more than %d items; split it", TASK_LIST_ITEMS_MAX);
    } else if (size > TASK_ITEM_MAX) {
        (void)snprintf(error, TASK_LIST_ERROR_SIZE, "line %zu is longer than %d bytes; put one item on each line", line,
                       TASK_ITEM_MAX);
    } else if (!cbor_is_text((const uint8_t *)text, size)) {
        (void)snprintf(error, TASK_LIST_ERROR_SIZE, "line %zu is not UTF-8; save the list as UTF-8", line);
    } else {
        if ((list->count & (list->count + 1)) == 0) {
            list->items = reallocarray(list->items, 2 * list->count + 2, sizeof(*list->items));
            CHECK(list->items);
        }
        list->items[list->count++] = (struct task_item){.text = text, .line = line};
        return true;
    }
    return false;
}

static bool split(struct task_list *list, size_t total, bool nul_separated, char error[TASK_LIST_ERROR_SIZE]) {
    size_t line = 1;
    for (char *at = list->text, *next; at < list->text + total; at = next, line++) {
        next = at + strcspn(at, nul_separated ? "" : "\n");
        *next++ = '\0';
        const char *item = nul_separated ? at : text_trim(at);
        if (item[0] != '\0' && !add_item(list, item, strlen(item), line, error)) {
            return false;
        }
    }
    return true;
}

bool task_list_read(struct task_list *list, int fd, bool nul_separated, char error[TASK_LIST_ERROR_SIZE]) {
    struct text text;
    const int cause = text_read(fd, TASK_LIST_BYTES_MAX, nul_separated ? TEXT_EXACT : TEXT_LINES, &text);
    *list = (struct task_list){.text = text.bytes};
    if (cause == EFBIG) {
        (void)snprintf(error, TASK_LIST_ERROR_SIZE, "it is larger than %zu MiB; split it", TASK_LIST_BYTES_MAX >> 20);
    } else if (cause != 0) {
        (void)snprintf(error, TASK_LIST_ERROR_SIZE, "%s%s", text_strerror(cause),
                       cause == EILSEQ ? ", or use --null for the output of 'find -print0'" : "");
    }
    return cause == 0 && split(list, text.size, nul_separated, error);
}

void task_list_release(struct task_list *list) {
    free(list->items);
    free(list->text);
    *list = (struct task_list){0};
}

/* ---- placeholders ------------------------------------------------------------------------------------------------ */

char *task_expand(const char *pattern, const char *item) {
    char *text = malloc(strlen(pattern) + strlen(pattern) / 2 * strlen(item) + 1), *to = text;
    CHECK(text);
    for (const char *found; (found = strstr(pattern, TASK_PLACEHOLDER)); pattern = found + strlen(TASK_PLACEHOLDER)) {
        to = stpcpy(mempcpy(to, pattern, (size_t)(found - pattern)), item);
    }
    memcpy(to, pattern, strlen(pattern) + 1);
    return text;
}

static bool is_shell(const char *path) {
    static const char *const shells[] = {"sh", "ash", "bash", "dash", "ksh", "mksh", "zsh", "csh", "tcsh", "fish"};
    const char *slash = strrchr(path, '/');
    bool found = false;
    for (size_t i = 0; i < sizeof(shells) / sizeof(shells[0]); i++) {
        found |= strcmp(slash ? slash + 1 : path, shells[i]) == 0;
    }
    return found;
}

/* The script is the first operand after the shell's options, if they include -c. The shell may follow a wrapper such as
 * env or timeout. */
bool task_reaches_shell(const char *const *argv, size_t count) {
    for (size_t shell = 0; shell < count; shell++) {
        bool has_script = false;
        size_t at = shell + 1;
        for (; is_shell(argv[shell]) && at < count && (argv[at][0] == '-' || argv[at][0] == '+'); at++) {
            if (argv[at][1] != '-') {
                has_script |= strchr(argv[at], 'c') != NULL;
                at += strpbrk(argv[at], "oO") != NULL; /* as in "-o pipefail" */
            }
        }
        if (has_script && at < count && strstr(argv[at], TASK_PLACEHOLDER)) {
            return true;
        }
    }
    return false;
}

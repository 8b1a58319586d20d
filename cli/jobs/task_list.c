#include "cli/jobs/task_list.h"

#include <errno.h>
#include <iconv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crypto/check.h"
#include "node/base/buf.h"
#include "node/base/codec.h"
#include "node/base/utf8_bom.h"

#define NO_BREAK_SPACE "\xc2\xa0"

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static bool read_all(int fd, struct buf *out, char error[TASK_LIST_ERROR_SIZE]) {
    char block[65536];
    ssize_t size;
    while (out->error == 0 && (size = read(fd, block, sizeof(block))) != 0) {
        if (size < 0 && errno != EINTR) {
            (void)snprintf(error, TASK_LIST_ERROR_SIZE, "%s", strerror(errno));
            return false;
        }
        buf_append(out, block, size < 0 ? 0 : (size_t)size);
    }
    if (out->error != 0) {
        (void)snprintf(error, TASK_LIST_ERROR_SIZE, "it is larger than %zu MiB; split it", TASK_LIST_BYTES_MAX >> 20);
    }
    return out->error == 0;
}

/* Returns the content as terminated text, or NULL if it is invalid UTF-16. */
static char *decode(const struct buf *raw, size_t *ret_size) {
    const size_t capacity = raw->size / 2 * 3 + 2;
    char *text = calloc(1, capacity), *from = (char *)raw->bytes, *to = text;
    CHECK(text);
    if (raw->size < 2 || (get_u16(raw->bytes) != 0xfeff && get_u16(raw->bytes) != 0xfffe)) {
        *ret_size = raw->size;
        return raw->size > 0 ? memcpy(text, from, raw->size) : text;
    }
    size_t from_left = raw->size, to_left = capacity - 1;
    iconv_t converter = iconv_open("UTF-8", "UTF-16");
    bool converted = (intptr_t)converter != -1;
    if (converted) {
        converted = iconv(converter, &from, &from_left, &to, &to_left) != (size_t)-1;
        iconv_close(converter);
    }
    if (!converted) {
        free(text);
        return NULL;
    }
    *ret_size = (size_t)(to - text);
    return text;
}

/* The size of the blank at one end of the text, or 0. A byte order mark counts, because joined files have several. */
static size_t blank_size(const char *text, size_t size, bool at_end) {
    static const char *const blanks[] = {" ", "\t", NO_BREAK_SPACE, UTF8_BOM, "\x1a"};
    for (size_t i = 0; i < sizeof(blanks) / sizeof(blanks[0]); i++) {
        const size_t length = strlen(blanks[i]);
        if (length <= size && memcmp(text + (at_end ? size - length : 0), blanks[i], length) == 0) {
            return length;
        }
    }
    return 0;
}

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
        size_t size = strcspn(at, nul_separated ? "" : "\r\n"), blank;
        const size_t returns = strspn(at + size, "\r"); /* a list that was converted twice has CR CR LF */
        next = at + size + (at[size + returns] == '\n' ? returns : 0) + 1;
        while (!nul_separated && (blank = blank_size(at, size, false)) > 0) {
            at += blank;
            size -= blank;
        }
        while (!nul_separated && (blank = blank_size(at, size, true)) > 0) {
            size -= blank;
        }
        at[size] = '\0';
        if (size > 0 && !add_item(list, at, size, line, error)) {
            return false;
        }
    }
    return true;
}

bool task_list_read(struct task_list *list, int fd, bool nul_separated, char error[TASK_LIST_ERROR_SIZE]) {
    struct buf raw;
    size_t size = 0;
    *list = (struct task_list){0};
    buf_init(&raw, TASK_LIST_BYTES_MAX);
    const bool complete = read_all(fd, &raw, error);
    list->text = complete ? decode(&raw, &size) : NULL;
    buf_release(&raw);
    if (!complete) {
        return false;
    }
    if (!list->text || (!nul_separated && strlen(list->text) < size)) {
        (void)snprintf(error, TASK_LIST_ERROR_SIZE,
                       "it is not UTF-8 text; save it as UTF-8, or use --null for the output of 'find -print0'");
        return false;
    }
    return split(list, size, nul_separated, error);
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

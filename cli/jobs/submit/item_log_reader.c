/* Reads the log of a task list, so that a resumed run skips the items that have succeeded. */
#include "cli/jobs/submit/item_log_reader.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <uthash.h>

#include "cli/lib/shoal_jobs.h"
#include "cli/term/command.h"
#include "crypto/check.h"
#include "crypto/digest.h"
#include "node/system/libc.h"
#include "node/system/system.h"
#include "node/text/text.h"

#define FILE_SIZE_MAX ((off_t)1 << 30)

enum { COLUMN_TASK, COLUMN_STATE, COLUMN_ITEM = 6 };
enum item_line { LINE_COMMENT, LINE_HEADER, LINE_UNFINISHED, LINE_SUCCESS, LINE_INVALID };

struct listed_item {
    const char *text;
    size_t listed, succeeded; /* an item that is listed twice must have succeeded twice */
    UT_hash_handle hh;
};

struct log_reading {
    const char *path;
    struct listed_item *items, *table;
    size_t line;
    size_t unlisted, first_unlisted_line; /* successes of items that the list lacks */
};

bool item_log_refuse(const char *path, const char *cause) {
    cli_error("run: cannot use %s as the job log: %s", path, cause);
    return false;
}

/* ---- one line ---------------------------------------------------------------------------------------------------- */

/* Only the item can contain a space, so the tabs may have become spaces. */
static enum item_line parse_line(char *line, char **ret_item) {
    const char *columns[COLUMN_ITEM];
    line = text_skip_blanks(line);
    if (line[0] == '\0' || line[0] == '#') {
        return LINE_COMMENT;
    }
    for (int i = 0; i < COLUMN_ITEM; i++) {
        line = text_skip_blanks(line);
        columns[i] = strsep(&line, " \t");
        if (!line || line[0] == '\0') {
            return LINE_INVALID;
        }
    }

    *ret_item = line;
    if (strcasecmp(columns[COLUMN_TASK], "TASK") == 0 && strcasecmp(columns[COLUMN_STATE], "STATE") == 0) {
        return LINE_HEADER;
    }
    if (strchr(text_skip_blanks(line), '\t') && strchr(text_trim(line), '\t')) {
        return LINE_INVALID; /* it has further columns, or two lines were joined */
    }
    for (int state = SHOAL_STATE_PENDING; state <= SHOAL_STATE_STOPPED; state++) {
        if (strcasecmp(columns[COLUMN_STATE], shoal_job_state_name(state)) == 0) {
            return state == SHOAL_STATE_SUCCEEDED ? LINE_SUCCESS : LINE_UNFINISHED;
        }
    }
    return LINE_INVALID;
}

static struct listed_item *find_escaped(const struct log_reading *r, const char *escaped) {
    uint8_t text[TASK_ITEM_MAX + 1];
    struct listed_item *item;
    size_t size = 0;

    for (; *escaped != '\0' && size < sizeof(text); size++) {
        const bool is_escape = strncmp(escaped, "\\x", 2) == 0 && escaped[2] != '\0' &&
                               hex_decode((const char[]){escaped[2], escaped[3], '\0'}, 1, &text[size]) == 0;
        if (is_escape) {
            escaped += strlen("\\x00");
        } else {
            text[size] = (uint8_t)*escaped++;
        }
    }
    HASH_FIND(hh, r->table, text, size, item);
    return item;
}

/* Release 0.4.0 did not escape the blanks around an item. */
static struct listed_item *find_item(const struct log_reading *r, char *escaped) {
    struct listed_item *exact = find_escaped(r, escaped);
    if (exact) {
        return exact;
    }
    return find_escaped(r, text_trim(escaped));
}

static bool begins_unfinished_item(const struct log_reading *r, const struct listed_item *start) {
    for (const struct listed_item *item = r->table; item; item = item->hh.next) {
        const bool is_unfinished = item->succeeded < item->listed;
        if (item != start && is_unfinished && strncmp(item->text, start->text, strlen(start->text)) == 0) {
            return true;
        }
    }
    return false;
}

/* Counts a successful item, or returns false after reporting an error. A last line without a newline may be complete
 * (an editor saved it) or cut short by a crash. It is dropped if it does not parse, and refused if its item could be
 * the start of another unfinished one. */
static bool take_line(struct log_reading *r, char *line, bool has_newline, bool *ret_is_torn) {
    char *escaped = NULL;
    const enum item_line kind = parse_line(line, &escaped);
    struct listed_item *item = NULL;

    if (kind == LINE_SUCCESS) {
        item = find_item(r, escaped);
    }
    *ret_is_torn = kind == LINE_INVALID && !has_newline;
    if (*ret_is_torn) {
        cli_warning_for("run", "%s, line %zu: dropping an incomplete line; its item runs again", r->path, r->line);
        return true;
    }
    if (kind == LINE_INVALID) {
        cli_error("run: %s, line %zu: expected the seven columns of a job log; correct or delete the line", r->path,
                  r->line);
        return false;
    }
    if (item && !has_newline && begins_unfinished_item(r, item)) {
        cli_error("run: %s, line %zu: its item may be the start of another; end the line with a newline if it is "
                  "complete, or delete it",
                  r->path, r->line);
        return false;
    }

    if (item) {
        item->succeeded++;
    } else if (kind == LINE_SUCCESS) {
        if (r->unlisted == 0) {
            r->first_unlisted_line = r->line;
        }
        r->unlisted++;
    }
    return true;
}

/* ---- all lines --------------------------------------------------------------------------------------------------- */

/* Returns a copy of the line at *at, which the caller frees, and advances to the next. */
static char *next_line(const char **at) {
    const size_t size = strcspn(*at, "\n");
    char *line = strndup(*at, size);
    CHECK(line);
    *at += size;
    if (**at == '\n') {
        (*at)++;
    }
    return line;
}

/* The lines may have been sorted, so the header can be anywhere. */
static bool has_header(const struct text *text) {
    for (const char *at = text->bytes; *at != '\0';) {
        char *line = next_line(&at);
        char *item;
        const enum item_line kind = parse_line(line, &item);
        free(line);
        if (kind == LINE_INVALID) {
            return false;
        }
        if (kind == LINE_HEADER) {
            return true;
        }
    }
    return false;
}

/* Sets *ret_size to the size of the text without a torn last line. Returns false after reporting an error. */
static bool take_lines(struct log_reading *r, const struct text *text, size_t *ret_size) {
    *ret_size = 0;
    for (const char *at = text->bytes; *at != '\0';) {
        char *line = next_line(&at);
        bool is_torn;
        r->line++;
        const bool is_valid = take_line(r, line, at[-1] == '\n', &is_torn);
        free(line);
        if (!is_valid) {
            return false;
        }
        if (!is_torn) {
            *ret_size = (size_t)(at - text->bytes);
        }
    }

    if (r->unlisted > 0) {
        cli_warning_for("run",
                        "%s, line %zu: this successful item is not in the list (%zu in all); an item whose "
                        "text has changed runs again",
                        r->path, r->first_unlisted_line, r->unlisted);
    }
    return true;
}

static void index_items(struct log_reading *r, const struct task_list *list) {
    r->items = calloc(list->count + 1, sizeof(*r->items));
    CHECK(r->items);
    for (size_t i = 0; i < list->count; i++) {
        struct listed_item *item;
        HASH_FIND_STR(r->table, list->items[i].text, item);
        if (!item) {
            item = &r->items[i];
            item->text = list->items[i].text;
            HASH_ADD_KEYPTR(hh, r->table, item->text, strlen(item->text), item);
        }
        item->listed++;
    }
}

static void drop_successes(const struct log_reading *r, struct task_list *list) {
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        struct listed_item *item;
        HASH_FIND_STR(r->table, list->items[i].text, item);
        CHECK(item);
        if (item->succeeded > 0) {
            item->succeeded--;
        } else {
            list->items[kept++] = list->items[i];
        }
    }
    list->count = kept;
}

/* ---- the file ---------------------------------------------------------------------------------------------------- */

static bool rewrite(const char *path, const struct sys_file *file) {
    char target[PATH_MAX], temporary[PATH_MAX + sizeof(".shoal-new")];
    if (!realpath(path, target)) {
        return false;
    }
    (void)snprintf(temporary, sizeof(temporary), "%s.shoal-new", target);
    return sys_replace_file(AT_FDCWD, temporary, target, file);
}

static bool resume(const char *path, const struct sys_file *stored, struct text *text, struct task_list *list) {
    struct log_reading r = {.path = path};
    struct sys_file file = {.bytes = text->bytes, .mode = stored->mode};
    index_items(&r, list);
    const bool is_valid = take_lines(&r, text, &file.size);
    drop_successes(&r, list);
    HASH_CLEAR(hh, r.table);
    free(r.items);
    if (!is_valid) {
        return false;
    }

    CHECK(file.size > 0); /* it has a header */
    if (text->bytes[file.size - 1] != '\n') {
        text->bytes[file.size++] = '\n'; /* in place of the terminator */
    }
    if (file.size == stored->size && memcmp(file.bytes, stored->bytes, file.size) == 0) {
        return true;
    }
    if (!rewrite(path, &file)) {
        return item_log_refuse(path, strerror(errno));
    }
    return true;
}

static bool read_stored(const char *path, const struct sys_file *stored, struct task_list *list) {
    const char *bytes = stored->bytes;
    size_t size = stored->size;
    struct text text;

    /* A power cut can leave zeros at the end of a file. In UTF-16 they belong to the text. */
    while (size > strlen("TASK") && memcmp(bytes, "TASK", strlen("TASK")) == 0 && bytes[size - 1] == '\0') {
        size--;
    }
    const int error = text_decode(bytes, size, TEXT_RAW_LINES, &text);
    if (error != 0 || !has_header(&text)) {
        text_release(&text);
        return item_log_refuse(path, "it is another kind of file: a log begins with the header of 'shoal job items'");
    }

    bool is_usable = true;
    if (list) {
        is_usable = resume(path, stored, &text, list);
    }
    text_release(&text);
    return is_usable;
}

bool item_log_read(const char *path, struct task_list *list) {
    struct stat st;
    if (stat(path, &st) != 0) {
        return item_log_refuse(path, strerror(errno));
    }
    if (st.st_size > FILE_SIZE_MAX) {
        return item_log_refuse(path, "it is larger than 1 GiB");
    }

    char *bytes = malloc((size_t)st.st_size + 1);
    CHECK(bytes);
    const ssize_t size = sys_read_file(AT_FDCWD, path, 0, bytes, (size_t)st.st_size);
    const struct sys_file stored = {.bytes = bytes, .size = (size_t)size, .mode = st.st_mode & ACCESSPERMS};
    bool is_usable;
    if (size >= 0) {
        is_usable = read_stored(path, &stored, list);
    } else {
        is_usable = item_log_refuse(path, strerror(errno));
    }
    free(bytes);
    return is_usable;
}

/* Redraws a page of text in place, on the terminal's alternate screen. */
#include "cli/term/screen.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/system/console.h"

#define ROWS_DEFAULT 24
#define COLUMNS_DEFAULT 80

/* xterm control sequences (ctlseqs): the alternate screen and the cursor. */
#define SECOND_SCREEN "\033[?1049h"
#define FIRST_SCREEN "\033[?1049l"
#define HIDE_CURSOR "\033[?25l"
#define SHOW_CURSOR "\033[?25h"
#define TO_THE_TOP "\033[H"
#define CLEAR_LINE "\033[K"
#define CLEAR_BELOW "\033[J"

void screen_open(struct screen *s) {
    CHECK(!s->open);
    CHECK(sigaction(SIGTSTP, &(const struct sigaction){.sa_handler = SIG_IGN}, &s->stops) == 0);
    fputs(SECOND_SCREEN HIDE_CURSOR, stdout);
    s->open = true;
}

void screen_show(const struct screen *s, const char *text, size_t size) {
    unsigned rows = ROWS_DEFAULT, columns = COLUMNS_DEFAULT;
    CHECK(s->open);
    sys_console_size(STDOUT_FILENO, &rows, &columns);

    fputs(TO_THE_TOP, stdout);
    unsigned row = 0;
    for (; row < rows && size > 0; row++) {
        const char *end = memchr(text, '\n', size);
        size_t length = end ? (size_t)(end - text) : size;
        bool whole = length <= columns;
        length = MIN(length, columns);
        fprintf(stdout, "%s" CLEAR_LINE "%.*s", row > 0 ? "\r\n" : "", (int)length, text);
        if (whole && end) {
            length++; /* the newline */
        }
        text += length;
        size -= length;
    }
    fputs(row < rows ? "\r\n" CLEAR_BELOW : "", stdout); /* after a full last row, it would erase the last character */
    fflush(stdout);
}

void screen_close(struct screen *s) {
    if (s->open) {
        fputs(SHOW_CURSOR FIRST_SCREEN, stdout);
        fflush(stdout);
        CHECK(sigaction(SIGTSTP, &s->stops, NULL) == 0);
        s->open = false;
    }
}

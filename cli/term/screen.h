/* A terminal on which a page is shown again and again, in place. It is the terminal's second screen (xterm's "alternate
 * screen buffer"), so that what stood there before stands there afterwards. */
#ifndef SHOAL_SCREEN_H
#define SHOAL_SCREEN_H

#include <signal.h>
#include <stdbool.h>
#include <stddef.h>

struct screen {
    bool open;
    struct sigaction stops; /* what Ctrl-Z did before: a shell that comes back would be on the second screen */
};

/* On standard output, which is a terminal. */
void screen_open(struct screen *s);
/* As many of its lines as there is room for; a long one goes on in the next row. */
void screen_show(const struct screen *s, const char *text, size_t size);
void screen_close(struct screen *s); /* fine when it is not open */

#endif

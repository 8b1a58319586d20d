/*
 * Redraws a page in place on the terminal. It uses xterm's alternate screen buffer, so the previous contents return
 * afterwards.
 */
#ifndef SHOAL_SCREEN_H
#define SHOAL_SCREEN_H

#include <signal.h>
#include <stdbool.h>
#include <stddef.h>

struct screen {
    bool open;
    struct sigaction stops; /* the saved SIGTSTP action; Ctrl-Z would leave the shell on the alternate screen */
};

/* Standard output must be a terminal. */
void screen_open(struct screen *s);
/* Shows as many lines as fit, and wraps long ones. */
void screen_show(const struct screen *s, const char *text, size_t size);
void screen_close(struct screen *s); /* does nothing if it is not open */

#endif

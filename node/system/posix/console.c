#include "node/system/console.h"

#include <bsd/readpassphrase.h>
#include <sys/ioctl.h>
#include <unistd.h>

void sys_console_size(int fd, unsigned *rows, unsigned *columns) {
    struct winsize window;
    if (ioctl(fd, TIOCGWINSZ, &window) == 0 && window.ws_row > 0 && window.ws_col > 0) {
        *rows = window.ws_row;
        *columns = window.ws_col;
    }
}

bool sys_console_read_secret(const char *prompt, char *out, size_t size) {
    return readpassphrase(prompt, out, size, RPP_ECHO_OFF) != NULL;
}

bool sys_has_powershell(void) {
    return false;
}

#include "node/system/console.h"

#include <string.h>
#include <unistd.h>

#include "node/system/windows/libc/files_internal.h"

#define SECRET_MAX 4096

void sys_console_size(int fd, unsigned *rows, unsigned *columns) {
    CONSOLE_SCREEN_BUFFER_INFO screen;
    if (GetConsoleScreenBufferInfo(windows_handle(fd), &screen)) {
        *rows = (unsigned)(screen.srWindow.Bottom - screen.srWindow.Top + 1);
        *columns = (unsigned)(screen.srWindow.Right - screen.srWindow.Left + 1);
    }
}

bool sys_console_read_secret(const char *prompt, char *out, size_t size) {
    wchar_t line[SECRET_MAX + 1] = {0};
    HANDLE input = windows_handle(STDIN_FILENO);
    DWORD mode, count;
    if (windows_result(GetConsoleMode(input, &mode) && SetConsoleMode(input, mode & ~ENABLE_ECHO_INPUT)) != 0) {
        return false;
    }
    fputs(prompt, stderr);
    int rc = windows_result(ReadConsoleW(input, line, SECRET_MAX, &count, NULL));
    (void)SetConsoleMode(input, mode);
    fputs("\n", stderr);
    if (rc == 0) {
        line[wcscspn(line, L"\r\n")] = L'\0';
        rc = windows_result(WideCharToMultiByte(CP_UTF8, 0, line, -1, out, (int)size, NULL, NULL));
    }
    explicit_bzero(line, sizeof(line));
    return rc == 0;
}

bool sys_has_powershell(void) {
    return true;
}

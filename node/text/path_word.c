/* Double quotes, as in POSIX.1-2024, Shell Command Language, §2.2.3. */
#include "node/text/path_word.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+,-./:@_"
#define BANG "\"\\!\"" /* An interactive shell expands '!' inside double quotes too. */

/* A backslash before an ordinary character stands for itself, so a path of Windows keeps its form. */
static bool needs_backslash(const char *at) {
    if (at[0] == '\\') {
        return at[1] == '\0' || strchr("\"$\\`!\n", at[1]);
    }
    return strchr("\"$`", at[0]) != NULL;
}

const char *path_word(const char *path, char out[PATH_MAX]) {
    size_t size = 0;
    if (path[strspn(path, PLAIN)] == '\0') {
        return path;
    }
    out[size++] = '"';
    for (const char *at = path; *at != '\0'; at++) {
        if (size + sizeof(BANG "\"") > PATH_MAX) {
            return "PATH";
        }
        if (*at == '!') {
            size += (size_t)snprintf(out + size, PATH_MAX - size, BANG);
            continue;
        }
        if (needs_backslash(at)) {
            out[size++] = '\\';
        }
        out[size++] = *at;
    }
    out[size++] = '"';
    out[size] = '\0';
    return out;
}

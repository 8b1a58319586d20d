/* Decides whether this program may open a data directory, from the format numbers in it. Nothing here takes a lock or
 * writes a file. */
#ifndef SHOAL_COMPATIBILITY_H
#define SHOAL_COMPATIBILITY_H

#include <stddef.h>

/* The formats of commit 8c580d7, which only `shoal import` reads. */
#define IMPORT_RELEASE "0.1.0 (commit 8c580d7)"
#define IMPORT_STORE_FORMAT 2
#define IMPORT_JOURNAL_FORMAT 1
#define IMPORT_KEY_FORMAT 1

enum compatibility {
    COMPATIBILITY_CURRENT,    /* no other format was found; the directory may also be empty or missing */
    COMPATIBILITY_IMPORTABLE, /* written by IMPORT_RELEASE */
    COMPATIBILITY_UNSUPPORTED
};

/* For any result but COMPATIBILITY_CURRENT, `message` receives the cause and the remedy. */
enum compatibility compatibility_of_directory(const char *dir, char *message, size_t size);
/* Checks the LMDB library of this process. Returns 0, or ERR_VERSION with a message. */
int compatibility_check_library(char *message, size_t size);

#endif

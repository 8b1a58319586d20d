/* Neither the working directory nor PATH is searched, because a downloaded file could pose as a library there. */
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>
#include <windows.h>

#include "crypto/count_of.h"

#define FAILURE_SIZE 160

static _Thread_local char failure[FAILURE_SIZE];

static const char *dll_of(const char *file) {
    static const struct {
        const char *file, *dll;
    } names[] = {{"libcrypto.so.3", "libcrypto-3-x64.dll"},
                 {"libcurl.so.4", "libcurl.dll"},
                 {"libmicrohttpd.so.12", "libmicrohttpd-12.dll"}};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (strcmp(names[i].file, file) == 0) {
            return names[i].dll;
        }
    }
    return NULL;
}

void *dlopen(const char *file, int flags) {
    const char *dll = dll_of(file);
    (void)flags;
    if (!dll) {
        (void)snprintf(failure, sizeof(failure), "the Windows build does not include it, so use Linux for this");
        return NULL;
    }
    HMODULE library = LoadLibraryExA(dll, NULL, LOAD_LIBRARY_SEARCH_APPLICATION_DIR | LOAD_LIBRARY_SEARCH_SYSTEM32);
    if (!library) {
        (void)snprintf(failure, sizeof(failure), "%s and the other DLLs must be beside shoal.exe (Windows error %lu)",
                       dll, GetLastError());
    }
    return library;
}

void *dlsym(void *library, const char *name) {
    void *address = (void *)GetProcAddress(library, name);
    if (!address) {
        (void)snprintf(failure, sizeof(failure), "the DLL lacks the function %s", name);
    }
    return address;
}

char *dlerror(void) {
    return failure;
}

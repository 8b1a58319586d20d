/* Loads libcrypto when a thread first needs it. */
#include "crypto/libcrypto.h"

#include <dlfcn.h>
#include <stdbool.h>

#include "crypto/check.h"

/* Each thread resolves the functions once, and so needs no lock. */
static _Thread_local struct libcrypto functions;
static _Thread_local bool loaded;

const char *libcrypto_load(void) {
    if (loaded) {
        return NULL;
    }
    void *library = dlopen("libcrypto.so.3", RTLD_NOW | RTLD_NODELETE);
    if (!library) {
        const char *cause = dlerror();
        return cause ? cause : "libcrypto.so.3 cannot be opened";
    }
#define RESOLVE(name)                         \
    functions.name = dlsym(library, #name);   \
    if (!functions.name) {                    \
        return "libcrypto.so.3 lacks " #name; \
    }
    LIBCRYPTO_FUNCTIONS(RESOLVE)
#undef RESOLVE
    loaded = true;
    return NULL;
}

const struct libcrypto *libcrypto(void) {
    const char *failure = libcrypto_load();
    CHECK(!failure);
    return &functions;
}

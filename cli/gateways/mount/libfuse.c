/* Loads libfuse at run time, so that only the mount needs it. */
#include "cli/gateways/mount/libfuse_internal.h"

#include <dlfcn.h>

#include "cli/term/command.h"

static bool resolve_functions(void *library, struct libfuse *out) {
#define RESOLVE(name)                          \
    out->name = dlsym(library, "fuse_" #name); \
    if (!out->name) {                          \
        return false;                          \
    }
    RESOLVE(session_new)
    LIBFUSE_FUNCTIONS(RESOLVE)
#undef RESOLVE
    return true;
}

bool libfuse_load(struct libfuse *out) {
    void *library = dlopen(FUSE_VERSION >= FUSE_MAKE_VERSION(3, 17) ? "libfuse3.so.4" : "libfuse3.so.3", RTLD_NOW);
    if (!library || !resolve_functions(library, out)) {
        cli_error("mount: this needs libfuse 3.8 or later; install the package fuse3 (%s)", dlerror());
        return false;
    }
    return true;
}

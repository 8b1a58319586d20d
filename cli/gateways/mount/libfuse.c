#include "cli/gateways/mount/libfuse_internal.h"

#include <dlfcn.h>

#include "cli/term/command.h"

bool libfuse_load(struct libfuse *out) {
    void *library = dlopen(FUSE_VERSION >= FUSE_MAKE_VERSION(3, 17) ? "libfuse3.so.4" : "libfuse3.so.3", RTLD_NOW);
    out->session_new = library ? dlsym(library, "fuse_session_new") : NULL;
    bool loaded = out->session_new != NULL;
#define RESOLVE(name) loaded = loaded && (out->name = dlsym(library, "fuse_" #name)) != NULL;
    LIBFUSE_FUNCTIONS(RESOLVE)
#undef RESOLVE
    if (!loaded) {
        cli_error("mount: this needs libfuse 3.8 or later; install the package fuse3 (%s)", dlerror());
    }
    return loaded;
}

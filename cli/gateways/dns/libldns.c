#include "cli/gateways/dns/libldns.h"

#include <dlfcn.h>

#include "cli/term/command.h"

static bool resolve_functions(void *library, struct libldns *out) {
#define RESOLVE(name)                          \
    out->name = dlsym(library, "ldns_" #name); \
    if (!out->name) {                          \
        return false;                          \
    }
    LIBLDNS_FUNCTIONS(RESOLVE)
#undef RESOLVE
    return true;
}

bool libldns_load(struct libldns *out) {
    void *library = dlopen("libldns.so.3", RTLD_NOW);
    if (!library || !resolve_functions(library, out)) {
        cli_error("dns: this needs ldns; install the package libldns3 (%s)", dlerror());
        return false;
    }
    return true;
}

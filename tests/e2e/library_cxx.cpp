// Uses every installed header and every macro that builds a struct. Prints the headers' and the library's release.
#include <shoal.h>
#include <shoal_encryption.h>
#include <shoal_tree.h>
#include <shoal_gateway.h>
#include <shoal_jobs.h>
#include <shoal_storage.h>

#include <cstdio>

static_assert(SHOAL_VERSION_AT_LEAST(0, 3, 99) && !SHOAL_VERSION_AT_LEAST(SHOAL_VERSION_MAJOR + 1, 0, 0));
#if !SHOAL_VERSION_AT_LEAST(SHOAL_VERSION_MAJOR, SHOAL_VERSION_MINOR, SHOAL_VERSION_PATCH)
#error "the preprocessor cannot compare versions"
#endif

static int put(shoal *s, bool if_absent) {
    return shoal_finish(
        shoal_put_bytes(s, "cxx/a", "a", 1, SHOAL_OPTIONS(shoal_change_options, .if_absent = if_absent)));
}

int main() {
    const shoal_bucket_settings defaults = SHOAL_BUCKET_DEFAULTS;
    shoal *s = nullptr;
    const bool passed = shoal_open(nullptr, &s) == 0 && put(s, false) == 0 && put(s, true) == SHOAL_ERR_PRECONDITION &&
                        shoal_finish(shoal_head(s, "none/a", &SHOAL_VERSION_NULL)) == SHOAL_ERR_NO_BUCKET &&
                        defaults.versions == 1;
    shoal_close(s);
    std::printf("%d.%d.%d %s\n", SHOAL_VERSION_MAJOR, SHOAL_VERSION_MINOR, SHOAL_VERSION_PATCH, shoal_release());
    return !passed;
}

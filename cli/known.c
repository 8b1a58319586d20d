#include "cli/known.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/digest_file.h"
#include "cli/listing.h"

struct known_reading {
    struct known_names *known;
    const char *prefix;
    const struct filter *filter;
};

static bool add(void *ctx, const struct client_entry *e) {
    const struct known_reading *r = ctx;
    struct known_names *k = r->known;
    static const char bucket[] = "default/";
    size_t skip = memchr(e->name.bytes, '/', e->name.size) ? 0 : sizeof(bucket) - 1, size = skip + e->name.size;
    struct known_file *f = calloc(1, sizeof(*f) + size + 1);
    CHECK(f);
    memcpy(f->name, bucket, skip);
    memcpy(f->name + skip, e->name.bytes, e->name.size);
    size_t below = strncmp(f->name, r->prefix, strlen(r->prefix)) == 0 ? strlen(r->prefix) : 0;
    if (!filter_takes(r->filter, f->name + below)) {
        free(f);
        return true;
    }
    f->size = e->size;
    f->changed_ns = e->attributes.changed_ns;
    f->mode = e->attributes.mode;
    memcpy(f->version, e->version, sizeof(f->version));
    memcpy(f->digest.bytes, e->digest, sizeof(f->digest.bytes));
    HASH_ADD_KEYPTR(hh, k->files, f->name, size, f);
    return true;
}

int known_read(struct known_names *k, const char *command, const char *dir, const char *prefix,
               const struct filter *filter) {
    struct local l;
    struct known_reading r = {.known = k, .prefix = prefix, .filter = filter};
    int rc = local_open(&l, command, dir, -1);
    rc = rc ? rc : listing_run(&l, &(const struct listing_params){.prefix = prefix, .each = add, .ctx = &r});
    int exit_code = rc ? local_complain(&l, rc) : CLI_DONE;
    local_close(&l);
    return exit_code;
}

const struct known_file *known_take(struct known_names *k, const char *name) {
    struct known_file *f = k->files;
    if (name) {
        HASH_FIND_STR(k->files, name, f);
    }
    free(k->taken);
    k->taken = f;
    if (f) {
        HASH_DEL(k->files, f);
    }
    return f;
}

const struct known_file *known_find(const struct known_names *k, const char *name) {
    const struct known_file *f;
    HASH_FIND_STR(k->files, name, f);
    return f;
}

void known_release(struct known_names *k) {
    while (known_take(k, NULL)) {
    }
}

bool known_matches(const struct known_file *f, const char *path) {
    struct digest digest;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool matches = fd >= 0 && digest_file(fd, f->size, &digest) == 0 && digest_equal(&digest, &f->digest);
    if (fd >= 0) {
        close(fd);
    }
    return matches;
}

/* Checks the format numbers of a data directory before anything in it is changed. */
#include "node/datadir/format_check.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "crypto/errors.h"
#include "crypto/identity.h"
#include "node/runtime/parts.h"
#include "node/store/format.h"
#include "node/system/system.h"

#define FINDINGS_MAX (PARTS_KEYS + 2 * DISK_ENVS)

/* One format number of a directory. */
struct format_finding {
    const char *part; /* the file or subdirectory */
    const char *kind;
    unsigned found, current, importable;
};

struct format_findings {
    struct format_finding items[FINDINGS_MAX];
    size_t count;
    const char *foreign_lmdb; /* a subdirectory whose LMDB page format is unknown, or NULL */
};

static void add_finding(struct format_findings *all, struct format_finding finding) {
    if (finding.found != 0 && all->count < FINDINGS_MAX) {
        all->items[all->count++] = finding;
    }
}

static unsigned key_file_format(const char *path) {
    char text[IDENTITY_FILE_MAX];
    ssize_t got = sys_read_file(AT_FDCWD, path, O_NONBLOCK, text, sizeof(text));
    unsigned format = 0;
    if (got > 0) {
        format = identity_format(text, (size_t)got);
    }
    explicit_bzero(text, sizeof(text));
    return format;
}

static bool join_path(const char *dir, const char *name, char out[PATH_MAX]) {
    return (size_t)snprintf(out, PATH_MAX, "%s/%s", dir, name) < PATH_MAX;
}

/* Returns `found` if this store may have that format, and otherwise the format to compare it with. */
static unsigned expected_store_format(enum disk_env env, unsigned found) {
    if (env == DISK_LOG || found <= STORE_FORMAT) {
        return STORE_FORMAT;
    }
    if (env == DISK_META) {
        return STORE_FORMAT_HEADS;
    }
    return found <= STORE_FORMAT_INDEXED ? found : STORE_FORMAT_SUMMARIES;
}

static void find_formats(const char *dir, struct format_findings *out) {
    char path[PATH_MAX];
    *out = (struct format_findings){0};
    for (int env = 0; env < DISK_ENVS; env++) {
        const char *name = parts_env_name((enum disk_env)env);
        struct store_formats formats = {0};
        if (join_path(dir, name, path)) {
            store_formats_read(path, &formats);
        }

        const unsigned current = expected_store_format((enum disk_env)env, formats.store);
        add_finding(out, (struct format_finding){name, "store", formats.store, current, IMPORT_STORE_FORMAT});
        add_finding(out,
                    (struct format_finding){name, "journal", formats.journal, JOURNAL_FORMAT, IMPORT_JOURNAL_FORMAT});
        if (formats.foreign_lmdb) {
            out->foreign_lmdb = name;
        }
    }

    for (int key = PARTS_KEY_NONE + 1; key < PARTS_KEYS; key++) {
        const char *name = parts_key_name((enum parts_key)key);
        unsigned found = 0;
        if (join_path(dir, name, path)) {
            found = key_file_format(path);
        }
        add_finding(out, (struct format_finding){name, "key file", found, IDENTITY_FORMAT, IMPORT_KEY_FORMAT});
    }
}

enum compatibility compatibility_of_directory(const char *dir, char *message, size_t size) {
    struct format_findings all;
    const struct format_finding *older = NULL;
    bool importable = true;
    find_formats(dir, &all);
    for (const struct format_finding *finding = all.items; finding < all.items + all.count; finding++) {
        if (finding->found > finding->current) {
            snprintf(message, size,
                     "%s was written by a newer release of shoal: %s has %s format %u, and shoal " SHOAL_VERSION
                     " supports format %u. Nothing was changed; install the newer release",
                     dir, finding->part, finding->kind, finding->found, finding->current);
            return COMPATIBILITY_UNSUPPORTED;
        }
        if (!older && finding->found < finding->current) {
            older = finding;
        }
        if (finding->found != finding->importable) {
            importable = false;
        }
    }

    if (all.foreign_lmdb) {
        snprintf(message, size,
                 "%s/%s was written with an LMDB release other than 0.9, whose page format shoal " SHOAL_VERSION
                 " does not support. Nothing was changed; use the program that wrote it",
                 dir, all.foreign_lmdb);
        return COMPATIBILITY_UNSUPPORTED;
    }
    if (!older) {
        return COMPATIBILITY_CURRENT;
    }
    if (importable) {
        snprintf(message, size,
                 "%s was written by shoal " IMPORT_RELEASE ", whose format this release cannot run. The directory is "
                 "intact. Stop all old nodes, start a new swarm in another directory, and copy the files with 'shoal "
                 "import -d NEW_DIR %s', adding the directories of the other old nodes",
                 dir, dir);
        return COMPATIBILITY_IMPORTABLE;
    }

    snprintf(message, size,
             "%s does not match any release of shoal: %s has %s format %u instead of %u. Nothing was changed; if parts "
             "of different directories were mixed, restore the original parts",
             dir, older->part, older->kind, older->found, older->current);
    return COMPATIBILITY_UNSUPPORTED;
}

int compatibility_check_library(char *message, size_t size) {
    struct store_library library;
    if (store_library_supported(&library)) {
        return 0;
    }
    snprintf(message, size,
             "the LMDB library has version %d.%d.%d, whose page format shoal does not support. Nothing was changed; "
             "install LMDB 0.9, or use the shoal tarball, which includes it",
             library.major, library.minor, library.patch);
    return ERR_VERSION;
}

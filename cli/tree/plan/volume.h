/* The limits of a local file system, and the rules that follow from them. Pure: volume_probe.h finds the limits. */
#ifndef SHOAL_TREE_VOLUME_H
#define SHOAL_TREE_VOLUME_H

#include <limits.h>

#include "cli/tree/plan/metadata.h"

enum volume_limit {
    VOLUME_IGNORES_CASE = 1 << 0,
    VOLUME_IGNORES_FORM = 1 << 1,   /* composed and decomposed accents are equal */
    VOLUME_NO_PUNCTUATION = 1 << 2, /* see VOLUME_PUNCTUATION */
    VOLUME_NO_CONTROLS = 1 << 3,
    VOLUME_ONLY_UTF8 = 1 << 4,
    VOLUME_NO_FINAL_DOT = 1 << 5,    /* it refuses or drops a final dot or space */
    VOLUME_NO_DEVICE_NAMES = 1 << 6, /* such as CON and nul.txt */
    VOLUME_NO_MODES = 1 << 7,
    VOLUME_NO_OWNERS = 1 << 8,
    VOLUME_NO_XATTRS = 1 << 9,
    VOLUME_NO_SYMLINKS = 1 << 10,
    VOLUME_NO_HARD_LINKS = 1 << 11,
    VOLUME_NO_TIMES = 1 << 12,
    VOLUME_NARROW_TIMES = 1 << 13, /* it may change a time before 1980 or after 2037 */
    VOLUME_HIDES_LINKS = 1 << 14,  /* the hard links of a file show different inode numbers */
    VOLUME_NO_SYNCFS = 1 << 15,    /* only fsync(2) makes a file durable */
    VOLUME_NO_BACKSLASH = 1 << 16  /* Linux's client of SMB refuses it, but maps the other punctuation */
};

#define VOLUME_PUNCTUATION "\"*:<>?|"
#define VOLUME_MERGES_NAMES (VOLUME_IGNORES_CASE | VOLUME_IGNORES_FORM)
#define VOLUME_FORBIDS_NAMES                                                                                     \
    (VOLUME_NO_PUNCTUATION | VOLUME_NO_BACKSLASH | VOLUME_NO_CONTROLS | VOLUME_ONLY_UTF8 | VOLUME_NO_FINAL_DOT | \
     VOLUME_NO_DEVICE_NAMES)
#define VOLUME_COARSEST_NS 2000000000u /* FAT */

/* All zeros describe a file system such as ext4, which holds everything. */
struct volume {
    uint64_t device;
    enum { VOLUME_NATIVE, VOLUME_GUESSED, VOLUME_PROBED } basis;
    uint32_t limits;
    uint32_t time_unit_ns; /* 0 if it is unknown; times then count as exact */
    uint32_t name_max;     /* in bytes; 0 unless it is below NAME_MAX */
};

/* A name is one component of a path. */
bool volume_limits_names(const struct volume *v);
bool volume_allows_name(const struct volume *v, const char *name);
/* Whether every known file system allows the name. */
bool volume_is_portable_name(const char *name);
/* Returns a text from malloc. Names of one file have equal keys. In doubt, so have others. */
char *volume_name_key(const struct volume *v, const char *name);
/* Writes STEM~xxxxxxxx, with at most `stem_max` bytes of the name and a digest of the seed. Returns its size. */
size_t volume_tag_name(const char *name, size_t size, size_t stem_max, const char *seed, size_t seed_size, char *out);
bool volume_has_tag(const char *name); /* whether it ends as such a name does */
/* Writes a portable name that depends only on the arguments. Restored trees have these names, so they cannot change. */
void volume_substitute(const char *name, unsigned attempt, char out[NAME_MAX + 1]);

/* Whether a file keeps this time, apart from rounding. */
bool volume_holds_time(const struct volume *v, int64_t time_ns);
bool volume_same_time(const struct volume *v, int64_t a_ns, int64_t b_ns);
/* Returns the part of the metadata that the volume holds. It shares the extended attributes of `m`. */
struct file_metadata volume_reduce(const struct volume *v, const struct file_metadata *m);
/* The same, but with the owner and the extended attributes. A restore tries those, and fails if they are refused. */
struct file_metadata volume_attempted(const struct volume *v, const struct file_metadata *m);
/* Returns the limits because of which a copy lacks a part of the metadata. */
uint32_t volume_losses(const struct volume *v, const struct file_metadata *m);

#endif

/* Judges names, times and metadata as a file system with given limits does. */
#include "cli/tree/plan/volume.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <utf8proc.h>

#include "node/base/utf8.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "crypto/minmax.h"
#include "node/base/time_units.h"

#define TAG_SIZE 4            /* bytes of a digest */
#define PORTABLE_NAME_MAX 143 /* eCryptfs */
#define PORTABLE_STEM_MAX (PORTABLE_NAME_MAX - 1 - 2 * TAG_SIZE)
#define SHORT_STEM_MAX 8
#define NARROW_FIRST_SECOND 315619200 /* 2 January 1980, because FAT counts in local time */
#define NARROW_LAST_SECOND INT32_MAX

static const struct volume strictest = {.limits = VOLUME_FORBIDS_NAMES, .name_max = PORTABLE_NAME_MAX};

/* ---- names ------------------------------------------------------------------------------------------------------- */

bool volume_limits_names(const struct volume *v) {
    return (v->limits & (VOLUME_MERGES_NAMES | VOLUME_FORBIDS_NAMES)) || v->name_max > 0;
}

/* Returns the number of bytes before the first one that the volume forbids. */
static size_t allowed_size(const struct volume *v, const char *name) {
    const size_t size = strlen(name);
    for (size_t at = 0; at < size;) {
        const size_t character = utf8_size(name + at, size - at);
        if ((v->limits & VOLUME_NO_CONTROLS) && (uint8_t)name[at] < ' ') {
            return at;
        }
        if ((v->limits & VOLUME_NO_PUNCTUATION) && strchr(VOLUME_PUNCTUATION, name[at])) {
            return at;
        }
        if ((v->limits & VOLUME_NO_BACKSLASH) && name[at] == '\\') {
            return at;
        }
        if ((v->limits & VOLUME_ONLY_UTF8) && character == 0) {
            return at;
        }
        at += MAX(character, 1);
    }
    return size;
}

/* Windows ignores an extension of a device's name, and spaces before that. */
static bool is_device(const char *name, const char *device, const char *number) {
    if (strncasecmp(name, device, strlen(device)) != 0) {
        return false;
    }
    name += strlen(device);
    if (strncmp(name, number, strlen(number)) != 0) {
        return false;
    }
    name += strlen(number);
    name += strspn(name, " ");
    return *name == '\0' || *name == '.';
}

static bool is_device_name(const char *name) {
    static const char *const devices[] = {"CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"};
    static const char *const ports[] = {"1", "2", "3", "4", "5", "6", "7", "8", "9", "\u00b9", "\u00b2", "\u00b3"};
    for (size_t i = 0; i < COUNT_OF(devices); i++) {
        if (is_device(name, devices[i], "")) {
            return true;
        }
    }
    for (size_t i = 0; i < COUNT_OF(ports); i++) {
        if (is_device(name, "COM", ports[i]) || is_device(name, "LPT", ports[i])) {
            return true;
        }
    }
    return false;
}

static size_t count_characters(const char *text, size_t size) {
    size_t count = 0;
    for (size_t i = 0; i < size; i++) {
        count += (text[i] & 0xc0) != 0x80;
    }
    return count;
}

/* Windows gives files a second name such as GIT~1 or QUARTE~1.DOC, which no listing shows. */
static bool is_short_name(const char *name) {
    const size_t stem = strcspn(name, ".");
    const char *tilde = memrchr(name, '~', stem), *extension = name + stem;
    if (!tilde || count_characters(name, stem) > SHORT_STEM_MAX) {
        return false;
    }
    if (count_characters(extension, strlen(extension)) > strlen(".DOC")) {
        return false;
    }
    const size_t digits = strspn(tilde + 1, "0123456789");
    return digits > 0 && tilde + 1 + digits == extension;
}

bool volume_allows_name(const struct volume *v, const char *name) {
    const size_t size = strlen(name);
    if (v->name_max > 0 && size > v->name_max) {
        return false;
    }
    if ((v->limits & VOLUME_NO_FINAL_DOT) && size > 0 && strchr(". ", name[size - 1])) {
        return false;
    }
    if ((v->limits & VOLUME_NO_DEVICE_NAMES) && (is_device_name(name) || is_short_name(name))) {
        return false;
    }
    return allowed_size(v, name) == size;
}

bool volume_is_portable_name(const char *name) {
    return volume_allows_name(&strictest, name);
}

static utf8proc_int32_t upper_case(utf8proc_int32_t character, void *ctx) {
    (void)ctx;
    return utf8proc_toupper(character);
}

/* FAT and NTFS compare the upper case of each character. File systems that also normalize use Unicode's full case
 * folding, in which a sharp s equals "ss". */
char *volume_name_key(const struct volume *v, const char *name) {
    const bool ignores_case = v->limits & VOLUME_IGNORES_CASE;
    utf8proc_option_t options = UTF8PROC_NULLTERM;
    utf8proc_uint8_t *mapped = NULL;
    if (v->limits & VOLUME_IGNORES_FORM) {
        options |= UTF8PROC_DECOMPOSE | (ignores_case ? UTF8PROC_CASEFOLD | UTF8PROC_IGNORE : 0);
    }
    const utf8proc_ssize_t size = utf8proc_map_custom((const utf8proc_uint8_t *)name, 0, &mapped, options,
                                                      ignores_case ? upper_case : NULL, NULL);
    CHECK(size != UTF8PROC_ERROR_NOMEM);
    if (size >= 0) {
        return (char *)mapped;
    }

    char *key = strdup(name); /* It is not UTF-8, so it counts as Latin-1. */
    CHECK(key);
    for (char *at = key; ignores_case && *at != '\0'; at++) {
        *at = (char)utf8proc_tolower((uint8_t)*at);
    }
    return key;
}

size_t volume_tag_name(const char *name, size_t size, size_t stem_max, const char *seed, size_t seed_size, char *out) {
    char tag[HEX_SIZE(TAG_SIZE)];
    struct digest digest;
    size_t stem = MIN(size, stem_max);

    /* The stem must not end within a UTF-8 character. */
    while (stem > 0 && stem < size && (name[stem] & 0xc0) == 0x80) {
        stem--;
    }
    digest_of(seed, seed_size, &digest);
    hex_encode(digest.bytes, TAG_SIZE, tag);
    return (size_t)snprintf(out, NAME_MAX + 1, "%.*s~%s", (int)stem, name, tag);
}

bool volume_has_tag(const char *name) {
    uint8_t tag[TAG_SIZE];
    const char *tilde = strrchr(name, '~');
    return tilde && strlen(tilde + 1) == 2 * sizeof(tag) && hex_decode(tilde + 1, sizeof(tag), tag) == 0;
}

void volume_substitute(const char *name, unsigned attempt, char out[NAME_MAX + 1]) {
    char stem[NAME_MAX + 1], seed[PATH_MAX];
    (void)snprintf(stem, sizeof(stem), "%s", name);
    for (char *at = stem + allowed_size(&strictest, stem); *at != '\0'; at += allowed_size(&strictest, at)) {
        *at = '_';
    }
    char *dot = strchr(stem, '.');
    if (dot && is_device_name(stem)) {
        *dot = '_';
    }
    (void)snprintf(seed, sizeof(seed), "%u/%s", attempt, name);
    (void)volume_tag_name(stem, strlen(stem), PORTABLE_STEM_MAX, seed, strlen(seed), out);
    CHECK(volume_is_portable_name(out));
}

/* ---- metadata ---------------------------------------------------------------------------------------------------- */

bool volume_holds_time(const struct volume *v, int64_t time_ns) {
    const int64_t second = time_ns / NS_PER_SECOND;
    if (v->limits & VOLUME_NO_TIMES) {
        return false;
    }
    return !(v->limits & VOLUME_NARROW_TIMES) || (second >= NARROW_FIRST_SECOND && second <= NARROW_LAST_SECOND);
}

bool volume_same_time(const struct volume *v, int64_t a_ns, int64_t b_ns) {
    return a_ns == b_ns || (uint64_t)MAX(a_ns, b_ns) - (uint64_t)MIN(a_ns, b_ns) < v->time_unit_ns;
}

struct file_metadata volume_reduce(const struct volume *v, const struct file_metadata *m) {
    struct file_metadata held = *m;
    if (v->limits & VOLUME_NO_XATTRS) {
        held.mode = metadata_mode_without_acl(m);
        held.flags |= METADATA_NO_XATTRS;
        held.xattrs_size = 0;
    }
    if (v->limits & VOLUME_NO_OWNERS) {
        held.flags &= ~(uint32_t)METADATA_OWNER;
    }
    if ((v->limits & VOLUME_NO_OWNERS) && !S_ISDIR(m->mode)) {
        held.mode &= ~(uint32_t)(S_ISUID | S_ISGID); /* They would grant the rights of the wrong user. */
    }
    if ((v->limits & VOLUME_NO_MODES) && m->mode != 0 && !S_ISLNK(m->mode)) {
        held.mode = 0;
        held.mtime_ns = MAX(m->mtime_ns, 1); /* Without a mode, 0 means no time. */
    }
    if (v->limits & VOLUME_NO_HARD_LINKS) {
        held.link = (struct file_link){0};
    }
    if ((v->limits & VOLUME_NO_TIMES) && held.mode == 0) {
        held.mtime_ns = 0;
    }
    return held;
}

struct file_metadata volume_attempted(const struct volume *v, const struct file_metadata *m) {
    struct file_metadata attempted = volume_reduce(v, m);
    attempted.flags = m->flags;
    attempted.xattrs_size = m->xattrs_size;
    return attempted;
}

uint32_t volume_losses(const struct volume *v, const struct file_metadata *m) {
    uint32_t needed = m->mode != 0 ? VOLUME_NO_MODES | VOLUME_NO_TIMES : 0;
    needed |= m->flags & METADATA_OWNER ? VOLUME_NO_OWNERS : 0;
    needed |= m->flags & METADATA_LINKED ? VOLUME_NO_HARD_LINKS : 0;
    needed |= m->xattrs_size > 0 ? VOLUME_NO_XATTRS : 0;
    return v->limits & needed;
}

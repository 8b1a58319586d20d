/* What a listing selects, and the order of its entries. The state machine and the node that merges its pages share
 * these rules. Keys contain no NUL, and neither do prefixes, delimiters and bounds. */
#ifndef SHOAL_LISTING_H
#define SHOAL_LISTING_H

#include "node/base/schema.h"
#include "node/wire/name.h"

#define LISTING_PAGE_MAX 1001 /* a page of S3, and one entry that shows whether more follow */
#define LISTING_DELIMITER_MAX NAME_KEY_MAX
#define LISTING_CONTENT_MAX 4096 /* a listing with contents includes the inline files up to this size */

enum listing_scope {
    LISTING_FILES,
    LISTING_VERSIONS, /* of each key the current version, then the versions and markers that versioning retains */
    LISTING_UPLOADS,  /* by key, then by id */
    LISTING_PARTS,    /* of one upload */
    LISTING_SCOPES
};

enum entry_kind {
    ENTRY_CURRENT, /* a file, the latest version or marker of a key, an upload or a part */
    ENTRY_OLD,
    ENTRY_FOLDER,
    ENTRY_RESUME /* only between nodes: the last row of a page that has more, with the start of the next query */
};

struct key_bytes { /* need not be UTF-8 */
    const char *bytes;
    size_t size;
};

struct key_filter {
    struct key_bytes prefix;
    struct key_bytes delimiter; /* may be empty */
    uint32_t folder_base;       /* the delimiter counts from this byte of a key on; at most the size of the prefix */
};
extern const struct schema key_filter_schema;

bool key_bytes_valid(struct key_bytes b);
/* The size of the folder that stands for this key, with its delimiter, or 0 if the key is listed itself. */
size_t key_filter_folder_size(const struct key_filter *f, const char *key, size_t size);

/* The least key of the rest of a listing. */
#define KEY_BOUND_MAX (NAME_KEY_MAX + 1)
struct key_bound {
    char bytes[KEY_BOUND_MAX];
    size_t size;
};
void key_bound_at(struct key_bytes key, struct key_bound *out);
/* The bound that excludes `key`, and all of its folder if it has one. An empty key excludes nothing. */
void key_bound_after(const struct key_filter *f, struct key_bytes key, struct key_bound *out);

#endif

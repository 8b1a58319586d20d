/* The requests with which a node serves the file commands and S3 on a bucket with the layout `fs`. A key is a path from
 * the root, and that of a directory ends with a slash. They travel in `data` of FS_PATH_READ and FS_PATH_CHANGE. */
#ifndef SHOAL_WIRE_FS_PATH_H
#define SHOAL_WIRE_FS_PATH_H

#include "node/wire/attributes.h"
#include "node/wire/fs.h"
#include "node/wire/listing.h"

/* The numbers are stored in logs. The comments name the fields of the request. The `data` of a response holds `number`
 * times a struct fs_object.
 *
 * Refusals: FS_NO_ENTRY, there is no such key or version; FS_EXISTS, the condition does not hold; FS_INVALID, the key
 * is no path; FS_NOT_DIRECTORY and FS_IS_DIRECTORY, something of the other kind is in the way; FS_NO_INODE, the hidden
 * file has expired; FS_FOLD, the content needs a chunk; FS_TOO_DEEP, the key is a stand-in. */
enum fs_path_action {
    FS_PATH_STAT,     /* key, version, as_object */
    FS_PATH_LIST,     /* filter, key: a bound, limit -> more. FS_INVALID -> data: a path without a stand-in */
    FS_PATH_LIST_OLD, /* filter.prefix, key and version: the cursor, limit -> more */

    FS_PATH_BEGIN = 16, /* key, condition -> inode: a hidden file, which lasts like an orphan */
    FS_PATH_PUT,        /* key, condition, attributes, digest; inode: a hidden file, or else content */
    FS_PATH_REMOVE,     /* key, condition, is_final -> more: repeat; or only `version`, current or old */
    FS_PATH_MOVE,       /* key, to_key, condition: of to_key. A directory moves with all that it holds. */
    FS_PATH_RESTORE,    /* key, version, condition */
    FS_PATH_UPDATE      /* key, version, parts, attributes, if_revision */
};

enum fs_condition { FS_IF_ANY, FS_IF_ABSENT, FS_IF_MATCH };

/* It changes with the content of a file. Zeros select the current or the latest version, and all ones the current. */
struct fs_version {
    uint8_t bytes[16];
};

struct fs_path_request {
    uint8_t action; /* enum fs_path_action */
    struct space_bytes key, to_key;
    struct fs_version version;
    uint8_t condition; /* enum fs_condition */
    struct fs_version match;
    bool as_object; /* old versions are hidden */
    bool is_final;  /* no old version of the key stays */
    struct attributes attributes;
    uint8_t parts; /* UPDATE_ATTRIBUTES, UPDATE_SYSTEM */
    bool if_revision;
    struct digest digest;
    uint64_t inode;
    struct space_bytes content;
    struct key_filter filter;
    uint32_t limit;
    bool has_records;   /* of a query: as in struct command */
    bool keeps_history; /* of a change: likewise */
    bool may_be_undo;   /* of FS_PATH_UPDATE: likewise */
};
extern const struct schema fs_path_request_schema;

/* A file or a directory, as the commands and S3 see it. */
struct fs_object {
    struct space_bytes key; /* only in a listing */
    uint8_t kind;           /* enum entry_kind; a folder has only a key */
    struct fs_version version;
    uint64_t inode, content; /* as in struct fs_inode; only for FS_PATH_STAT */
    uint64_t size, modified_ms, ended_ms;
    struct digest digest;
    bool is_composed;             /* the content was written through a mount, so the digest only identifies it */
    bool is_special;              /* a device, a socket or a named pipe */
    struct attributes attributes; /* complete only for FS_PATH_STAT */
};
extern const struct schema fs_object_schema;

#endif

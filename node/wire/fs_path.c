/* The schemas of the requests that reach a file system tree by key, and of the objects that they return. */
#include "node/wire/fs_path.h"

#define F_DATA(owner, member, most) F_BYTES(owner, member.bytes, member.size, most)

static const struct field request_fields[] = {
    F_UINT(struct fs_path_request, action),
    F_DATA(struct fs_path_request, key, KEY_BOUND_MAX),
    F_DATA(struct fs_path_request, to_key, NAME_KEY_MAX),
    F_FIXED(struct fs_path_request, version),
    F_RANGE(struct fs_path_request, condition, 0, FS_IF_MATCH),
    F_FIXED(struct fs_path_request, match),
    F_BOOL(struct fs_path_request, as_object),
    F_BOOL(struct fs_path_request, is_final),
    F_STRUCT(struct fs_path_request, attributes, attributes_schema),
    F_STRUCT(struct fs_path_request, attributes.system, system_schema),
    F_RANGE(struct fs_path_request, parts, 0, UPDATE_ATTRIBUTES | UPDATE_SYSTEM),
    F_BOOL(struct fs_path_request, if_revision),
    F_FIXED(struct fs_path_request, digest),
    F_UINT(struct fs_path_request, inode),
    F_DATA(struct fs_path_request, content, FS_PATCH_BYTES),
    F_STRUCT(struct fs_path_request, filter, key_filter_schema),
    F_RANGE(struct fs_path_request, limit, 0, LISTING_PAGE_MAX),
    F_BOOL(struct fs_path_request, has_records),
    F_BOOL(struct fs_path_request, keeps_history),
    F_BOOL(struct fs_path_request, may_be_undo)};
const struct schema fs_path_request_schema = {SCHEMA(struct fs_path_request, request_fields), .later = 3};

static const struct field object_fields[] = {F_DATA(struct fs_object, key, NAME_KEY_MAX),
                                             F_RANGE(struct fs_object, kind, 0, ENTRY_FOLDER),
                                             F_FIXED(struct fs_object, version),
                                             F_UINT(struct fs_object, inode),
                                             F_UINT(struct fs_object, content),
                                             F_RANGE(struct fs_object, size, 0, FS_SIZE_MAX),
                                             F_UINT(struct fs_object, modified_ms),
                                             F_UINT(struct fs_object, ended_ms),
                                             F_FIXED(struct fs_object, digest),
                                             F_BOOL(struct fs_object, is_composed),
                                             F_BOOL(struct fs_object, is_special),
                                             F_STRUCT(struct fs_object, attributes, attributes_schema),
                                             F_STRUCT(struct fs_object, attributes.system, system_schema)};
const struct schema fs_object_schema = {SCHEMA(struct fs_object, object_fields)};

/* Keeps the base of each pair of a source and a target in $XDG_STATE_HOME/shoal/mirrors. */
#ifndef SHOAL_TREE_BASE_FILE_H
#define SHOAL_TREE_BASE_FILE_H

#include "cli/tree/plan/base.h"
#include "cli/tree/copy/tree.h"

/* base_file.c. A missing file gives an empty base, and an unreadable or corrupt one that of base_doubt. */
void base_file_load(const char *file, struct sync_base *out);
/* Stores the changes durably. Several processes may share a file. Returns false with errno set. */
bool base_file_save(const char *file, struct sync_base *base);
/* The same two for a caller that holds its own lock from the read to the write. After a failure the base is empty, and
 * errno is 0 if the file is corrupt or `is_later`. */
bool base_file_read(int directory, const char *file, struct sync_base *out);
bool base_file_write(int directory, const char *file, struct sync_base *base);

/* base_path.c: writes the path of the pair's file, or "" if there is no state directory. */
void base_path_find(const struct tree *source, const struct tree *target, char out[PATH_MAX]);
/* Records the local side. The first time, it removes the files of the deleted directories of that file system. */
void base_path_note_directory(const char *file, const char *directory, struct sync_base *base);
uint64_t base_path_source_key(const struct tree *source);
void base_path_note_use(const char *file, uint64_t source_key, struct sync_base *base); /* at the end of each run */
/* For a pair without a file: drops the stamps of the source's least recently used targets, unless `is_dry`. Returns
 * whether the source has so many that this pair may have lost its own. */
bool base_path_make_room(const char *file, uint64_t source_key, bool is_dry);

/* base_import.c: adds what releases up to 0.7.0 have kept in separate files. If `moves`, it then saves the base, and
 * removes those files. */
void base_import(const char *file, bool moves, struct sync_base *base);

#endif

/* Reads ignore files into a set, for both engines of the commands and for libshoal. */
#ifndef SHOAL_IGNORE_TEXT_H
#define SHOAL_IGNORE_TEXT_H

#include "cli/tree/plan/ignore_set.h"

#define IGNORE_TEXT_MAX 65536
#define IGNORE_IS_LINK "it is a symbolic link; replace it with a file"

/* A version of a file. Its bytes are needed only if it has no `cause`, and is not too large. */
struct ignore_content {
    const void *bytes;
    uint64_t size;
    const char *cause; /* why it was not read, with the remedy; or NULL */
};

/* Gives the set the name of its local directory, which a line may have by mistake. */
void ignore_text_name_root(struct ignore_set *set, const char *directory);
/* Gives a holder this version of the file with that path in the tree. Equal versions share the returned file. */
struct ignore_file *ignore_text_add(struct ignore_set *set, const char *path, struct ignore_content content,
                                    enum ignore_holder holder);
/* The same for the local file `name` in a directory. Returns 0 or an errno: EBUSY if a program is writing it.
 * *ret_file is NULL if there is none. */
int ignore_text_read(struct ignore_set *set, const char *path, int directory, const char *name,
                     struct ignore_file **ret_file);
const char *ignore_text_strerror(int error); /* of that function and the next */
/* Reads the file with this path below the root, in place of its earlier local versions. The caller sweeps the set. */
int ignore_text_reread(struct ignore_set *set, int root, const char *path);
/* Appends a file of at most `out->size_max` bytes. Returns 0 or an errno. */
int ignore_text_load(int directory, const char *name, struct buf *out);
/* Adds lines to the machine's own file, durably. Returns 0 or an errno: EFBIG if it would not be usable. */
int ignore_text_append_own(int root, const char *lines, size_t size);

#endif

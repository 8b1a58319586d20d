/* libshoal: the rules with which the commands copy local files, for programs that do the same. These functions send no
 * request. They return 0 or an error, and leave its message in shoal_error. */
#ifndef SHOAL_TREE_H
#define SHOAL_TREE_H

#include "shoal.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Describes a local file or directory for a put: its time, and a mode that grants no more than its ACL does. */
int shoal_local_attributes(const char *path, struct shoal_attributes *out);
/* Returns the permissions for a local copy without an ACL or an owner, or -1 if the file has no recorded mode. The
 * attributes must come from a stat or a get, because a listing lacks the ACL. */
int shoal_local_permissions(const struct shoal_attributes *stored);
/* SHOAL_ERR_INVALID if the directory, which need not exist, belongs to the data directory of a node. */
int shoal_check_local_directory(struct shoal *s, const char *directory);

/* A local directory that is the source or the target of a copy. Only one thread at a time may use it. */
struct shoal_tree;

enum shoal_tree_verdict {
    SHOAL_TREE_TAKEN,
    SHOAL_TREE_IGNORED,   /* by a .shoalignore */
    SHOAL_TREE_SECRET,    /* a file with a login, a key or a ticket of Shoal */
    SHOAL_TREE_NODE,      /* the data directory of a node */
    SHOAL_TREE_SYNC_STATE /* the state and the trash of a two-way sync */
};

/* It fails as shoal_check_local_directory does, and as shoal_tree_judge does for a directory. */
int shoal_tree_open(struct shoal *s, const char *directory, bool obeys_ignore_files, struct shoal_tree **ret_tree);
void shoal_tree_close(struct shoal_tree *tree);
/* Judges a path below the directory, which need not exist. Judge each directory before its entries, and skip those
 * unless it is taken. That reads its .shoalignore, and gives SHOAL_ERR_INVALID if the file cannot be used. */
int shoal_tree_judge(struct shoal_tree *tree, const char *path, bool is_directory, int *ret_verdict);
/* For an upload, after all paths are judged. SHOAL_ERR_INVALID if a line or a file was evidently meant to ignore one of
 * them, and does not. */
int shoal_tree_review(struct shoal_tree *tree);
/* For a download: adds the rules of a stored .shoalignore, which has this path in the tree. After SHOAL_ERR_INVALID for
 * a mistake, its other lines apply. The file itself counts as ignored if it has one, or ignores less than the local
 * one. */
int shoal_tree_add_rules(struct shoal_tree *tree, const char *path, const char *text, size_t size);

#ifdef __cplusplus
}
#endif

#endif

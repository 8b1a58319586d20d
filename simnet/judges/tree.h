/* Checks that the calls on a small directory tree are linearizable.
 *
 * The tree has a top directory, number 0, and others that move but are never removed. Each directory has one name for
 * a file. A file is identified by a tag, which is one more than the index of the call that created it. */
#ifndef SHOAL_SIM_TREE_H
#define SHOAL_SIM_TREE_H

#include "simnet/judges/linear.h"

#define TREE_DIRECTORIES 4
#define TREE_CALLS_MAX 2000

enum tree_kind {
    TREE_CREATE,     /* in `from`, exclusively */
    TREE_LOOKUP,     /* in `from`; it finds `subject` */
    TREE_LINK,       /* the file `subject` into `from` */
    TREE_UNLINK,     /* in `from` */
    TREE_RENAME,     /* the file in `from` to `to` */
    TREE_NO_REPLACE, /* the same, unless `to` has a file */
    TREE_EXCHANGE,   /* the files in `from` and `to` */
    TREE_MOVE,       /* the directory `subject` from `from` into `to` */
    TREE_KINDS
};

struct tree_call {
    enum tree_kind kind;
    uint32_t from, to, subject;
    int error; /* 0 or a value of errno; 0 if the outcome is unknown */
};

struct tree_history {
    struct tree_call calls[TREE_CALLS_MAX];
    struct linear_span spans[TREE_CALLS_MAX];
    uint32_t count;
};

/* At first all directories are empty, and lie in the top one. *ret_call is as *ret_deepest of linear_check. */
enum linear_verdict tree_check(const struct tree_history *h, size_t *ret_call);

#endif

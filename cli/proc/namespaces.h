/* Namespaces that keep commands of one user apart. Creating them needs root.
 *
 * The mount namespace hides paths. The user namespace maps every id to itself, so owners and permissions look as
 * before. The kernel lets no process in it trace a process outside it, or read that one's environment, memory, root or
 * descriptors in /proc (ptrace(2), "Ptrace access mode checking"). */
#ifndef SHOAL_NAMESPACES_H
#define SHOAL_NAMESPACES_H

#include <stdbool.h>

struct namespaces {
    int mount_fd, user_fd; /* 0: there is none */
};

/* The `hidden` files and directories, a list that ends with NULL, appear empty. The directory `kept` stays visible even
 * if it lies below them. All paths are absolute. Returns false with errno; call namespaces_close in any case. */
bool namespaces_open(struct namespaces *n, char *const *hidden, const char *kept);
void namespaces_close(struct namespaces *n);
/* Moves the calling process, which must have one thread, into the namespaces if there are any. False with errno. */
bool namespaces_enter(const struct namespaces *n);

#endif

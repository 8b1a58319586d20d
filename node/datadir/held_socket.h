/*
 * The socket of a stopped node that holds deleted files (held_files.h). It has an abstract name (unix(7)), which needs
 * no directory. A client passes open directories, in which the node can write even if its sandbox hides their paths.
 *
 * A function that returns false or -1 sets errno.
 */
#ifndef SHOAL_HELD_SOCKET_H
#define SHOAL_HELD_SOCKET_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

#include "node/datadir/held_files.h"
#include "node/system/local_socket.h"

int held_socket_listen(const char *dir);
/* Returns a connection of the node's own user or of root, on which to send the result. Close it and the target. */
int held_socket_accept(int listener, struct held_target *out);

int held_socket_connect(const char *dir, struct sys_peer *ret_node);
bool held_socket_send(int connection, const struct held_target *target);
/* Whether two paths, which need not exist, are spelled alike apart from the working directory and final slashes. */
bool held_socket_same_dir(const char *a, const char *b);
/* Writes advice if a node holds files of `dir`. Any user can bind the name, so a refusal needs `own_user_only`. */
bool held_socket_explain(const char *dir, bool own_user_only, char *out, size_t size);

#endif

/* libshoal: the client library of Shoal. See shoal(3) for an introduction and examples.
 *
 * OPERATIONS. Every request begins with a function that returns a `struct shoal_op *` without blocking. The caller then
 * takes its results and frees it. Such a function copies its arguments, and reports no error itself: it returns a
 * failed operation, or NULL if memory runs out. Every function accepts that NULL and returns SHOAL_ERR_NOMEM.
 *
 *     if (shoal_finish(shoal_remove(s, "docs/old.txt", NULL)) != 0) {
 *         puts(shoal_error());
 *     }
 *
 * WAITING. Functions that take results block until there is one. With a wait limit (shoal_op_set_wait) they return
 * SHOAL_PENDING instead, and shoal_op_notify reports when to call again. Any number of operations may be in progress on
 * one handle. They share one connection, and a request is sent at the latest when any function of the handle waits.
 * Only with a bucket key, master keys or shoal_protect_sse may a request first need a lookup (shoal_encryption.h).
 *
 * RESULTS belong to their operation, and are valid until the next call with that operation. Later releases may append
 * members to result structs, so do not allocate them or depend on their size.
 *
 * OPTIONS may be NULL. Zero is the default of every member. Write SHOAL_OPTIONS(type, .member = value, ...), which sets
 * `size`, so that the program keeps working with later releases of the library. Members named `padding` are ignored.
 * In C++ the macro needs C++20 and the members in order, and its result is valid only until the end of the statement.
 *
 * FAILOVER. A handle with several nodes repeats a request on the next node when one fails, if that cannot apply a
 * change twice. Downloads, listings and watches continue where they stopped.
 *
 * THREADS. Threads may share a handle, but only one thread at a time may use an operation. A child of fork() must open
 * its own handle, and must not use or close one of its parent. That includes the bytes from shoal_read.
 *
 * The library never prints, exits, forks or installs a signal handler. Its descriptors are close-on-exec. */
#ifndef SHOAL_H
#define SHOAL_H

#include "shoal_access.h"
#include "shoal_admin.h"
#include "shoal_coordination.h"
#include "shoal_core.h"
#include "shoal_files.h"
#include "shoal_spaces.h"

#endif

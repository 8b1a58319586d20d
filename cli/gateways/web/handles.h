/* One handle for each client that uses the dashboard. The nodes apply that client's rights to it (shoal_open_for). */
#ifndef SHOAL_WEB_HANDLES_H
#define SHOAL_WEB_HANDLES_H

#include "cli/lib/shoal_gateway.h"

#define WEB_KEY_SIZE 65 /* of a client's key in hexadecimal */

struct web_handle;

/* `model` has admin access, and must outlive the set. */
struct web_handles *web_handles_open(struct shoal *model, struct uv_loop_s *loop);
/* All handles must have been released. */
void web_handles_close(struct web_handles *set);
/* Closes the handles that have been unused for a while. It must not run in a callback of an operation. */
void web_handles_sweep(struct web_handles *set);

/* Returns 0, SHOAL_ERR_BUSY, or an error of shoal_open. */
int web_handle_acquire(struct web_handles *set, const char *key, struct web_handle **ret_handle);
struct shoal *web_handle_shoal(const struct web_handle *h);
void web_handle_release(struct web_handle *h); /* NULL is fine */

#endif

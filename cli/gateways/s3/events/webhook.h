/* The webhooks that the operator has named, and posting to them. Their URLs and tokens are never logged. */
#ifndef SHOAL_S3_WEBHOOK_H
#define SHOAL_S3_WEBHOOK_H

#include <uv.h>

#include "cli/term/options.h"

#define S3_WEBHOOKS_MAX 32
#define S3_WEBHOOK_NAME_MAX 64

struct s3_webhook {
    char name[S3_WEBHOOK_NAME_MAX + 1];
    const char *url, *token_path; /* the latter may be NULL */
};
struct s3_webhooks {
    struct s3_webhook list[S3_WEBHOOKS_MAX];
    size_t count;
};

/* The readers of the options whose field is a struct s3_webhooks. */
cli_reader s3_webhooks_read_url, s3_webhooks_read_token_path;
/* Call it after the options are read. Loads libcurl if there is a webhook, and checks the URLs and the tokens. Returns
 * as a reader of options. */
int s3_webhooks_check(struct cli_args *args, const struct s3_webhooks *webhooks);
const struct s3_webhook *s3_webhook_find(const struct s3_webhooks *webhooks, const char *name); /* or NULL */

/* A poster sends one body at a time, and keeps its connection. It posts on a thread of its own, because libcurl can
 * block on a DNS lookup even in its asynchronous interface. */
struct s3_poster;
/* Called from the loop. `failure` is NULL if the receiver has responded with a status of 2xx. */
typedef void s3_post_done(void *ctx, const char *failure);
struct s3_poster *s3_poster_open(uv_loop_t *loop, const struct s3_webhook *webhook, s3_post_done *done, void *ctx);
/* Takes over `json`, which is from malloc. The previous post must be done. */
void s3_poster_send(struct s3_poster *p, char *json);
/* Makes a post in progress fail within about a second. */
void s3_poster_interrupt(struct s3_poster *p);
/* Waits for a post in progress, without calling `done`. The loop must run once more. */
void s3_poster_close(struct s3_poster *p);

#endif

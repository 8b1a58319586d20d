/* The website configuration of a bucket, and its redirects. Pure. */
#ifndef SHOAL_S3_WEBSITE_H
#define SHOAL_S3_WEBSITE_H

#include "cli/gateways/s3/xml/document.h"

struct s3_website {
    const char *index; /* the suffix of a folder's key; NULL only if a rule redirects all requests */
    const char *error; /* the key of the error document, or NULL */
    struct website_rule *rules;
    size_t rule_count;
};

/* Returns NULL if the <WebsiteConfiguration> is refused. The result lives in the arena, and refers to `root`. */
const struct s3_website *s3_website_parse(struct http_arena *arena, const struct s3_element *root,
                                          struct s3_refusal *why);

/* The parts of the URL of a request. */
struct s3_url {
    const char *scheme, *host;
    const char *key;   /* decoded; empty for the root */
    const char *query; /* as it was sent, with its question mark; or empty */
};
/* Applies the first rule for this URL and this status of an error, which is 0 before the object has been looked up.
 * Returns the status of the redirect, or 0 if there is no such rule. */
unsigned s3_website_redirect(struct http_arena *arena, const struct s3_website *website, const struct s3_url *url,
                             unsigned error_status, const char **ret_location);

#endif

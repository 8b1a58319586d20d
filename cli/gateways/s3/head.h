/* Turns the head of an HTTP request into the headers, the query, the bucket and the key of an S3 request. */
#ifndef SHOAL_S3_HEAD_H
#define SHOAL_S3_HEAD_H

#include "cli/gateways/http/server.h"
#include "cli/gateways/s3/request.h"

#define S3_DOMAINS_MAX 17 /* 16 and localhost */

struct s3_domains {
    const char *names[S3_DOMAINS_MAX];
    size_t count;
};
struct s3_hosts {
    struct s3_domains api, websites;
};

/* A Host of the form BUCKET.DOMAIN names the bucket. The domain of a website sets r->on_website, which the caller may
 * have set already. Any other Host of a website is itself the bucket. *ret_raw_path is the path as it was sent. */
struct s3_verdict s3_parse_head(struct s3_request *r, const struct http_request *http, const struct s3_hosts *hosts,
                                const char **ret_raw_path);
/* Sets r->key and r->name. */
struct s3_verdict s3_set_key(struct s3_request *r, const char *key);

/* These change the headers after the signature has been verified. */
void s3_take_presigned_headers(struct s3_request *r);
void s3_take_form_headers(struct s3_request *r, const struct http_pair *fields, size_t count);
/* A NULL value removes the header. */
void s3_replace_header(struct s3_request *r, const char *name, const char *value);
/* Removes the headers that are not in the list. */
void s3_keep_headers(struct s3_request *r, const char *list);

/* `list` has names between single spaces. A name that ends with a hyphen is a prefix. */
bool s3_is_listed(const char *list, const char *name);

#endif

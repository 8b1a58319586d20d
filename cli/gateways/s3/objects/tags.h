/* The tag sets of objects and buckets. */
#ifndef SHOAL_S3_TAGS_H
#define SHOAL_S3_TAGS_H

#include "cli/gateways/s3/request.h"

#define S3_OBJECT_TAGS_MAX 10

/* Both return the tags sorted by key, or false after responding with an error. `tagging` is a <Tagging> element, and
 * `text` has the format of x-amz-tagging. */
bool s3_tags_from_xml(struct s3_request *r, const struct s3_element *tagging, size_t count_max,
                      const struct http_pair **ret_tags, size_t *ret_count);
bool s3_tags_from_text(struct s3_request *r, const char *text, const struct http_pair **ret_tags, size_t *ret_count);

/* Responds with a <Tagging> document. */
void s3_send_tags(struct s3_request *r, const struct http_pair *tags, size_t count);
/* The format of x-amz-tagging, or NULL without tags. */
const char *s3_tags_text(struct http_arena *a, const struct http_pair *tags, size_t count);

#endif

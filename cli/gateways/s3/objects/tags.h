/* The tag sets of objects and buckets. */
#ifndef SHOAL_S3_TAGS_H
#define SHOAL_S3_TAGS_H

#include "cli/gateways/s3/request.h"

#define S3_OBJECT_TAGS_MAX 10
#define S3_BUCKET_TAGS_MAX 50

/* Both return the tags sorted by key, or false after responding with an error. `set` is the parent of the <Tag>
 * elements, and is refused if it is NULL. `text` has the format of x-amz-tagging. */
bool s3_tags_from_xml(struct s3_request *r, const struct s3_element *set, size_t count_max,
                      const struct http_pair **ret_tags, size_t *ret_count);
bool s3_tags_from_text(struct s3_request *r, const char *text, const struct http_pair **ret_tags, size_t *ret_count);
/* As s3_tags_from_xml, but returns the stored form of a bucket's tags, which is NULL without tags. */
bool s3_bucket_tags_from_xml(struct s3_request *r, const struct s3_element *set, const char **ret_text);

/* Responds with a <Tagging> document. */
void s3_send_tags(struct s3_request *r, const struct http_pair *tags, size_t count);
/* The format of x-amz-tagging, or NULL without tags. */
const char *s3_tags_text(struct http_arena *arena, const struct http_pair *tags, size_t count);

#endif

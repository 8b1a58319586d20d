/* Converts between the headers of a request or a response and the metadata of an object. */
#ifndef SHOAL_S3_OBJECT_HEADERS_H
#define SHOAL_S3_OBJECT_HEADERS_H

#include "cli/gateways/s3/objects/object_lookup.h"

#define S3_METADATA_MAX 2048 /* bytes in the names and values of the user metadata */
#define S3_REDIRECT_HEADER "x-amz-website-redirect-location"

/* Reads the content headers and the user metadata of a new object. Returns false after responding with an error. */
bool s3_metadata_from_request(struct s3_request *r, struct s3_object *object);
/* Gives a copy those of its source instead. */
void s3_inherit_metadata(struct s3_request *r, struct s3_object *object, const struct s3_object *source);

/* Adds the content headers, with the overrides in the query, and the user metadata. */
void s3_add_metadata_headers(struct s3_request *r, const struct s3_object *object);
/* Adds only Cache-Control and Expires, which a 304 response repeats (RFC 9110 §15.4.5). */
void s3_add_cache_headers(struct s3_request *r, const struct s3_object *object);
/* Whether the query overrides a response header. */
bool s3_overrides_headers(const struct s3_request *r);
void s3_add_etag_header(struct s3_request *r, const struct s3_summary *summary);
void s3_add_date_header(struct s3_request *r, const struct s3_object *object);
/* These two write nothing if there is no checksum. */
void s3_add_checksum_header(struct s3_request *r, const struct s3_summary *summary);
void s3_xml_checksum(struct s3_request *r, struct s3_xml *xml, const struct s3_summary *summary);
void s3_xml_etag(struct s3_xml *xml, const struct s3_summary *summary);
/* Writes <UserMetadata>, MinIO's extension of a listing. */
void s3_xml_metadata(struct s3_request *r, struct s3_xml *x, const struct s3_object *object);
/* Clients of MinIO look for X-Amz-Meta-Name, but for content-type. */
const char *s3_minio_header_name(struct http_arena *arena, const char *header);

#endif

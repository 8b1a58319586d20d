/* Validation of the documents that configure a bucket. */
#ifndef SHOAL_S3_DOCUMENT_H
#define SHOAL_S3_DOCUMENT_H

#include "cli/gateways/s3/request.h"

struct s3_refusal {
    enum s3_error error;
    char message[256];
};
/* Fills in `why`, and returns false. So do the other functions here when they fail. */
bool s3_refuse(struct s3_refusal *why, enum s3_error error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Responds with the refusal. */
void s3_fail_as(struct s3_request *r, const struct s3_refusal *why);

/* Checks the children of an element, which may be NULL, against a list such as "ID? Status Rule+ Tag*". A name without
 * a suffix occurs exactly once. A name that begins with a slash may have children; the others hold only text. */
bool s3_expect_children(const struct s3_element *element, const char *names, struct s3_refusal *why);
size_t s3_count_children(const struct s3_element *element, const char *name);
/* These two leave the result unchanged if there is no such child. */
bool s3_child_number(const struct s3_element *element, const char *name, uint64_t least, uint64_t most,
                     uint64_t *ret_number, struct s3_refusal *why);
bool s3_child_bool(const struct s3_element *element, const char *name, bool *ret_value, struct s3_refusal *why);

/* Writes the children of a validated element. */
void s3_copy_children(struct s3_xml *xml, const struct s3_element *element);
/* Finishes and releases `xml`. Returns a copy of its text, or NULL if that does not fit into a row of a space. */
const char *s3_finish_document(struct http_arena *arena, struct s3_xml *xml, const char *root, struct s3_refusal *why);

#endif

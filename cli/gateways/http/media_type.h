/* The media types of common extensions. The table is built in, so that all gateways agree. */
#ifndef SHOAL_HTTP_MEDIA_TYPE_H
#define SHOAL_HTTP_MEDIA_TYPE_H

/* Returns a string constant, or NULL if the name has no known extension. */
const char *http_media_type(const char *name);

#endif

/* Host names and addresses of the dashboard. Pure. */
#ifndef SHOAL_WEB_ORIGIN_H
#define SHOAL_WEB_ORIGIN_H

#include "cli/gateways/web/request.h"

#define WEB_DEFAULT_ADDRESS "127.0.0.1:3901"

/* Writes HOST[:PORT] in lowercase, and without the ports 80 and 443. Returns false if the text is anything else. */
bool web_normalize_host(const char *text, char out[WEB_HOST_SIZE]);
/* Reads a path with or without the slashes at its ends, and writes "" or "/PATH". */
#define WEB_PATH_SIZE 128
bool web_parse_path(const char *text, char out[WEB_PATH_SIZE]);
/* Reads http[s]://HOST[:PORT][/PATH]. Without a scheme it is http, and a port alone is on 127.0.0.1. Writes the URL
 * without its last slash, and its normalized host. */
#define WEB_URL_SIZE (WEB_HOST_SIZE + WEB_PATH_SIZE + 16)
bool web_parse_url(const char *text, char out_url[WEB_URL_SIZE], char out_host[WEB_HOST_SIZE]);
/* Whether a normalized host is localhost, a numeric address or one of the names. No other site can make a browser send
 * these by rebinding its own name in the DNS. */
bool web_host_is_allowed(const char *host, const char *const *names, size_t count);

#endif

/* The parts of download.c that share links and zip files use. */
#ifndef SHOAL_WEB_DOWNLOAD_H
#define SHOAL_WEB_DOWNLOAD_H

#include "cli/gateways/web/request.h"

/* Sends the file of a share link, if the parameters "version" and "returns" still describe it. */
void web_send_shared_file(struct web_request *r);
/* How often the version has become current again. A share link is for one such period. */
uint64_t web_returns_of(const struct shoal_file *file);
uint64_t web_shared_returns(struct web_request *r);
/* Returns false after sending an error. */
bool web_check_decryptable(struct web_request *r, const struct shoal_file *file);
/* Adds the headers of a response with stored content. The browser saves it under the last part of `name`. */
void web_add_content_headers(struct web_request *r, const char *name, const char *type);

#endif

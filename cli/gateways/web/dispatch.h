/* The steps of every request before its handler: host, route, user, rights, parameters. */
#ifndef SHOAL_WEB_DISPATCH_H
#define SHOAL_WEB_DISPATCH_H

#include "cli/gateways/http/server.h"

/* Their `ctx` is a struct web_service. */
extern const struct http_handlers web_http_handlers;

#endif

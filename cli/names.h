/* Names of stored files on the command line: checked before the node is asked, so that a mistake is a usage error. */
#ifndef SHOAL_NAMES_H
#define SHOAL_NAMES_H

#include "cli/cli.h"
#include "node/wire/client.h"

/* The text as it goes on the wire (it points into text); CLI_END, or complains, sets args->exit, gives CLI_STOP. */
int names_check(struct cli_args *args, const char *text, struct client_text *ret_name);
/* The same, but a name that ends in a slash is refused: it is a folder's, and the remedy says what to do with one. */
int names_check_file(struct cli_args *args, const char *text, const char *remedy, struct client_text *ret_name);
/* NAME/ or BUCKET/, under which names can lie. */
int names_check_folder(struct cli_args *args, const char *text);
/* --if-version V */
int names_check_version(struct cli_args *args, const char *text, uint8_t ret_version[16]);
/* --fence LOCK:TOKEN */
int names_check_fence(struct cli_args *args, const char *text, struct fence *ret_fence);

#endif

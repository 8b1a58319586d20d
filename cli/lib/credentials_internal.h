/* The nodes that a handle connects to, and the credentials of remote clients. Failures set the thread's error message.
 *
 * Credentials are words separated by white space, so the same text works as a file and as an environment variable:
 *
 *   shoal-credentials-1 swarm=HEX key=HEX txn-ids=PREFIX [peer=HOST:PORT] node=HEX@HOST:PORT ...
 *
 * A login is such a file, $XDG_CONFIG_HOME/shoal/NAME.credentials. */
#ifndef SHOAL_LIB_CREDENTIALS_INTERNAL_H
#define SHOAL_LIB_CREDENTIALS_INTERNAL_H

#include <limits.h>

#include "cli/lib/shoal.h"
#include "cli/lib/core/link/remote.h"

#define CREDENTIALS_TEXT_SIZE ((size_t)24 * 1024)
#define LOGIN_DIR_SIZE (PATH_MAX - 128)

struct lib_target {
    bool acts; /* for the client with this key: */
    uint8_t acts_for[ACCESS_KEY_SIZE];
    struct client_endpoint endpoints[CLIENT_ENDPOINTS_MAX];
    uint32_t endpoint_count;
    bool remote;
    struct client_credentials credentials;
    char login[ACCESS_NAME_SIZE]; /* "": the credentials are not stored as a login */
};

/* ---- credentials.c ---- */

/* `source` names the text in errors. */
int credentials_parse(const char *text, const char *source, struct lib_target *out);
/* Makes the address the first endpoint, in place of an earlier one by hand; "none" only removes that. Returns false if
 * it is not HOST:PORT. It sets no message. */
bool credentials_set_peer(struct lib_target *target, const char *address, size_t size);
void credentials_format(const struct lib_target *target, char separator, char out[CREDENTIALS_TEXT_SIZE]);
/* Copies the current credentials and endpoints of a remote client. */
void credentials_of_client(const struct client *client, struct lib_target *out);
void lib_target_free(struct lib_target *target); /* wipes it; NULL is fine */

/* ---- login_files.c ---- */

bool login_find_dir(char out[LOGIN_DIR_SIZE]); /* it sets no message */
/* With `private`, refuses a file that other users can access. */
int credentials_read_file(const char *path, bool private, struct lib_target *out);
int login_load(const char *name, struct lib_target *out);
/* Writes the names of the logins, separated by ", " and cut to `size`, and returns their number. */
size_t login_list(char *names, size_t size);
/* Checks that the name is free and that the directory is writable. */
int login_prepare(const char *name);
/* Stores target->login atomically and durably. ERR_EXISTS. */
int login_create(const struct lib_target *target);
/* Replaces it likewise, unless it has been removed or belongs to another key by now. */
int login_update(const struct lib_target *target);
/* Updates the handle's login if its endpoints have changed. With the mutex held. */
void lib_store_endpoints(struct shoal *s);

/* ---- endpoints.c ---- */

/* Finds the nodes that the options and the environment select. `out` is zeroed. */
int lib_find_target(const struct shoal_open_options *options, struct lib_target *out);
/* Applies the option `peer`, unless it is NULL. */
int lib_set_peer(struct lib_target *target, const char *peer);

/* ---- handle.c ---- */

int lib_open(const struct shoal_open_options *options, const struct lib_target *target, struct shoal **ret_handle);

#endif

/* libshoal: remote clients, logins and tickets. Include shoal.h, which has the conventions. */
#ifndef LIBSHOAL_ACCESS_H
#define LIBSHOAL_ACCESS_H

#include "shoal_core.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Write includes read, and admin includes write. Only an admin manages nodes, tickets, clients and quotas. A monitor
 * reads only the status and the metrics, also without a quorum. That value is only for shoal_invite: see `monitor`. */
enum shoal_access { SHOAL_ACCESS_READ = 1, SHOAL_ACCESS_WRITE, SHOAL_ACCESS_ADMIN, SHOAL_ACCESS_MONITOR };
const char *shoal_access_name(enum shoal_access access); /* "read", "write", "admin" or "monitor" */

struct shoal_client {
    const char *name;
    const char *key; /* its public key, in hexadecimal */
    enum shoal_access access;
    const char *const *prefixes; /* each with its bucket; none: all names */
    size_t prefix_count;
    const char *created_by; /* the caller that created its ticket */
    const char *ticket_id;
    uint64_t created_ms, expires_ms; /* since 1970; expires_ms is 0 for never */
    bool monitor; /* for programs that do not know this member, a monitor has read access to a reserved prefix */
    const char *const *write_prefixes; /* a reader may also change these names */
    size_t write_prefix_count;
    uint64_t connected_ms; /* from shoal_client_list: when it was last connected, to within 10 minutes; 0: unknown */
};

struct shoal_login_options {
    size_t size;
    const char *name;        /* of the login on this machine; the default is "default" */
    const char *client_name; /* in the swarm, if the ticket has none; the default is the host name */
    bool no_store;           /* write no file; see shoal_export_credentials */
    uint64_t retry_ms;       /* as in shoal_open_options */
    const char *peer;        /* likewise, for a member that the ticket names */
};

/* Creates a key, registers it with a client ticket, and stores the login under $XDG_CONFIG_HOME/shoal. It blocks, and
 * returns a connected handle. This function and the next three report their messages through shoal_error. */
int shoal_login(const char *ticket, const struct shoal_login_options *options, struct shoal **ret_handle);
/* Revokes the handle's key, and then removes its login. It blocks. The handle must still be closed. */
int shoal_logout(struct shoal *s);
/* Removes a login from this machine. Its key stays valid. */
int shoal_forget_login(const char *name);
/* Writes the secret key and the known nodes as one line, for $SHOAL_CREDENTIALS or shoal_open_options. */
#define SHOAL_CREDENTIALS_SIZE 32768
int shoal_export_credentials(struct shoal *s, char *out, size_t size);

/* Returns the number of logins, and writes their names, separated by ", ", as far as they fit. */
size_t shoal_login_names(char *names, size_t size);
/* Whether $SHOAL_SWARM, $SHOAL_CREDENTIALS or $SHOAL_CREDENTIALS_FILE is set. */
bool shoal_environment_is_remote(void);
bool shoal_is_remote(const struct shoal *s);
const char *shoal_login_name(const struct shoal *s); /* NULL unless the handle uses a stored login */

/* Connects a remote handle, and returns its own client, without `created_by`, `ticket_id` and `created_ms`. */
struct shoal_op *shoal_whoami(struct shoal *s);
int shoal_whoami_result(struct shoal_op *op, const struct shoal_client **ret_client);

struct shoal_invite_options {
    size_t size;
    uint64_t lifetime_ms; /* of the ticket; the default is an hour */
    uint32_t uses;        /* the default is 1 */
    bool client;          /* the ticket is for shoal_login and admits no node; the members below need this */
    const char *client_name;
    enum shoal_access access;    /* the default is SHOAL_ACCESS_WRITE */
    const char *const *prefixes; /* "BUCKET/", "BUCKET/KEY...", or "KEY..." in the default bucket */
    size_t prefix_count;
    uint64_t client_lifetime_ms; /* from the login; the default is unlimited */
    /* Lets a reader also read and change these names; the default access is then SHOAL_ACCESS_READ. */
    const char *const *write_prefixes;
    size_t write_prefix_count;
};

/* Creates a ticket. Its text is a secret. */
struct shoal_op *shoal_invite(struct shoal *s, const struct shoal_invite_options *options);
int shoal_invite_result(struct shoal_op *op, const char **ret_ticket);

struct shoal_ticket {
    const char *id;
    uint32_t node; /* the member through which it was created */
    const char *node_name;
    uint64_t created_ms, expires_ms; /* since 1970 */
    uint32_t uses;                   /* that remain */
    bool usable;
    const struct shoal_client *client; /* the name, rights and creator that it grants; NULL for a node's ticket */
};

struct shoal_op *shoal_ticket_list(struct shoal *s);
int shoal_ticket_next(struct shoal_op *op, const struct shoal_ticket **ret_ticket);
struct shoal_op *shoal_ticket_revoke(struct shoal *s, const char *id);

struct shoal_op *shoal_client_list(struct shoal *s);
int shoal_client_next(struct shoal_op *op, const struct shoal_client **ret_client);
/* Every node disconnects the client within 5 seconds. Its ticket and the tickets that it created are revoked too. */
struct shoal_op *shoal_client_revoke(struct shoal *s, const char *name);
/* Replaces the client's rights with the access and the two kinds of prefixes of the options, and revokes tickets
 * likewise. Every node applies the rights within 5 seconds, and makes the client connect again. */
struct shoal_op *shoal_client_set(struct shoal *s, const char *name, const struct shoal_invite_options *options);

#ifdef __cplusplus
}
#endif

#endif

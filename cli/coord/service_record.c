/* The stored records from which a node restores service registrations. Private checks stay in its data directory. */
#include "cli/coord/service_record.h"

#include <bsd/stdlib.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/coord/own_node.h"
#include "cli/proc/process.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/system/entropy.h"
#include "node/system/system.h"

#define CHECKS "checks" /* in the data directory */
#define PATH_SIZE (CLI_DIR_MAX + 64)
#define RETRY_SECONDS 1

_Static_assert(SHOAL_SPACE_NAME_MAX + HEALTH_ADDRESS_MAX <= SHOAL_KEY_MAX, "a key holds a name and an address");

static const char *key_of(const struct registration_params *params, char key[SHOAL_KEY_MAX + 1]) {
    (void)snprintf(key, SHOAL_KEY_MAX + 1, "%s %s", params->name, params->address);
    return key;
}

struct shoal *service_record_connect(const struct registration_params *params) {
    struct shoal *s;
    if (params->args) {
        (void)cli_connect(params->args, &(const struct cli_connect_params){.no_thread = true, .lazy = true}, -1, &s);
    } else {
        (void)shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = &params->dir, .dir_count = 1, .no_thread = true),
                         &s);
    }
    return s;
}

/* Waits for a write and frees it. Returns as shoal_finish. */
static int finish_write(struct shoal_op *op, uint64_t *ret_revision) {
    const struct shoal_txn_result *result;
    const int rc = shoal_txn_result(op, &result);
    *ret_revision = rc == 0 && result->succeeded ? result->revision : 0;
    return shoal_finish(op);
}

/* ---- private checks ---------------------------------------------------------------------------------------------- */

static const char *check_path(const char *dir, const char *token, char out[PATH_SIZE]) {
    (void)snprintf(out, PATH_SIZE, "%s/" CHECKS "/%s", dir, token);
    return out;
}

static bool is_nodes_user(const char *dir) {
    char path[PATH_SIZE];
    struct stat st;
    (void)snprintf(path, sizeof(path), "%s/identity", dir); /* the directory may have another owner */
    return dir[0] != '\0' && stat(path, &st) == 0 && st.st_uid == geteuid();
}

/* A URL can carry a password before an '@', or an access token in the query after a '?'. */
static bool may_hold_secret(const char *url) {
    return strchr(url, '@') || strchr(url, '?');
}

/* Whether the check belongs in a local file instead of the record, which other clients can read and write. */
static bool is_private_check(const struct registration_params *params) {
    if (!params->check) {
        return false;
    }
    if (health_check_is_command(params->check) || may_hold_secret(params->check)) {
        return true;
    }

    /* An HTTPS check may depend on certificate authorities that the environment names. Only the file preserves those
     * variables, so the check goes there if this user can save it. */
    const bool has_authorities = getenv("SSL_CERT_FILE") || getenv("SSL_CERT_DIR");
    const bool is_https = strncasecmp(params->check, "https:", strlen("https:")) == 0;
    return has_authorities && is_https && is_nodes_user(params->dir);
}

/* Until the caller closes *ret_fd, a lock shows that the file's record may still be written. */
static bool save_check(const struct registration_params *params, const char *token, const char *record, int *ret_fd) {
    char path[PATH_SIZE], directory[CLI_DIR_MAX];
    if (!is_nodes_user(params->dir)) {
        return false;
    }
    if (!getcwd(directory, sizeof(directory))) {
        return false;
    }
    if (!sys_make_directory(AT_FDCWD, check_path(params->dir, "", path), 0700)) {
        return false;
    }

    json_t *saved = json_pack("{s:s,s:s,s:s?,s:s?,s:s?,s:s}", "check", params->check, "directory", directory, "path",
                              getenv("PATH"), "cert_file", getenv("SSL_CERT_FILE"), "cert_dir", getenv("SSL_CERT_DIR"),
                              "record", record);
    int fd = -1;
    if (saved) {
        fd = open(check_path(params->dir, token, path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    }

    *ret_fd = fd;
    (void)flock(fd, LOCK_EX); /* where locks fail, is_left_over() keeps the file too */

    bool written = false;
    if (fd >= 0 && json_dumpfd(saved, fd, 0) == 0) {
        written = fsync(fd) == 0;
    }
    json_decref(saved);
    if (!written) {
        return false;
    }
    if (!sys_sync_parent(AT_FDCWD, path)) {
        return false;
    }
    return sys_sync_directory(AT_FDCWD, params->dir);
}

/* Returns NULL unless only this user can have written the file. */
static json_t *load_private(const char *path) {
    struct stat st;
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    bool trusted = fd >= 0 && fstat(fd, &st) == 0 && st.st_uid == geteuid() && !(st.st_mode & (S_IWGRP | S_IWOTH));
    json_t *json = NULL;
    if (trusted) {
        json = json_loadfd(fd, 0, NULL);
    }
    close(fd);
    return json;
}

static bool restore_variable(const json_t *saved, const char *member, const char *name) {
    const char *value = json_string_value(json_object_get(saved, member));
    if (!value) {
        return true;
    }
    return setenv(name, value, 1) == 0;
}

/* Enters the check's working directory and sets its variables. The result lasts as long as the process. Any client can
 * write a record, so the check runs only for the exact record that was saved with it. */
static const char *load_check(const char *dir, const char *token, const struct shoal_key *record) {
    char path[PATH_SIZE];
    json_t *saved = load_private(check_path(dir, token, path));
    const char *original = json_string_value(json_object_get(saved, "record"));
    if (!original || strlen(original) != record->value_size || strcmp(original, record->value) != 0) {
        return NULL;
    }

    const char *directory = json_string_value(json_object_get(saved, "directory"));
    if (!directory) {
        return NULL;
    }
    if (chdir(directory) != 0 && chdir("/") != 0) {
        return NULL;
    }
    if (!restore_variable(saved, "path", "PATH")) {
        return NULL;
    }
    if (!restore_variable(saved, "cert_file", "SSL_CERT_FILE")) {
        return NULL;
    }
    if (!restore_variable(saved, "cert_dir", "SSL_CERT_DIR")) {
        return NULL;
    }
    return json_string_value(json_object_get(saved, "check"));
}

void service_record_forget(const char *dir, const struct service_record *record) {
    char path[PATH_SIZE];
    if (dir[0] != '\0') {
        (void)unlink(check_path(dir, record->token, path)); /* a file without a record is never read */
    }
}

/* ---- encoding ---------------------------------------------------------------------------------------------------- */

/* The members of a record, in the order in which the next two functions list them. */
#define RECORD_FORMAT                                                                    \
    "{s:s,s:s,"    /* node, token */                                                     \
    "s:s,s:s,s:s," /* name, address, check ("" if there is none, or if it is private) */ \
    "s:b,s:b,s:O," /* private, insecure, tags */                                         \
    "s:[IIIIIII]}" /* settings: weight, every_ms, fall, rise, ttl_ms, critical_ms, timeout_ms */

/* Releases up to 0.9.0 stored this as their default. It is the user's choice only in a record that has CHOSEN. */
#define FORMER_CRITICAL_MS 3600000
#define CHOSEN "critical_chosen"

/* Returns the record as JSON text, which the caller frees, or NULL if it cannot be encoded. */
static char *pack_record(const struct registration_params *params, const char *node, const char *token,
                         bool is_private) {
    const char *check = params->check && !is_private ? params->check : "";
    json_t *record = json_pack(
        RECORD_FORMAT, "node", node, "token", token, "name", params->name, "address", params->address, "check", check,
        "private", is_private, "insecure", params->insecure, "tags", params->tags, "settings",
        (json_int_t)params->weight, (json_int_t)params->every_ms, (json_int_t)params->fall, (json_int_t)params->rise,
        (json_int_t)params->ttl_ms, (json_int_t)params->critical_ms, (json_int_t)params->timeout_ms);
    if (record && params->critical_ms == FORMER_CRITICAL_MS) {
        CHECK(json_object_set_new(record, CHOSEN, json_true()) == 0);
    }
    char *text = json_dumps(record, JSON_COMPACT);
    json_decref(record);
    return text;
}

/* The strings point into `json`. The caller releases `params->tags`, also after a failure. */
static bool unpack_record(json_t *json, struct registration_params *params, const char **ret_node,
                          const char **ret_token, int *ret_private) {
    json_int_t weight, every_ms, fall, rise, ttl_ms, critical_ms, timeout_ms;
    int insecure;
    if (json_unpack(json, RECORD_FORMAT, "node", ret_node, "token", ret_token, "name", &params->name, "address",
                    &params->address, "check", &params->check, "private", ret_private, "insecure", &insecure, "tags",
                    &params->tags, "settings", &weight, &every_ms, &fall, &rise, &ttl_ms, &critical_ms,
                    &timeout_ms) != 0) {
        return false;
    }

    params->weight = (uint64_t)weight;
    params->every_ms = (uint64_t)every_ms;
    params->fall = (uint64_t)fall;
    params->rise = (uint64_t)rise;
    params->ttl_ms = (uint64_t)ttl_ms;
    params->critical_ms = (uint64_t)critical_ms;
    if (critical_ms == FORMER_CRITICAL_MS && !json_object_get(json, CHOSEN)) {
        params->critical_ms = SHOAL_FOREVER;
    }
    params->timeout_ms = (uint64_t)timeout_ms;
    params->insecure = insecure;
    if (params->check[0] == '\0') {
        params->check = NULL;
    }
    return true;
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

int service_record_save(struct shoal *s, const struct registration_params *params, struct service_record *out,
                        bool *ret_restorable) {
    const bool is_private = is_private_check(params);
    char key[SHOAL_KEY_MAX + 1];
    uint8_t random_bytes[16];
    struct own_node node = {0};
    int rc = 0;
    if (params->dir[0] != '\0') {
        rc = own_node_read(s, SHOAL_FOREVER, &node);
    }
    if (rc != 0) {
        return cli_report_last(rc);
    }

    entropy_fill(random_bytes, sizeof(random_bytes));
    hex_encode(random_bytes, sizeof(random_bytes), out->token);
    char *text = pack_record(params, node.id, out->token, is_private);
    if (!text) {
        cli_error("service %s: the address or check is not valid UTF-8", params->name);
        return CLI_FAILED;
    }

    int check_fd = -1;
    *ret_restorable = true;
    if (is_private) {
        *ret_restorable = save_check(params, out->token, text, &check_fd);
    }
    rc = finish_write(shoal_kv_put(s, SHOAL_SERVICE_RECORDS, key_of(params, key), text, strlen(text), NULL),
                      &out->revision);
    close(check_fd);
    free(text);

    /* A client with prefixes cannot use the records. It needs none, because no node restores its instances. */
    if (rc == SHOAL_ERR_DENIED && params->dir[0] == '\0') {
        return CLI_DONE;
    }
    return cli_report_last(rc);
}

static int remove_any(struct shoal *s, const char *key, uint64_t timeout_ms, bool *ret_removed) {
    const struct shoal_step step = {.kind = SHOAL_STEP_REMOVE, .key = key};
    const struct shoal_txn_result *result;
    struct shoal_op *op = shoal_op_set_timeout(shoal_txn(s, SHOAL_SERVICE_RECORDS, &step, 1, NULL), timeout_ms);
    if (shoal_txn_result(op, &result) != 0) {
        return shoal_finish(op);
    }
    *ret_removed = result->changes > 0;
    shoal_op_free(op);
    return 0;
}

/* Removes the key if it still has the record's revision, and otherwise reads it to learn what became of the record. */
static int remove_own(struct shoal *s, const char *key, const struct service_record *record, uint64_t timeout_ms,
                      bool *ret_removed) {
    const struct shoal_step steps[] = {{.kind = SHOAL_STEP_REMOVE, .key = key},
                                       {.kind = SHOAL_IF_REVISION, .key = key, .number = record->revision},
                                       {.kind = SHOAL_STEP_GET, .key = key, .otherwise = true}};
    const size_t count = COUNT_OF(steps);
    const struct shoal_txn_result *result;
    const struct shoal_key *current;
    struct shoal_op *op = shoal_op_set_timeout(shoal_txn(s, SHOAL_SERVICE_RECORDS, steps, count, NULL), timeout_ms);
    if (shoal_txn_result(op, &result) != 0) {
        return shoal_finish(op);
    }

    /* A new registration rewrites the key with a new token, so this record is gone. A keeper that takes the record over
     * keeps the token, and still needs the check's file. Tokens are random, so a search of the text tells the two
     * apart. */
    const bool was_rewritten = shoal_key_next(op, &current) == 0;
    const bool was_taken_over = was_rewritten && strstr(current->value, record->token);
    *ret_removed = !was_taken_over;
    shoal_op_free(op);
    return 0;
}

int service_record_remove(struct shoal *s, const struct registration_params *params,
                          const struct service_record *record, uint64_t timeout_ms, bool *ret_removed) {
    char key[SHOAL_KEY_MAX + 1];
    *ret_removed = false;
    if (!record) {
        return remove_any(s, key_of(params, key), timeout_ms, ret_removed);
    }
    return remove_own(s, key_of(params, key), record, timeout_ms, ret_removed);
}

/* The claim is an abstract socket that is named after the token and never closed. It needs no writable directory, and
 * the kernel frees the name when the process dies. Only EADDRINUSE proves that another keeper exists. Any other failure
 * counts as success, because giving up could leave the instance without a keeper, whereas take_over() resolves a
 * duplicate. */
bool service_record_claim(const struct service_record *record) {
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    (void)snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "shoal-service-%s", record->token);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return true;
    }
    if (bind(fd, (const struct sockaddr *)&name, sizeof(name)) == 0) {
        return true;
    }
    return errno != EADDRINUSE;
}

/* ---- restoring --------------------------------------------------------------------------------------------------- */

struct record_restorer {
    const char *dir;
    struct own_node node;
    service_record_keeper *keep;
};

/* Returns false for a record of another node, or one that no 'register' could have written. */
static bool decode(const struct record_restorer *restorer, json_t *json, struct registration_params *params,
                   struct service_record *record, int *ret_private) {
    const char *node, *token;
    char host[HEALTH_ADDRESS_MAX], port[HEALTH_ADDRESS_MAX];
    if (!unpack_record(json, params, &node, &token, ret_private)) {
        return false;
    }

    (void)snprintf(record->token, sizeof(record->token), "%s", token);
    const bool name_fits = strlen("known-service/") + strlen(params->name) <= SHOAL_SPACE_NAME_MAX;
    const bool is_own = strcmp(node, restorer->node.id) == 0;
    const bool has_token = strspn(token, "0123456789abcdef") == sizeof(record->token) - 1;
    const bool ttl_fits = params->ttl_ms >= SHOAL_TTL_MIN_MS && params->ttl_ms <= SHOAL_TTL_MAX_MS;
    if (!name_fits || !is_own || !has_token || !ttl_fits) {
        return false;
    }
    if (!health_split_address(params->address, host, port)) {
        return false;
    }
    return !params->check || !health_check_is_command(params->check);
}

/* The record may still have a keeper that the claim cannot see, such as one in another network namespace. Writing the
 * record again gives it a new revision, which makes that keeper give way. */
static int take_over(const struct registration_params *params, const struct shoal_key *key,
                     struct service_record *record) {
    const struct shoal_write_options *options =
        SHOAL_OPTIONS(shoal_write_options, .id = record->token, .if_revision = key->revision);
    struct shoal *s = service_record_connect(params);
    int rc;

    /* The node has just started and may have no quorum yet, so transient errors are retried; the id makes that safe. If
     * the node itself is gone, its next start restores the record. */
    for (;;) {
        rc = finish_write(shoal_kv_put(s, SHOAL_SERVICE_RECORDS, key->key, key->value, key->value_size, options),
                          &record->revision);
        if (!shoal_status_is_transient(rc) || rc == SHOAL_ERR_UNREACHABLE) {
            break;
        }
        (void)sleep(RETRY_SECONDS);
    }
    shoal_close(s);
    return rc;
}

static _Noreturn void resume(const struct record_restorer *restorer, const struct shoal_key *key,
                             struct registration_params *params, struct service_record *record, bool is_private) {
    char *absolute = realpath(restorer->dir, NULL);
    params->dir = absolute ? absolute : restorer->dir;
    if (is_private) {
        params->check = load_check(params->dir, record->token, key);
        if (!params->check) {
            _exit(0);
        }
    }
    if (!service_record_claim(record)) {
        _exit(0);
    }
    if (take_over(params, key, record) == 0) {
        restorer->keep(params, record);
    }
    _exit(0);
}

static int restore_record(const struct record_restorer *restorer, const struct shoal_key *key) {
    struct registration_params params = {0};
    struct service_record record = {0};
    int is_private = 0;
    json_t *json = json_loadb(key->value, key->value_size, 0, NULL);
    int rc = 0;
    if (decode(restorer, json, &params, &record, &is_private)) {
        const pid_t child = process_detach(-1);
        if (child == 0) {
            resume(restorer, key, &params, &record, is_private);
        }
        if (child < 0) {
            rc = SHOAL_ERR_BUSY;
        }
    }
    json_decref(params.tags);
    json_decref(json);
    return rc;
}

/* Whether the swarm has removed or replaced the record with this text. */
static bool is_record_gone(struct shoal *s, const char *text) {
    struct registration_params params = {0};
    char key[SHOAL_KEY_MAX + 1];
    json_t *record = json_loads(text, 0, NULL);
    if (json_unpack(record, "{s:s,s:s}", "name", &params.name, "address", &params.address) != 0) {
        json_decref(record);
        return false;
    }

    const struct shoal_key *current;
    struct shoal_op *op = shoal_kv_get(s, SHOAL_SERVICE_RECORDS, key_of(&params, key), NULL);
    const int rc = shoal_key_next(op, &current);
    const bool is_replaced = rc == 0 && strcmp(current->value, text) != 0;
    shoal_op_free(op);
    json_decref(record);
    return is_replaced || rc == SHOAL_ERR_NOT_FOUND;
}

static bool is_left_over(struct shoal *s, int checks, const char *name) {
    const int fd = openat(checks, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    json_t *saved = NULL;
    if (flock(fd, LOCK_SH | LOCK_NB) == 0) {
        saved = json_loadfd(fd, 0, NULL);
    }
    close(fd);

    const char *record = json_string_value(json_object_get(saved, "record"));
    const bool is_gone = record && is_record_gone(s, record);
    json_decref(saved);
    return is_gone;
}

/* A keeper removes the file of its check, unless it or its node is down when the registration ends. */
static void remove_left_over_checks(struct shoal *s, const char *dir) {
    char path[PATH_SIZE];
    DIR *checks = opendir(check_path(dir, "", path));
    if (!checks) {
        return;
    }
    for (const struct dirent *entry = readdir(checks); entry; entry = readdir(checks)) {
        if (is_left_over(s, dirfd(checks), entry->d_name)) {
            (void)unlinkat(dirfd(checks), entry->d_name, 0);
        }
    }
    closedir(checks);
}

/* Returns SHOAL_DONE after the last record. */
static int restore_records(struct record_restorer *restorer, struct shoal *s) {
    const struct shoal_key *key;
    int rc;
    TRY(own_node_read(s, SHOAL_FOREVER, &restorer->node));
    if (restorer->node.id[0] == '\0') {
        return SHOAL_ERR_UNAVAILABLE; /* the node is not in its member table yet */
    }
    struct shoal_op *op = shoal_kv_list(s, SHOAL_SERVICE_RECORDS, "", NULL);
    while ((rc = shoal_key_next(op, &key)) == 0) {
        TRY(restore_record(restorer, key));
    }
    return rc;
}

int service_record_restore(const char *dir, service_record_keeper *keep) {
    struct record_restorer restorer = {.dir = dir, .keep = keep};
    struct shoal *s = service_record_connect(&(const struct registration_params){.dir = dir});
    const int rc = restore_records(&restorer, s);
    if (rc == SHOAL_DONE) {
        remove_left_over_checks(s, dir);
    }
    shoal_close(s);
    return rc == SHOAL_DONE || rc == SHOAL_ERR_NOT_FOUND ? 0 : rc;
}

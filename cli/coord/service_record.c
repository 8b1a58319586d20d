#include "cli/coord/service_record.h"

#include <bsd/stdlib.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "cli/proc/process.h"
#include "crypto/errors.h"

#define CHECKS "checks" /* in the data directory */
#define PATH_SIZE (CLI_DIR_MAX + 64)
#define NODE_ID_SIZE HEX_SIZE(32)
#define RECORD_FORMAT "{s:s,s:s,s:s,s:s,s:s,s:b,s:b,s:O,s:[IIIIIII]}"

_Static_assert(SPACE_NAME_MAX + HEALTH_ADDRESS_MAX <= SPACE_KEY_MAX, "a key holds a name and an address");

static struct space_text key_of(const struct registration_params *p, char key[SPACE_KEY_MAX + 1]) {
    (void)snprintf(key, SPACE_KEY_MAX + 1, "%s %s", p->name, p->address);
    return space_text_of(key);
}

static int own_node(struct local *l, char out[NODE_ID_SIZE]) {
    struct client_member self;
    int rc = local_member(l, &(const struct cli_member){0}, &self);
    if (rc == 0) {
        hex_encode(self.id, sizeof(self.id), out);
    }
    return rc;
}

/* ---- private checks ---------------------------------------------------------------------------------------------- */

static const char *check_path(const char *dir, const char *token, char out[PATH_SIZE]) {
    (void)snprintf(out, PATH_SIZE, "%s/" CHECKS "/%s", dir, token);
    return out;
}

static bool sync_directory(const char *path) {
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool synced = fd >= 0 && fsync(fd) == 0;
    close(fd);
    return synced;
}

static bool save_check(const struct registration_params *p, const char *token, const char *record) {
    char path[PATH_SIZE], directory[CLI_DIR_MAX];
    struct stat st;
    if (stat(p->dir, &st) != 0 || st.st_uid != geteuid() || !getcwd(directory, sizeof(directory)) ||
        (mkdir(check_path(p->dir, "", path), 0700) != 0 && errno != EEXIST)) {
        return false;
    }
    json_t *saved = json_pack("{s:s,s:s,s:s?,s:s}", "check", p->check, "directory", directory, "path", getenv("PATH"),
                              "record", record);
    int fd = saved ? open(check_path(p->dir, token, path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
    bool written = fd >= 0 && json_dumpfd(saved, fd, 0) == 0 && fsync(fd) == 0;
    json_decref(saved);
    return close(fd) == 0 && written && sync_directory(check_path(p->dir, "", path)) && sync_directory(p->dir);
}

/* Returns NULL unless only this user can have written the file. */
static json_t *load_private(const char *path) {
    struct stat st;
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    bool trusted = fd >= 0 && fstat(fd, &st) == 0 && st.st_uid == geteuid() && !(st.st_mode & (S_IWGRP | S_IWOTH));
    json_t *json = trusted ? json_loadfd(fd, 0, NULL) : NULL;
    close(fd);
    return json;
}

/* Enters the check's working directory and sets its PATH. The result lasts as long as the process. Any client can write
 * a record, so the check runs only for the exact record that was saved with it. */
static const char *load_check(const char *dir, const char *token, struct space_bytes record) {
    char path[PATH_SIZE];
    json_t *saved = load_private(check_path(dir, token, path));
    const char *original = json_string_value(json_object_get(saved, "record"));
    if (!original || strlen(original) != record.size || memcmp(original, record.bytes, record.size) != 0) {
        return NULL;
    }
    const char *directory = json_string_value(json_object_get(saved, "directory"));
    const char *search = json_string_value(json_object_get(saved, "path"));
    if (!directory || (chdir(directory) != 0 && chdir("/") != 0) || (search && setenv("PATH", search, 1) != 0)) {
        return NULL;
    }
    return json_string_value(json_object_get(saved, "check"));
}

void service_record_forget(const char *dir, const struct service_record *record) {
    char path[PATH_SIZE];
    (void)unlink(check_path(dir, record->token, path)); /* a file without a record is never read */
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

int service_record_save(struct local *l, const struct registration_params *p, struct service_record *out,
                        bool *ret_restorable) {
    const bool is_private = p->check && (health_check_is_command(p->check) || strpbrk(p->check, "@?"));
    char key[SPACE_KEY_MAX + 1], node[NODE_ID_SIZE];
    uint8_t random_bytes[16];
    struct space_answer a;
    struct rows_reader rows;
    int rc = own_node(l, node);
    if (rc != 0) {
        return rc;
    }
    arc4random_buf(random_bytes, sizeof(random_bytes));
    hex_encode(random_bytes, sizeof(random_bytes), out->token);
    json_t *record =
        json_pack(RECORD_FORMAT, "node", node, "token", out->token, "name", p->name, "address", p->address, "check",
                  p->check && !is_private ? p->check : "", "private", is_private, "insecure", p->insecure, "tags",
                  p->tags, "settings", (json_int_t)p->weight, (json_int_t)p->every_ms, (json_int_t)p->fall,
                  (json_int_t)p->rise, (json_int_t)p->lasts_ms, (json_int_t)p->critical_ms, (json_int_t)p->timeout_ms);
    char *text = json_dumps(record, JSON_COMPACT);
    json_decref(record);
    if (!text) {
        (void)snprintf(l->error, sizeof(l->error), "service %s: the address or check is not valid UTF-8", p->name);
        return ERR_INVALID;
    }
    *ret_restorable = !is_private || save_check(p, out->token, text);
    const struct space_step step = {
        .when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = key_of(p, key), .value = space_bytes_of(text)};
    rc = spaces_ask(l, SERVICE_RECORD_SPACE, &step, 1, &a, &rows);
    out->revision = rc == 0 ? a.revision : 0;
    free(text);
    return rc;
}

int service_record_verify(struct local *l, const struct registration_params *p, const struct service_record *record) {
    char key[SPACE_KEY_MAX + 1];
    const struct space_step step = {.kind = SPACE_IF_CHANGED, .keys.key = key_of(p, key), .number = record->revision};
    struct space_answer a;
    struct rows_reader rows;
    int rc = spaces_ask(l, SERVICE_RECORD_SPACE, &step, 1, &a, &rows);
    return rc == 0 && !a.held ? ERR_NOT_FOUND : rc;
}

int service_record_remove(struct local *l, const struct registration_params *p, const struct service_record *record,
                          bool *ret_removed) {
    char key[SPACE_KEY_MAX + 1];
    const struct space_step steps[] = {
        {.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys.key = key_of(p, key)},
        {.kind = SPACE_IF_CHANGED, .keys.key = key_of(p, key), .number = record ? record->revision : 0},
        {.when = SPACE_ELSE, .kind = SPACE_GET, .keys.key = key_of(p, key)}};
    struct space_row row;
    struct space_answer a;
    struct rows_reader rows;
    int rc = spaces_ask(l, SERVICE_RECORD_SPACE, steps, record ? 3 : 1, &a, &rows);
    const bool taken_over = rc == 0 && record && rows_next(&rows, &row) == 0 &&
                            memmem(row.value.bytes, row.value.size, record->token, strlen(record->token));
    *ret_removed = rc == 0 && (record ? !taken_over : a.changes > 0);
    return rc;
}

/* An abstract socket needs no writable directory, and the kernel frees its name when the process dies. */
bool service_record_claim(const struct service_record *record) {
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    (void)snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "shoal-service-%s", record->token);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    return fd < 0 || bind(fd, (const struct sockaddr *)&name, sizeof(name)) == 0 || errno != EADDRINUSE;
}

/* ---- restoring --------------------------------------------------------------------------------------------------- */

struct record_restorer {
    const char *dir;
    char node[NODE_ID_SIZE];
    void (*keep)(struct local *l, const struct registration_params *p, const struct service_record *record);
};

/* Returns false for a record of another node, or one that no 'register' could have written. */
static bool decode(const struct record_restorer *r, json_t *json, struct registration_params *p,
                   struct service_record *record, int *ret_private) {
    const char *node, *token;
    char host[HEALTH_ADDRESS_MAX], port[HEALTH_ADDRESS_MAX];
    json_int_t n[7];
    int insecure;
    if (json_unpack(json, RECORD_FORMAT, "node", &node, "token", &token, "name", &p->name, "address", &p->address,
                    "check", &p->check, "private", ret_private, "insecure", &insecure, "tags", &p->tags, "settings", n,
                    n + 1, n + 2, n + 3, n + 4, n + 5, n + 6) != 0) {
        return false;
    }
    p->weight = (uint64_t)n[0], p->every_ms = (uint64_t)n[1], p->fall = (uint64_t)n[2], p->rise = (uint64_t)n[3];
    p->lasts_ms = (uint64_t)n[4], p->critical_ms = (uint64_t)n[5], p->timeout_ms = (uint64_t)n[6];
    p->insecure = insecure;
    p->check = p->check[0] != '\0' ? p->check : NULL;
    (void)snprintf(record->token, sizeof(record->token), "%s", token);
    (void)snprintf(p->listed, sizeof(p->listed), REGISTRATION_LISTED "/%s", p->name);
    return snprintf(p->known, sizeof(p->known), REGISTRATION_KNOWN "/%s", p->name) <= SPACE_NAME_MAX &&
           strcmp(node, r->node) == 0 && strspn(token, "0123456789abcdef") == sizeof(record->token) - 1 &&
           health_split_address(p->address, host, port) && p->lasts_ms >= LEASE_LEAST_MS &&
           p->lasts_ms <= (uint64_t)LEASE_MOST_MS && !(p->check && health_check_is_command(p->check));
}

/* The new revision makes a keeper in another network namespace, which the claim cannot see, give way. */
static int take_over(struct local *l, const struct space_row *row, struct service_record *record) {
    const struct space_step steps[] = {
        {.kind = SPACE_IF_CHANGED, .keys.key = row->key, .number = row->changed},
        {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = row->key, .value = row->value}};
    struct space_answer a;
    struct rows_reader rows;
    int rc = spaces_ask_once(l, SERVICE_RECORD_SPACE, record->token, steps, 2, &a, &rows);
    record->revision = rc == 0 ? a.revision : 0;
    return rc == 0 && !a.held ? ERR_NOT_FOUND : rc;
}

static _Noreturn void resume(const struct record_restorer *r, const struct space_row *row,
                             struct registration_params *p, struct service_record *record, bool is_private) {
    struct local l;
    char *absolute = realpath(r->dir, NULL);
    p->dir = absolute ? absolute : r->dir;
    if ((is_private && !(p->check = load_check(p->dir, record->token, row->value))) || !service_record_claim(record)) {
        _exit(0);
    }
    int rc = local_open(&l, REGISTRATION_COMMAND, p->dir, -1);
    while (rc == 0 && ((rc = take_over(&l, row, record)) == ERR_UNSURE || cli_exit_of(rc) == CLI_UNAVAILABLE) &&
           local_usable(&l)) {
        rc = (int)sleep(1);
    }
    if (rc == 0) {
        r->keep(&l, p, record);
    }
    _exit(0);
}

static int restore_record(void *ctx, const struct space_row *row) {
    const struct record_restorer *r = ctx;
    struct registration_params p = {0};
    struct service_record record = {0};
    int is_private = 0;
    json_t *json = json_loadb((const char *)row->value.bytes, row->value.size, 0, NULL);
    pid_t child = decode(r, json, &p, &record, &is_private) ? process_detach(-1) : 1;
    if (child == 0) {
        resume(r, row, &p, &record, is_private);
    }
    json_decref(p.tags);
    json_decref(json);
    return child < 0 ? ERR_BUSY : 0;
}

int service_record_restore(struct local *l, const char *dir,
                           void (*keep)(struct local *l, const struct registration_params *p,
                                        const struct service_record *record)) {
    struct record_restorer r = {.dir = dir, .keep = keep};
    const struct spaces_read read = {
        .space = SERVICE_RECORD_SPACE, .keys.span = SPACE_PREFIX, .each = restore_record, .ctx = &r};
    struct space_answer a;
    int rc = own_node(l, r.node);
    rc = rc ? rc : spaces_read_all(l, &read, &a);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* The routes of the dashboard. API.md documents each one, and tests/web reads this table. */
#ifndef SHOAL_WEB_ROUTES_H
#define SHOAL_WEB_ROUTES_H

/* The least that a request needs. For routes that return the shared reading of the swarm, this is the only check.
 * The others use the user's own handle, so the node checks their rights again, and their names. */
enum web_need {
    WEB_NOTHING,
    WEB_CODE,    /* the handler verifies a link or a secret */
    WEB_METRICS, /* as MONITOR, unless the operator has opened the route */
    WEB_MONITOR, /* monitor access, or as SWARM */
    WEB_READ,
    WEB_SWARM, /* read access without prefixes */
    WEB_WRITE,
    WEB_ADMIN
};

/* X(method, path, need, handler, parameters). A path that ends with '*' is a prefix. An optional parameter ends with
 * '?'. POST and PATCH have their parameters in a JSON body, and the others in the query. */
// clang-format off
#define WEB_ROUTES(X) \
    X(GET, "/healthz", NOTHING, health, "swarm?") \
    X(GET, "/metrics", METRICS, metrics, "") \
    X(GET, "/metrics/buckets", READ, bucket_metrics, "after?") \
    X(GET, "/login", CODE, login, "code offline?") \
    X(GET, "/share", CODE, shared_file, "name version returns? code") \
    X(GET, "/", NOTHING, asset, "") \
    X(GET, "/assets/*", NOTHING, asset, "") \
    X(POST, "/api/login", CODE, log_in_with_secret, "access_key? secret") \
    X(GET, "/api/session", READ, session, "") \
    X(DELETE, "/api/session", READ, logout, "") \
    X(GET, "/api/overview", MONITOR, overview, "") \
    X(GET, "/api/ring", MONITOR, ring, "") \
    X(GET, "/api/charts", MONITOR, charts, "after?") \
    X(GET, "/api/events", SWARM, events, "after?") \
    X(GET, "/api/nodes", MONITOR, nodes, "") \
    X(POST, "/api/nodes/invite", ADMIN, invite_node, "expires? uses? dry_run?") \
    X(POST, "/api/nodes/maintain", ADMIN, maintain, "node for? end? dry_run?") \
    X(POST, "/api/nodes/role", ADMIN, set_role, "node role dry_run?") \
    X(POST, "/api/nodes/drain", ADMIN, drain, "node cancel? dry_run?") \
    X(POST, "/api/nodes/remove", ADMIN, remove_node, "node force? dry_run?") \
    X(GET, "/api/tickets", ADMIN, tickets, "") \
    X(DELETE, "/api/tickets", ADMIN, revoke_ticket, "id") \
    X(GET, "/api/buckets", READ, buckets, "name?") \
    X(POST, "/api/buckets", WRITE, create_bucket, "name") \
    X(PATCH, "/api/buckets", ADMIN, set_bucket, "name settings confirm? dry_run?") \
    X(DELETE, "/api/buckets", ADMIN, remove_bucket, "name") \
    X(GET, "/api/files", READ, files, "prefix after? limit? recursive? removed? replaced? markers?") \
    X(GET, "/api/file", READ, file, "name version?") \
    X(DELETE, "/api/file", WRITE, remove_file, "name") \
    X(GET, "/api/public", READ, public, "name") \
    X(GET, "/api/versions", READ, versions, "name") \
    X(DELETE, "/api/versions", WRITE, erase_version, "name version") \
    X(POST, "/api/undo", WRITE, undo, "name version? if_absent?") \
    X(POST, "/api/copy", WRITE, copy, "from to if_absent?") \
    X(POST, "/api/move", WRITE, move, "from to if_absent?") \
    X(GET, "/api/content", READ, download, "name version? preview?") \
    X(PUT, "/api/content", WRITE, upload, "name if_absent?") \
    X(GET, "/api/zip", READ, zip, "prefix only?") \
    X(POST, "/api/share", WRITE, share, "name expires?") \
    X(GET, "/api/shares", READ, shares, "after? limit?") \
    X(DELETE, "/api/shares", WRITE, revoke_share, "id") \
    X(GET, "/api/spaces", READ, spaces, "") \
    X(GET, "/api/keys", READ, keys, "space prefix? after? limit?") \
    X(POST, "/api/keys", WRITE, put_key, "space key value if_revision? lease?") \
    X(DELETE, "/api/keys", WRITE, remove_key, "space key if_revision?") \
    X(GET, "/api/locks", READ, locks, "") \
    X(GET, "/api/queues", READ, queues, "") \
    X(POST, "/api/queues/retry", WRITE, retry_value, "name key") \
    X(GET, "/api/services", READ, services, "") \
    X(GET, "/api/sync", READ, sync, "") \
    X(GET, "/api/pools", READ, pools, "") \
    X(GET, "/api/jobs", READ, jobs, "pool?") \
    X(GET, "/api/job", READ, job, "name pool?") \
    X(GET, "/api/job/items", READ, job_items, "name pool? first?") \
    X(GET, "/api/job/log", READ, job_log, "name task? pool? after?") \
    X(POST, "/api/job/stop", WRITE, stop_job, "name pool?") \
    X(POST, "/api/job/restart", WRITE, restart_job, "name pool?") \
    X(POST, "/api/job/run", WRITE, run_job, "name pool?") \
    X(GET, "/api/clients", ADMIN, clients, "") \
    X(POST, "/api/clients", ADMIN, invite_client, "name? access? prefixes? write_prefixes? valid_for? expires?") \
    X(PATCH, "/api/clients", ADMIN, set_client, "name access prefixes? write_prefixes?") \
    X(DELETE, "/api/clients", ADMIN, revoke_client, "name") \
    X(GET, "/api/s3-keys", ADMIN, s3_keys, "") \
    X(POST, "/api/s3-keys", ADMIN, create_s3_key, "name create_buckets? bucket? allow?") \
    X(PATCH, "/api/s3-keys", ADMIN, set_s3_key, "name rights? create_buckets?") \
    X(DELETE, "/api/s3-keys", ADMIN, remove_s3_key, "name")
// clang-format on

struct web_request;
typedef void web_step(struct web_request *r);

#define WEB_DECLARE_HANDLER(method, path, need, handler, parameters) web_step web_route_##handler;
WEB_ROUTES(WEB_DECLARE_HANDLER)
#undef WEB_DECLARE_HANDLER

struct web_route {
    const char *method, *path;
    enum web_need need;
    web_step *handler;
    const char *parameters;
};

#endif

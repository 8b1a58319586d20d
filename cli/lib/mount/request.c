/* Sends the mount's requests, and ends its calls. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"
#include "cli/lib/core/spaces/lease.h"
#include "cli/lib/mount/flat_internal.h"

#define WAIT_MS ((uint64_t)23 * 3600 * 1000) /* a group recognizes a repeated change for a day */
#define FREED_MS (FS_ORPHAN_MS + 15000)      /* from a removal until its space is free */
#define UNPACED_MAX 8192                     /* bytes of a body */

static uint64_t group_lease(const struct mount *mount, uint64_t lease) {
    return lease != 0 && lease == mount->lease.id ? mount->lease.group_id : lease;
}

struct client_op *mount_request(struct mount *mount, struct client_op *parent, const struct fs_request *request) {
    const uint64_t retry_ms = mount->options.waits ? WAIT_MS : 0;
    if (mount->flat) {
        return flat_request(mount, parent, request, retry_ms);
    }

    struct client_message message = {.u.fs = {client_text_of(mount->bucket), *request}};
    struct client_call_params params = {
        .request = &message, .verb = "bucket", .borrows_body = request->op == FS_STORE, .retry_ms = retry_ms};
    if (fs_is_query(request) || request->op == FS_READ || request->op == FS_POLL || request->op == FS_INDEX) {
        message.kind = CLIENT_FS_QUERY;
        params.effect = CLIENT_EFFECT_NONE;
        params.is_separate = request->op == FS_READ && request->length == 0;
    } else {
        message.kind = request->op == FS_STORE ? CLIENT_FS_STORE : CLIENT_FS_CHANGE;
        params.effect = fs_is_change(request) ? CLIENT_EFFECT_ONCE : CLIENT_EFFECT_IDEMPOTENT;
        params.body_bytes = &request->data;
        params.is_paced = request->data.size > UNPACED_MAX;
    }

    message.u.fs.request.data = (struct space_bytes){0};
    message.u.fs.request.snapshot = request->op == FS_INDEX ? 0 : mount->options.snapshot;
    memcpy(message.u.fs.request.scope, mount->scope, sizeof(mount->scope));
    message.u.fs.request.lease = group_lease(mount, request->lease);
    message.u.fs.request.lock.lease = group_lease(mount, request->lock.lease);
    if (request->op == FS_RENEW) {
        const struct client_timeouts brief = client_lease_timeouts(FS_LEASE_MS);
        params.idle_timeout_ms = brief.idle_timeout_ms;
        params.failover_ms = brief.failover_ms;
        params.retry_ms = brief.retry_ms;
    }
    if (request->op == FS_POLL) {
        params.failover_ms = FS_TERM_MS;
    }
    if (request->op == FS_REMOVE) {
        mount->space_due_ms = mount_now_ms(mount) + FREED_MS;
    } else if (request->op == FS_ROLLBACK_STEP) {
        params.effect = CLIENT_EFFECT_IDEMPOTENT;
        params.space_due_ms = mount_now_ms(mount) + FREED_MS; /* The leader sheds the newer blocks. */
    } else {
        params.space_due_ms = mount->space_due_ms;
    }
    return client_call(mount->op.client, parent, &params);
}

struct client_op *mount_request_on_files(struct mount *mount, struct fs_request request, bool only_locked) {
    const struct mount_file *file;
    struct client_op *op = NULL;
    struct buf list;
    buf_init(&list, FS_DATA_MAX);
    LIST_FOREACH(file, &mount->files, link) {
        uint8_t number[sizeof(file->inode.number)];
        put_u64(number, file->inode.number);
        if (!only_locked || file->lease != 0) {
            buf_append(&list, number, sizeof(number));
        }
    }
    request.data = fs_bytes_of(&list);
    if (!list.error && list.size > 0) {
        op = mount_request(mount, &mount->op, &request);
    }
    buf_release(&list);
    return op;
}

void mount_request_detached(struct mount *mount, const struct fs_request *request) {
    for (size_t i = 0; i < MOUNT_DETACHED; i++) {
        if (!mount->detached[i] || mount->detached[i]->status != CLIENT_PENDING) {
            client_op_free(mount->detached[i]);
            mount->detached[i] = mount_request(mount, &mount->op, request);
            return;
        }
    }
}

int mount_take_response(struct mount *mount, struct client_op *request, const struct fs_response **ret_response) {
    if (!request) {
        return ERR_NOMEM;
    }
    if (mount->flat) {
        TRY(request->status);
        *ret_response = flat_response(request);
        return 0;
    }

    const struct client_message *message = NULL;
    TRY(client_call_next(request, &message, NULL));
    if (message->kind != CLIENT_FS_REPLY) {
        return ERR_PROTOCOL;
    }
    *ret_response = &message->u.fs_response;
    return 0;
}

int mount_response(struct mount *mount, struct client_op *request, const struct fs_response **ret_response) {
    int rc = mount_take_response(mount, request, ret_response);
    if (rc == 0) {
        return 0;
    }
    if (rc > 0) {
        rc = ERR_PROTOCOL;
    }
    const char *message = err_text(rc);
    if (request && request->status < 0) {
        message = client_op_error(request);
    }
    (void)snprintf(mount->message, sizeof(mount->message), "%s", message);
    return rc;
}

bool mount_is_unsure(int status, const struct fs_response *response) {
    if (status == 0) {
        return response->refusal == FS_CORRUPT;
    }
    return status != ERR_NO_SPACE && status != ERR_DENIED;
}

int mount_errno(int status, enum fs_refusal refusal) {
    static const int of_refusal[FS_REFUSAL_KINDS] = {
#define REFUSAL_ERRNO(name, error) [FS_##name] = (error),
        FS_REFUSALS(REFUSAL_ERRNO)
#undef REFUSAL_ERRNO
    };
    switch (status) {
    case 0:
        return of_refusal[refusal];
    case ERR_NO_SPACE:
        return ENOSPC;
    case ERR_NOMEM:
        return ENOMEM;
    case ERR_DENIED:
    case ERR_AUTH:
        return EACCES;
    default:
        return EIO;
    }
}

void mount_wake(struct mount *mount) {
    struct mount_call *call;
    LIST_FOREACH(call, &mount->calls, link) {
        if (call->waits) {
            call->waits = false;
            client_op_schedule(&call->op);
        }
    }
}

void mount_lease_ended(struct mount *mount, uint64_t lease) {
    struct mount_file *file;
    struct shoal_fs_handle *handle;

    if (mount->lease.id == lease) {
        mount->lease.id = 0;
    }

    LIST_FOREACH(file, &mount->files, link) {
        if (lease == 0 || file->lease != lease) {
            continue;
        }
        file->lease = file->paged = 0;
        if (file->wide) {
            file->wide->mode = FS_UNLOCKED;
            client_op_schedule(&file->wide->op);
        }
        LIST_FOREACH(handle, &file->handles, link) {
            handle->has_lost_locks = true;
        }
        for (struct lock_owner *owner = LIST_FIRST(&file->owners), *next; owner; owner = next) {
            next = LIST_NEXT(owner, link);
            free(owner);
        }
        LIST_INIT(&file->owners);
    }
}

/* ---- calls ---- */

void call_finish(struct mount_call *call, int error) {
    call->result.error = error;
    if (call->result.status != 0) {
        buf_clear(&call->out);
        buf_append(&call->out, call->mount->message, strlen(call->mount->message) + 1);
        call->result.message = call->out.error ? err_text(call->result.status) : (const char *)call->out.bytes;
    } else if (call->in.handle && call->in.handle->has_lost_locks) {
        call->result.message =
            "the locks of an open file were lost to an outage, a rollback or a waiting writer; open it again";
    }
    client_op_finish(&call->op);
}

void call_fail(struct mount_call *call, int status) {
    call->result.status = status;
    call_finish(call, mount_errno(status, FS_OK));
}

/* Whether the request gets read leases, or keeps them. */
static bool names_holder(const struct mount_call *call, const struct fs_request *request) {
    if (fs_is_change(request)) {
        return leases_are_valid(call->mount);
    }
    const bool caches = request->op == FS_LOOKUP || request->op == FS_GETATTR || request->op == FS_READDIR ||
                        request->op == FS_GETXATTR || request->op == FS_LISTXATTR;
    return caches && !call->shuns_lease && lease_is_wanted(call->mount, request->inode);
}

bool call_send(struct mount_call *call, const struct fs_request *request) {
    if (!call->is_requesting) {
        call->sent = *request;
        call->is_requesting = call->is_unsent = true;
    }
    if (call->is_unsent && call->sent.lease != 0 && call->mount->lease.is_lapsed) {
        call->waits = true;
        return false;
    }
    if (call->is_unsent) {
        client_op_free(call->request);
        call->sent.holder = names_holder(call, &call->sent) ? call->mount->leases.holder : 0;
        call->request = mount_request(call->mount, &call->op, &call->sent);
        call->is_unsent = false;
        call->sent_tick = ++call->mount->leases.tick;
        call->sent_ms = mount_now_ms(call->mount);
    }
    if (call->request && call->request->status == CLIENT_PENDING) {
        return false;
    }

    call->is_requesting = false;
    int rc = mount_response(call->mount, call->request, &call->response);
    if (rc == 0 && call->response->refusal == FS_LEASE_ENDED && lease_reclaim(call->mount, call->sent.lease)) {
        call->is_requesting = call->is_unsent = call->waits = true;
        return false;
    }
    if (fs_is_change(&call->sent) && mount_is_unsure(rc, call->response)) {
        leases_abandon(call->mount, call->sent.holder);
    }
    if (client_is_node_failure(rc)) {
        mount_lease_ended(call->mount, call->sent.lease);
    }
    if (rc != 0) {
        call_fail(call, rc);
        return false;
    }
    space_learn(call->mount, call->sent.op, call->response);
    const bool has_root = call->response->inode.number == FS_ROOT || call->response->directory.number == FS_ROOT;
    call->has_late_root |= has_root && call->sent_tick < call->mount->leases.dropped_tick;
    return true;
}

bool call_get(struct mount_call *call, const struct fs_request *request) {
    if (!call_send(call, request)) {
        return false;
    }
    if (call->response->refusal != FS_OK) {
        call_finish(call, mount_errno(0, call->response->refusal));
    }
    return call->response->refusal == FS_OK;
}

bool call_try(struct mount_call *call, const struct fs_request *request) {
    if (call->is_requesting && call->request->status < 0) {
        call->is_requesting = false;
        call->response = NULL;
        return true;
    }
    if (!call_send(call, request)) {
        return false;
    }
    if (call->response->refusal != FS_OK) {
        call->response = NULL;
    }
    return true;
}

struct fs_request call_request(const struct mount_call *call, enum fs_op op) {
    return (struct fs_request){.op = (uint8_t)op,
                               .now_ns = call->in.now_ns,
                               .inode = call->in.inode,
                               .to_inode = call->in.to_inode,
                               .name = space_bytes_from(call->names[0]),
                               .to_name = space_bytes_from(call->names[1])};
}

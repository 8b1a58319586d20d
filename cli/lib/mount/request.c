/* Sends the mount's requests, and ends its calls. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/core/call.h"
#include "cli/lib/core/lease.h"
#include "cli/lib/mount/flat_internal.h"

#define WAIT_MS ((uint64_t)23 * 3600 * 1000) /* a group recognizes a repeated change for a day */
#define FREED_MS (FS_ORPHAN_MS + 15000)      /* from a removal until its space is free */

struct client_op *mount_request(struct mount *m, struct client_op *parent, const struct fs_request *q) {
    if (m->flat) {
        return flat_request(m, parent, q, m->options.waits ? WAIT_MS : 0);
    }
    const bool reads = fs_is_query(q) || q->op == FS_READ;
    struct client_message message = {.kind = reads               ? CLIENT_FS_QUERY
                                             : q->op == FS_STORE ? CLIENT_FS_STORE
                                                                 : CLIENT_FS_CHANGE,
                                     .u.fs = {client_text_of(m->bucket), *q}};
    struct client_call_params p = {.request = &message,
                                   .verb = "bucket",
                                   .effect = reads             ? CLIENT_EFFECT_NONE
                                             : fs_is_change(q) ? CLIENT_EFFECT_ONCE
                                                               : CLIENT_EFFECT_IDEMPOTENT,
                                   .body_bytes = reads ? NULL : &q->data,
                                   .borrows_body = q->op == FS_STORE,
                                   .retry_ms = m->options.waits ? WAIT_MS : 0};
    message.u.fs.request.data = (struct space_bytes){0};
    message.u.fs.request.snapshot = m->options.snapshot;
    if (q->op == FS_RENEW) {
        const struct client_timeouts brief = client_lease_timeouts(FS_LEASE_MS);
        p.idle_timeout_ms = brief.idle_timeout_ms;
        p.failover_ms = brief.failover_ms;
        p.retry_ms = brief.retry_ms;
    }
    if (q->op == FS_REMOVE) {
        m->space_due_ms = mount_now_ms(m) + FREED_MS;
    } else {
        p.space_due_ms = m->space_due_ms;
    }
    m->changes += fs_is_change(q);
    return client_call(m->op.client, parent, &p);
}

int mount_response(struct mount *m, struct client_op *request, const struct fs_response **ret_response) {
    const struct client_message *message = NULL;
    int rc = !request ? ERR_NOMEM : m->flat ? request->status : client_call_next(request, &message, NULL);
    if (rc == 0 && m->flat) {
        *ret_response = flat_response(request);
        return 0;
    }
    if (rc == 0 && message->kind == CLIENT_FS_REPLY) {
        m->changes += request->changes;
        *ret_response = &message->u.fs_response;
        return 0;
    }
    rc = rc < 0 ? rc : ERR_PROTOCOL;
    (void)snprintf(m->message, sizeof(m->message), "%s",
                   request && request->status < 0 ? client_op_error(request) : err_text(rc));
    return rc;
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

void mount_wake(struct mount *m) {
    struct mount_call *c;
    LIST_FOREACH(c, &m->calls, link) {
        if (c->waits) {
            c->waits = false;
            client_op_schedule(&c->op);
        }
    }
}

void mount_lease_ended(struct mount *m, uint64_t lease) {
    struct mount_file *f;
    struct shoal_fs_handle *h;
    m->lease.id = m->lease.id == lease ? 0 : m->lease.id;
    LIST_FOREACH(f, &m->files, link) {
        if (lease == 0 || f->lease != lease) {
            continue;
        }
        f->lease = f->paged = 0;
        LIST_FOREACH(h, &f->handles, link) {
            h->has_lost_locks = true;
        }
        for (struct lock_owner *o = LIST_FIRST(&f->owners), *next; o; o = next) {
            next = LIST_NEXT(o, link);
            free(o);
        }
        LIST_INIT(&f->owners);
    }
}

/* ---- calls ---- */

void call_finish(struct mount_call *c, int error) {
    c->result.error = error;
    if (c->result.status != 0) {
        buf_clear(&c->out);
        buf_append(&c->out, c->mount->message, strlen(c->mount->message) + 1);
        c->result.message = c->out.error ? err_text(c->result.status) : (const char *)c->out.bytes;
    }
    client_op_finish(&c->op);
}

void call_fail(struct mount_call *c, int status) {
    c->result.status = status;
    call_finish(c, mount_errno(status, FS_OK));
}

bool call_ask(struct mount_call *c, const struct fs_request *q) {
    if (!c->is_asking) {
        client_op_free(c->request);
        c->request = mount_request(c->mount, &c->op, q);
        c->is_asking = true;
        c->asked = *q;
        c->asked_ms = mount_now_ms(c->mount);
    }
    if (c->request && c->request->status == CLIENT_PENDING) {
        return false;
    }
    c->is_asking = false;
    int rc = mount_response(c->mount, c->request, &c->response);
    if (client_is_node_failure(rc)) {
        mount_lease_ended(c->mount, c->asked.lease);
    }
    if (rc != 0) {
        call_fail(c, rc);
    }
    return rc == 0;
}

bool call_get(struct mount_call *c, const struct fs_request *q) {
    if (!call_ask(c, q)) {
        return false;
    }
    if (c->response->refusal != FS_OK) {
        call_finish(c, mount_errno(0, c->response->refusal));
    }
    return c->response->refusal == FS_OK;
}

struct fs_request call_request(const struct mount_call *c, enum fs_op op) {
    return (struct fs_request){.op = (uint8_t)op,
                               .now_ns = c->in.now_ns,
                               .inode = c->in.inode,
                               .to_inode = c->in.to_inode,
                               .name = space_bytes_from(c->names[0]),
                               .to_name = space_bytes_from(c->names[1])};
}

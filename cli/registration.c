#include "cli/registration.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/format.h"
#include "cli/interrupt.h"
#include "cli/line.h"
#include "cli/probe.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define KNOWN_MS 600000       /* beyond the lease of the list */
#define KNOWN_SILENCE_MS 2000 /* that may cost: the lease of the list is shorter than some wait for an answer */
#define KNOWN_AGAIN_MS 30000
#define PAUSE_MS 250
#define DRAIN_LOOK_MS 1000 /* a node that has drained sooner is like one that has ended */

struct registration_key {
    const char *space;
    uint64_t lasts_ms;
    uint64_t lease, renewed_ms; /* lease 0: it is to be written anew */
    char grant[48];             /* the id of a request for a lease whose answer is missing; "": none */
    bool said;                  /* it has the present state */
};

struct registration {
    const struct registration_params *p;
    struct local *local;
    struct interrupt interrupt;
    struct registration_key listed, known;
    uint64_t probed_ms, changed_ms; /* the last check, and the last change of the state */
    uint64_t reached_ms, asked_ms;  /* the node took a connection, and said whether it drains */
    uint64_t known_ms;              /* no sooner is that key tried again */
    uint64_t same;                  /* answers, one after the other, that are not as the state says */
    bool passing;
};

static int explain(struct local *l, const struct registration_params *p, int status, const char *why) {
    (void)snprintf(l->error, sizeof(l->error), "service %s %s: %s", p->name, p->address, why);
    return status;
}

static void print_state(const struct registration_params *p, const char *state) {
    if (p->json) {
        putchar('{');
        format_json_pair(stdout, "address", p->address, strlen(p->address));
        printf(",\"state\":\"%s\"}\n", state);
    } else {
        printf("%s %s: %s\n", p->name, p->address, state);
    }
    (void)fflush(stdout);
}

/* The first answer counts at once; later it takes several that differ. */
static void look(struct registration *r) {
    const struct registration_params *p = r->p;
    uint64_t limit_ms =
        p->lasts_ms / SPACES_RENEWALS < REGISTRATION_PROBE_MS ? p->lasts_ms / SPACES_RENEWALS : REGISTRATION_PROBE_MS;
    bool answers = !p->check || probe_check(p->check, p->address, (int)limit_ms);
    r->same = answers == r->passing ? 0 : r->same + 1;
    if (r->probed_ms == 0 || r->same >= (answers ? p->rise : p->fall)) {
        r->passing = answers;
        r->same = 0;
        r->listed.said = r->known.said = false;
        r->changed_ms = process_now_ms();
    }
    r->probed_ms = process_now_ms();
}

/* ---- the two keys ------------------------------------------------------------------------------------------------ */

/* ERR_NOT_FOUND: the lease lives and the key is not its own, so somebody has taken the registration back. */
static int renew(struct registration *r, struct registration_key *k) {
    uint64_t began = process_now_ms();
    int rc = spaces_renew_lease(r->local, k->space, k->lease);
    rc = rc ? rc : spaces_check_leased(r->local, k->space, r->p->address, k->lease);
    k->renewed_ms = rc == 0 ? began : k->renewed_ms;
    if (rc == ERR_EXPIRED) {
        k->lease = 0;
        k->said = false;
    }
    return rc;
}

/* With a new lease; or with the one that it has, if the key is still its own. */
static int say(struct registration *r, struct registration_key *k) {
    const char *state = r->passing ? "passing" : "critical";
    json_t *about = json_pack("{s:s,s:I,s:O}", "state", state, "weight", (json_int_t)r->p->weight, "tags", r->p->tags);
    char *text = json_dumps(about, JSON_COMPACT);
    CHECK(text);
    struct space_answer a;
    struct rows_reader rows;
    const struct space_text key = space_text_of(r->p->address);
    const struct space_step steps[] = {
        {.kind = SPACE_IF_LEASE, .keys.key = key, .number = k->lease},
        {.when = SPACE_THEN,
         .kind = SPACE_PUT,
         .keys.key = key,
         .value = space_bytes_of(text),
         .number = k->lease ? k->lease : LEASE_NEW},
        {.when = SPACE_THEN, .kind = SPACE_GRANT, .keys.span = SPACE_PREFIX, .number = k->lasts_ms}};
    uint64_t began = process_now_ms();
    bool repeats = k->grant[0] != '\0';
    if (!k->lease && !repeats) {
        (void)snprintf(k->grant, sizeof(k->grant), "%ld %" PRIu64, (long)getpid(), began);
    }
    int rc =
        spaces_ask_once(r->local, k->space, k->lease ? NULL : k->grant, k->lease ? steps : steps + 1, 2, &a, &rows);
    if (rc != ERR_UNSURE && rc != ERR_ABORTED) {
        k->grant[0] = '\0';
    }
    free(text);
    json_decref(about);
    if (rc != 0 || !a.held) {
        return rc ? rc : renew(r, k);
    }
    if (!k->lease) {
        k->renewed_ms = repeats ? 0 : began; /* the lease may be as old as the first request */
        k->lease = a.revision;
    }
    k->said = true;
    if (k == &r->listed) {
        print_state(r->p, state);
    }
    return 0;
}

static int keep_key(struct registration *r, struct registration_key *k) {
    int rc = k->lease && process_now_ms() >= spaces_renewal_due_ms(k->renewed_ms, k->lasts_ms) ? renew(r, k) : 0;
    return rc || k->said ? rc : say(r, k);
}

/* As well as that can be done: the list does not wait for it. */
static void keep_known(struct registration *r) {
    if (process_now_ms() >= r->known_ms) {
        r->local->patience_ms = KNOWN_SILENCE_MS;
        int rc = keep_key(r, &r->known);
        r->known_ms = rc == 0 || rc == ERR_EXPIRED ? 0 : process_now_ms() + KNOWN_AGAIN_MS;
        r->local->patience_ms = 0;
    }
}

static int release(struct registration *r, const struct registration_key *k) {
    const struct space_step step = {
        .when = SPACE_THEN, .kind = SPACE_RELEASE, .keys.span = SPACE_PREFIX, .number = k->lease};
    struct space_answer a;
    struct rows_reader rows;
    return k->lease ? spaces_ask(r->local, k->space, &step, 1, &a, &rows) : 0;
}

static int reconnect(struct registration *r, int interrupt_fd) {
    local_close(r->local);
    return local_open(r->local, r->local->command, r->p->dir, interrupt_fd);
}

/* The list goes last, or the instance would seem lost in between. */
static int leave(struct registration *r) {
    if (reconnect(r, -1) == 0) {
        r->local->patience_ms = KNOWN_SILENCE_MS;
        if (r->known.grant[0] == '\0' || say(r, &r->known) == 0) {
            (void)release(r, &r->known);
        }
    }
    int rc = reconnect(r, -1);
    return rc ? rc : release(r, &r->listed);
}

/* ---- for as long as it lasts ------------------------------------------------------------------------------------- */

static bool node_drains(struct registration *r) {
    struct client_member self;
    r->asked_ms = process_now_ms();
    return local_member(r->local, &(const struct cli_member){0}, &self) == 0 &&
           (self.state == MEMBER_DRAINING || self.state == MEMBER_GONE);
}

/* Does what is due; what fails is due again. Gives the reason for which the registration ends, or NULL. */
static const char *keep(struct registration *r) {
    const struct registration_params *p = r->p;
    if (p->check && process_now_ms() >= r->probed_ms + p->every_ms) {
        look(r);
    }
    if (!r->passing && process_now_ms() - r->changed_ms >= p->critical_ms) {
        return "deregistered because it was critical for too long";
    }
    if (!local_usable(r->local) && reconnect(r, r->interrupt.fd) != 0) {
        return process_now_ms() - r->reached_ms >= p->lasts_ms ? "deregistered because its node has stopped" : NULL;
    }
    /* An instance that was lost comes back, unless it was taken back meanwhile. */
    int rc = !r->listed.lease && r->known.lease ? renew(r, &r->known) : 0;
    rc = rc ? rc : keep_key(r, &r->listed);
    r->reached_ms = process_now_ms();
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? "another client deregistered it or registered it again" : NULL;
    }
    keep_known(r);
    bool asks = local_usable(r->local) && process_now_ms() >= r->asked_ms + DRAIN_LOOK_MS;
    return asks && node_drains(r) ? "deregistered because its node is draining" : NULL;
}

static int keep_until_end(struct registration *r) {
    const char *why = NULL;
    r->reached_ms = process_now_ms();
    while (!why && poll(&(struct pollfd){.fd = r->interrupt.fd, .events = POLLIN}, 1, PAUSE_MS) <= 0) {
        why = keep(r);
    }
    int rc = leave(r);
    interrupt_take(&r->interrupt);
    return why ? explain(r->local, r->p, ERR_EXPIRED, why) : rc;
}

static int keep_detached(struct registration *r) {
    local_close(r->local);
    pid_t keeper = process_detach(-1);
    if (keeper == 0) {
        interrupt_open(&r->interrupt);
        _exit(cli_exit_of(keep_until_end(r)));
    }
    if (keeper < 0) {
        int error = errno;
        (void)leave(r);
        return explain(r->local, r->p, ERR_IO, strerror(error));
    }
    return 0;
}

int registration_run(struct local *l, const struct registration_params *p) {
    const uint64_t known_ms = p->lasts_ms + KNOWN_MS < LEASE_MOST_MS ? p->lasts_ms + KNOWN_MS : LEASE_MOST_MS;
    struct registration r = {.p = p,
                             .local = l,
                             .listed = {.space = p->listed, .lasts_ms = p->lasts_ms},
                             .known = {.space = p->known, .lasts_ms = known_ms}};
    if (node_drains(&r)) {
        return explain(l, p, ERR_REFUSED, "the node is draining; register on another node");
    }
    interrupt_open(&r.interrupt);
    look(&r);
    int rc = reconnect(&r, r.interrupt.fd);
    rc = rc ? rc : say(&r, &r.listed);
    if (rc == 0) {
        keep_known(&r);
        rc = p->foreground ? keep_until_end(&r) : keep_detached(&r);
    }
    interrupt_close(&r.interrupt);
    return rc;
}

int registration_remove(struct local *l, const struct registration_params *p) {
    const struct space_step step = {.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys.key = space_text_of(p->address)};
    struct space_answer known, listed;
    struct rows_reader rows;
    int rc = spaces_ask(l, p->known, &step, 1, &known, &rows); /* first, or the instance would seem lost */
    rc = rc ? rc : spaces_ask(l, p->listed, &step, 1, &listed, &rows);
    if (rc == 0 && known.changes + listed.changes == 0) {
        return explain(l, p, ERR_NOT_FOUND, "no such instance; see 'shoal service ls'");
    }
    if (rc == 0 && p->json) {
        print_state(p, "gone");
    }
    return rc;
}

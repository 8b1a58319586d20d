#include "cli/coord/registration.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "cli/proc/process.h"
#include "cli/coord/service_record.h"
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
    uint64_t asked_ms;              /* the node last reported whether it is draining */
    struct health_check check;
    struct service_record record;
    char reason[HEALTH_REASON_SIZE]; /* as published */
    bool check_failed;               /* the last check, whatever the state */
    bool unverified;                 /* a lease was granted since the record was last read */

    bool unreachable;
    const char *printed; /* the last state */
    uint64_t known_ms;   /* no sooner is that key tried again */
    uint64_t same;       /* answers, one after the other, that are not as the state says */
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

/* The first result counts at once; later it takes several in a row to change the state. */
static void take_result(struct registration *r, bool passed) {
    const struct registration_params *p = r->p;
    r->same = passed == r->passing ? 0 : r->same + 1;
    if (r->probed_ms == 0 || r->same >= (passed ? p->rise : p->fall)) {
        r->passing = passed;
        r->same = 0;
        r->listed.said = r->known.said = false;
        r->changed_ms = process_now_ms();
    }
    if (strcmp(r->reason, r->check.reason) != 0) {
        memcpy(r->reason, r->check.reason, sizeof(r->reason));
        r->listed.said = false;
    }
    r->check_failed = !passed;
    r->probed_ms = process_now_ms();
}

static void start_check(struct registration *r) {
    const struct registration_params *p = r->p;
    health_check_start(&r->check,
                       &(const struct health_check_params){p->check, p->address, p->timeout_ms, p->insecure});
    if (!r->check.running) {
        take_result(r, false);
    }
}

/* Returns false after an interrupt. */
static bool pause_for_check(struct registration *r) {
    if (health_check_poll(&r->check, r->interrupt.fd, PAUSE_MS)) {
        take_result(r, r->check.passed);
    }
    return !interrupt_came(r->interrupt.fd);
}

static void run_first_check(struct registration *r) {
    if (r->p->check) {
        start_check(r);
    } else {
        take_result(r, true);
    }
    while (r->check.running && pause_for_check(r)) {
    }
    health_check_cancel(&r->check);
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
    json_t *about =
        json_pack("{s:s,s:I,s:O,s:s*,s:o*}", "state", state, "weight", (json_int_t)r->p->weight, "tags", r->p->tags,
                  "reason", r->p->check ? r->reason : NULL, "failed", r->check_failed ? json_true() : NULL);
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
        r->unverified = true;
    }
    k->said = true;
    if (k == &r->listed && r->printed != state) {
        r->printed = state;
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
    if (p->check && !r->check.running && process_now_ms() >= r->probed_ms + p->every_ms) {
        start_check(r);
    }
    if (!r->passing && process_now_ms() - r->changed_ms >= p->critical_ms) {
        return "deregistered because it was critical for too long";
    }
    if (!local_usable(r->local) && reconnect(r, r->interrupt.fd) != 0) {
        if (!r->unreachable) {
            cli_error("service %s %s: the node is unreachable; waiting for it to return", p->name, p->address);
        }
        r->unreachable = true;
        return access(p->dir, F_OK) != 0 && errno == ENOENT ? "the data directory of its node was removed" : NULL;
    }
    r->unreachable = false;
    /* An instance that was lost comes back, unless it was taken back meanwhile. */
    int rc = !r->listed.lease && r->known.lease ? renew(r, &r->known) : 0;
    if (rc == 0 && r->record.revision != 0 && (r->unverified || !r->listed.lease)) {
        rc = service_record_verify(r->local, p, &r->record);
        r->unverified = rc != 0;
    }
    rc = rc ? rc : keep_key(r, &r->listed);
    if (rc != 0) {
        return rc == ERR_NOT_FOUND ? "another client deregistered it or registered it again" : NULL;
    }
    keep_known(r);
    bool asks = local_usable(r->local) && process_now_ms() >= r->asked_ms + DRAIN_LOOK_MS;
    return asks && node_drains(r) ? "deregistered because its node is draining" : NULL;
}

/* A signal, as at shutdown, leaves the record in place, so that the node restores the instance. */
static int keep_until_end(struct registration *r) {
    const char *why = NULL;
    bool removed = false;
    while (!why && pause_for_check(r)) {
        why = keep(r);
    }
    health_check_cancel(&r->check);
    int rc = leave(r);
    if (why && rc == 0 && r->record.revision != 0 && service_record_remove(r->local, r->p, &r->record, &removed) == 0 &&
        removed) {
        service_record_forget(r->p->dir, &r->record);
    }
    interrupt_take(&r->interrupt);
    return why ? explain(r->local, r->p, ERR_EXPIRED, why) : rc;
}

static int keep_detached(struct registration *r) {
    local_close(r->local);
    pid_t keeper = process_detach(-1);
    if (keeper == 0) {
        interrupt_open(&r->interrupt);
        _exit(service_record_claim(&r->record) ? cli_exit_of(keep_until_end(r)) : 0);
    }
    if (keeper < 0) {
        int error = errno;
        (void)leave(r);
        return explain(r->local, r->p, ERR_IO, strerror(error));
    }
    return 0;
}

static void registration_init(struct registration *r, struct local *l, const struct registration_params *p) {
    const uint64_t known_ms = p->lasts_ms + KNOWN_MS < LEASE_MOST_MS ? p->lasts_ms + KNOWN_MS : LEASE_MOST_MS;
    *r = (struct registration){.p = p,
                               .local = l,
                               .listed = {.space = p->listed, .lasts_ms = p->lasts_ms},
                               .known = {.space = p->known, .lasts_ms = known_ms}};
}

/* A registration that failed must not appear at the node's next start. The first error stays in the connection. */
static void undo_record(const struct registration *r) {
    struct local l;
    bool removed;
    if (local_open(&l, REGISTRATION_COMMAND, r->p->dir, -1) == 0) {
        l.patience_ms = KNOWN_SILENCE_MS;
        (void)service_record_remove(&l, r->p, &r->record, &removed);
    }
    local_close(&l);
    service_record_forget(r->p->dir, &r->record);
}

int registration_run(struct local *l, const struct registration_params *p) {
    struct registration r;
    bool restorable = true, removed;
    registration_init(&r, l, p);
    if (node_drains(&r)) {
        return explain(l, p, ERR_REFUSED, "the node is draining; register on another node");
    }
    interrupt_open(&r.interrupt);
    run_first_check(&r);
    int rc = reconnect(&r, r.interrupt.fd);
    if (rc == 0) {
        rc = p->foreground ? service_record_remove(l, p, NULL, &removed)
                           : service_record_save(l, p, &r.record, &restorable);
    }
    rc = rc ? rc : say(&r, &r.listed);
    if (rc == 0 && !restorable) {
        cli_error(
            "service %s: warning: the check cannot be saved in %s, so the instance will not return after a reboot; "
            "register it as the node's user, or run --foreground in a service manager",
            p->name, p->dir);
    }
    if (rc == 0) {
        keep_known(&r);
        rc = p->foreground ? keep_until_end(&r) : keep_detached(&r);
    }
    if (rc != 0 && r.record.revision != 0) {
        undo_record(&r);
    }
    interrupt_close(&r.interrupt);
    return rc;
}

static void keep_restored(struct local *l, const struct registration_params *p, const struct service_record *record) {
    struct registration r;
    registration_init(&r, l, p);
    r.record = *record;
    interrupt_open(&r.interrupt);
    run_first_check(&r);
    (void)keep_until_end(&r);
}

static _Noreturn void restore(const char *dir, pid_t node) {
    struct pollfd node_exit = {.fd = process_watch(node), .events = POLLIN};
    int rc = ERR_UNREACHABLE;
    (void)prctl(PR_SET_NAME, "shoal-service"); /* ps(1) would otherwise show a second node */
    (void)unsetenv("NOTIFY_SOCKET");           /* checks must not report to the node's service manager */
    while (node_exit.fd >= 0 && cli_exit_of(rc) == CLI_UNAVAILABLE && poll(&node_exit, 1, PAUSE_MS) == 0) {
        struct local l;
        rc = local_open(&l, REGISTRATION_COMMAND, dir, -1);
        rc = rc ? rc : service_record_restore(&l, dir, keep_restored);
        local_close(&l);
    }
    _exit(0);
}

void registration_restore_later(const char *dir) {
    const pid_t node = getpid();
    int status = 0;
    /* The second fork spares the node from reaping the process. */
    pid_t child = process_detach(-1);
    if (child == 0) {
        child = fork();
        if (child == 0) {
            restore(dir, node);
        }
        _exit(child < 0);
    }
    if (child < 0 || (waitpid(child, &status, 0) == child && status != 0)) {
        cli_error("warning: cannot start the process that restores service registrations; check the process limit");
    }
}

int registration_remove(struct local *l, const struct registration_params *p) {
    const struct space_step step = {.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys.key = space_text_of(p->address)};
    struct space_answer known, listed;
    struct rows_reader rows;
    bool recorded = false;
    int rc = service_record_remove(l, p, NULL, &recorded);
    rc = rc ? rc : spaces_ask(l, p->known, &step, 1, &known, &rows); /* first, or the instance would seem lost */
    rc = rc ? rc : spaces_ask(l, p->listed, &step, 1, &listed, &rows);
    if (rc == 0 && !recorded && known.changes + listed.changes == 0) {
        return explain(l, p, ERR_NOT_FOUND, "no such instance; see 'shoal service ls'");
    }
    if (rc == 0 && p->json) {
        print_state(p, "gone");
    }
    return rc;
}

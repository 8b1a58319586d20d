/* The methods of features that the gateway lacks: users and roles, alarms, and etcd's database file.
 *
 * Clients probe these features, and continue only after the response of an etcd that does not use them. A request that
 * would have an effect in etcd is refused, with the alternative (I20). */
#include "cli/gateways/etcd/internal.h"

#define FIRST_AUTH_REVISION 1

static Pb__Header *header_of(struct etcd_request *request) {
    return etcd_header_new(&request->task, request->task.gateway->revision);
}

void etcd_serve_nothing(struct etcd_request *request) {
    etcd_respond_done(request, header_of(request));
}

void etcd_serve_auth_status(struct etcd_request *request) {
    Pb__AuthStatusResponse response = PB__AUTH_STATUS_RESPONSE__INIT;
    response.header = header_of(request);
    response.authrevision = FIRST_AUTH_REVISION;
    etcd_respond(request, &response.base);
}

/* A full space refuses only the writes that do not fit, so there is never an alarm to list or to deactivate. */
void etcd_serve_alarm(struct etcd_request *request) {
    if (((const Pb__AlarmRequest *)request->body)->action == PB__ALARM_REQUEST__ACTION__ACTIVATE) {
        etcd_task_fail(&request->task, ETCD_ALARM_CHANGE);
        return;
    }
    etcd_serve_nothing(request);
}

/* The gateway's own keys in a space; key.h explains their order. A restore reads them in builds without the gateway. */
#ifndef SHOAL_ETCD_HIDDEN_KEYS_H
#define SHOAL_ETCD_HIDDEN_KEYS_H

#define ETCD_HIDDEN "\xf4\x8f\xbf\xbf"           /* U+10FFFF */
#define ETCD_ABSENT_KEY ETCD_HIDDEN "absent"     /* is never written */
#define ETCD_MEMBER_PREFIX ETCD_HIDDEN "member/" /* the running gateways */

#endif

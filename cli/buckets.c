#include "cli/buckets.h"

#include <string.h>

#include "crypto/errors.h"
#include "node/wire/name.h"

static int ask(struct local *l, const struct client_message *request, bool *ret_more, struct rows_reader *ret_rows) {
    struct client_message answer;
    int rc = local_send(l, request);
    rc = rc < 0 ? rc : local_expect(l, CLIENT_BUCKETS_REPLY, &answer, ret_rows);
    *ret_more = rc == 0 && answer.u.list.more;
    return rc;
}

int buckets_run(struct local *l, void (*each)(void *ctx, const struct client_bucket *b), void *ctx) {
    char last[NAME_BUCKET_MAX + 1] = "";
    struct client_message request = {.kind = CLIENT_BUCKETS};
    bool more = true;
    int rc = 0;
    while (rc == 0 && more) {
        struct rows_reader rows;
        struct client_bucket b;
        request.u.bucket.bucket = client_text_of(last);
        rc = ask(l, &request, &more, &rows);
        if (rc == 0 && more && rows.left == 0) {
            return local_broken(l);
        }
        while (rc == 0 && (rc = rows_next(&rows, &b)) == 0) {
            size_t known = strlen(last);
            if (b.name.size > NAME_BUCKET_MAX || name_key_order(b.name.bytes, b.name.size, last, known) <= 0) {
                return local_broken(l); /* they come in order */
            }
            each(ctx, &b);
            memcpy(last, b.name.bytes, b.name.size);
            last[b.name.size] = '\0';
        }
        rc = rc == ERR_NOT_FOUND ? 0 : rc;
    }
    return rc;
}

int buckets_find(struct local *l, const char *name, struct client_bucket *ret_bucket) {
    const struct client_message request = {.kind = CLIENT_BUCKETS,
                                           .u.bucket = {.bucket = client_text_of(name), .one = true}};
    struct rows_reader rows;
    bool more;
    int rc = ask(l, &request, &more, &rows);
    return rc == 0 && rows_next(&rows, ret_bucket) != 0 ? local_broken(l) : rc;
}

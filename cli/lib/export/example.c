#include <shoal.h>
#include <stdio.h>

int main(void) {
    struct shoal *s;
    const struct shoal_lease *lease;
    const uint8_t *bytes;
    size_t size;
    if (shoal_open(NULL, &s) != 0) {
        fprintf(stderr, "%s\n", shoal_error());
        return 1;
    }
    struct shoal_op *lock = shoal_lock(s, "report", SHOAL_FOREVER, NULL), *op = lock;
    int rc = shoal_lease_state(lock, &lease);
    if (rc == 0) {
        op = shoal_put_bytes(s, "docs/report.txt", "hello\n", 6,
                             SHOAL_OPTIONS(shoal_change_options, .fence_lock = "report", .fence_token = lease->id));
        rc = shoal_wait(op);
    }
    op = rc == 0 ? shoal_get(s, "docs/report.txt", NULL) : op;
    while (rc == 0 && (rc = shoal_read(op, &bytes, &size)) == 0) {
        fwrite(bytes, 1, size, stdout);
    }
    if (rc < 0) {
        fprintf(stderr, "%s\n", shoal_op_error(op));
    }
    shoal_unlock(lock);
    shoal_close(s); /* also frees the operations */
    return rc < 0;
}

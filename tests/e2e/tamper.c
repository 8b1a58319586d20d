/* tamper DIR ACTION BUCKET/: does to an encrypted bucket what a member without its key can do. It takes the first two
 * files that the bucket lists, and changes the first:
 *
 *   flip     flips a bit in its second block       cut     keeps only its first block
 *   swap     exchanges the two, with their seals   graft   gives it the content of the second
 *   rename   moves it over the second              plain   stores it without a seal
 *   foreign  copies it to a name that is not encrypted
 *
 * The action `name` only prints the stored name of the first file that is no folder.
 */
#include <stdio.h>
#include <string.h>

#include "cli/lib/shoal_encryption.h"
#include "crypto/check.h"
#include "crypto/sealed_file.h"
#include "node/base/buf.h"

struct stored_file {
    char name[SHOAL_NAME_MAX + 1];
    struct shoal_system system; /* it lasts as long as the handle */
    struct buf content;
};

static void read_next(struct shoal *s, struct shoal_op *listing, struct stored_file *out) {
    const struct shoal_file *f;
    const uint8_t *bytes;
    size_t size;
    CHECK(shoal_file_next(listing, &f) == 0);
    (void)snprintf(out->name, sizeof(out->name), "%s", f->name);
    struct shoal_op *get = shoal_get(s, out->name, NULL);
    CHECK(shoal_file_info(get, &f) == 0);
    out->system = f->system;
    buf_init(&out->content, SIZE_MAX);
    while (shoal_read(get, &bytes, &size) == 0) {
        buf_append(&out->content, bytes, size);
    }
    CHECK(out->content.size > SEALED_HEADER_SIZE + SEALED_BLOCK_STORED);
}

static int store(struct shoal *s, const char *name, const struct buf *content, struct shoal_system system) {
    return shoal_finish(
        shoal_put_bytes(s, name, content->bytes, content->size, SHOAL_OPTIONS(shoal_change_options, .system = system)));
}

static int tamper(struct shoal *s, const char *action, struct stored_file *a, const struct stored_file *b) {
    if (strcmp(action, "swap") == 0 || strcmp(action, "rename") == 0) {
        const int rc = store(s, b->name, &a->content, a->system);
        return rc                            ? rc
               : strcmp(action, "swap") == 0 ? store(s, a->name, &b->content, b->system)
                                             : shoal_finish(shoal_remove(s, a->name, NULL));
    }
    if (strcmp(action, "flip") == 0) {
        a->content.bytes[SEALED_HEADER_SIZE + SEALED_BLOCK_STORED] ^= 1;
    } else if (strcmp(action, "cut") == 0) {
        a->content.size = SEALED_HEADER_SIZE + SEALED_BLOCK_STORED;
    } else if (strcmp(action, "plain") == 0) {
        a->system = (struct shoal_system){0};
    } else if (strcmp(action, "foreign") == 0) {
        memcpy(strchr(a->name, '/'), "/foreign", sizeof("/foreign"));
    }
    return store(s, a->name, strcmp(action, "graft") == 0 ? &b->content : &a->content, a->system);
}

int main(int argc, char **argv) {
    struct stored_file a, b;
    struct shoal *s;
    CHECK(argc == 4);
    const char *const dirs[] = {argv[1]};
    CHECK(shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = dirs, .dir_count = 1), &s) == 0);
    CHECK(shoal_set_encryption(s, SHOAL_ENCRYPTION_CIPHERTEXT) == 0);
    struct shoal_op *listing = shoal_list(s, argv[3], NULL);
    if (strcmp(argv[2], "name") == 0) {
        const struct shoal_file *f;
        do {
            CHECK(shoal_file_next(listing, &f) == 0);
        } while (f->name[strlen(f->name) - 1] == '/');
        CHECK(puts(f->name) >= 0);
        shoal_close(s);
        return 0;
    }
    read_next(s, listing, &a);
    read_next(s, listing, &b);
    const int rc = tamper(s, argv[2], &a, &b);
    if (rc != 0) {
        fprintf(stderr, "shoal: %s\n", shoal_error());
    }
    buf_release(&a.content);
    buf_release(&b.content);
    shoal_close(s);
    return rc != 0;
}

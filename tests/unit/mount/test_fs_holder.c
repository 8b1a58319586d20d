/* The limits of a holder of read leases, which no scenario reaches. */
#include <stdlib.h>

#include "node/fs/holder_internal.h"
#include "tests/unit/mount/fs_world.h"

static struct fs_holder *blank_holder(struct fs *fs) {
    struct fs_holder *holder = calloc(1, sizeof(*holder));
    assert_non_null(holder);
    *fs = (struct fs){.holders = 1};
    holder->fs = fs;
    return holder;
}

static void expect_all_recalled(struct fs_holder *holder, uint64_t index) {
    assert_int_equal(holder->count, 1);
    assert_int_equal(get_u64(holder->recalls[0]), FS_ALL_INODES);
    assert_int_equal(holder->first_index, index);
    assert_int_equal(holder->fs->lease_words, 0);
}

TEST(too_many_recalls_become_one_as_old_as_the_first) {
    struct fs fs;
    struct fs_holder *holder = blank_holder(&fs);
    (void)state;
    for (uint64_t inode = 1; inode <= FS_RECALLS_MAX + 1; inode++) {
        holder_recall(holder, inode, inode);
        assert_int_equal(holder->count, inode - 1);
        holder_grant(holder, inode, inode);
        holder_recall(holder, inode, inode);
    }
    expect_all_recalled(holder, 1);
    holder_free(holder);
}

TEST(too_many_leases_are_recalled) {
    struct fs fs;
    struct fs_holder *holder = blank_holder(&fs);
    (void)state;
    for (uint64_t inode = 1; inode < FS_INODES_MAX && holder->count == 0; inode += 100) {
        holder_grant(holder, inode, 7);
    }
    expect_all_recalled(holder, 7);
    holder_free(holder);
}

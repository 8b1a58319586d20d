/* Checks the header of a tree without walking it. */
#include "crypto/count_of.h"
#include "node/store/repair/page_walk_internal.h"

bool pages_head_is_valid(const struct tree_head *head, uint16_t flags) {
    return head->flags == flags && head->depth <= DEPTH_MAX && (head->root == NO_PAGE) == (head->depth == 0);
}

bool pages_is_root_of(const struct tree_head *head, const struct page_head *root) {
    const uint64_t children_by_depth[] = {0, head->entries, head->leaves, head->branches - 1};
    const uint64_t children = (root->u.free_space.lower - sizeof(*root)) / sizeof(uint16_t);
    if (root->number != head->root || root->kind != (head->depth == 1 ? KIND_LEAF : KIND_BRANCH)) {
        return false;
    }
    return head->depth >= COUNT_OF(children_by_depth) || children == children_by_depth[head->depth];
}

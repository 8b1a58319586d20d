/* Property tests of the planner. Each seed draws two trees, a filter, options and failures, applies the plan to a model
 * of the destination, and checks the result against rules that share no code with the planner. SEED=N runs one seed. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/tree/plan/plan.h"
#include "crypto/minmax.h"
#include "tests/unit/test.h"

#define SEEDS 20000
#define FANOUT 3
#define NODES 40 /* a complete tree of depth 3: node 0 is the root, and node n has the parent (n - 1) / FANOUT */
#define PATH_SIZE 16

#define REQUIRE(w, condition)                                             \
    do {                                                                  \
        if (!(condition)) {                                               \
            fail_msg("seed %u: %s does not hold", (w)->seed, #condition); \
        }                                                                 \
    } while (0)

/* "a.x" sorts between "a" and "a/b" byte by byte. */
static const char *const names[FANOUT] = {"a", "a.x", "b"};

/* The swarm can hold a file and a folder of one name, and names below a folder that has no entry. */
struct model_node {
    int file; /* its content; 0: there is none */
    bool directory;
    enum entry_state state;
};

struct model_tree {
    struct model_node nodes[NODES];
    bool is_local;
};

struct world {
    unsigned seed;
    uint64_t random;
    struct model_tree source, destination;
    struct plan_options options;
    int excluded_name, excluded_node; /* "--exclude NAME" and "--exclude /PATH", or -1 */
    /* Of the last run: */
    size_t changes, deleted_files;
    bool succeeded;
    enum plan_refusal refusal;
};

static unsigned draw(struct world *w, unsigned count) {
    w->random = w->random * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(w->random >> 33) % count;
}

static int parent_of(int node) {
    return (node - 1) / FANOUT;
}

static const char *path_of(int node, char out[PATH_SIZE]) {
    out[0] = '\0';
    for (; node > 0; node = parent_of(node)) {
        char below[PATH_SIZE];
        memcpy(below, out, PATH_SIZE);
        assert_true(snprintf(out, PATH_SIZE, "%s%s%s", names[(node - 1) % FANOUT], below[0] ? "/" : "", below) <
                    PATH_SIZE);
    }
    return out;
}

static int node_of(const char *path) {
    char other[PATH_SIZE];
    int node = 0;
    while (strcmp(path_of(node, other), path) != 0) {
        assert_true(++node < NODES);
    }
    return node;
}

static void draw_tree(struct world *w, struct model_tree *t, bool is_local) {
    static const enum entry_state obstacles[] = {ENTRY_UNREADABLE, ENTRY_UNNAMEABLE, ENTRY_NODE, ENTRY_MOUNT};
    unsigned density = 2 + draw(w, 6), rarity = 4 + draw(w, 40);
    *t = (struct model_tree){.is_local = is_local, .nodes = {{.directory = true}}};
    for (int n = 1; n < NODES; n++) {
        const struct model_node *above = &t->nodes[parent_of(n)];
        struct model_node *node = &t->nodes[n];
        if (!above->directory || above->state != ENTRY_PRESENT || draw(w, 8) >= density) {
            continue;
        }
        node->directory = draw(w, 2);
        node->file = node->directory ? 0 : 1 + (int)draw(w, 2);
        if (is_local && draw(w, rarity) == 0) {
            node->state = node->directory ? obstacles[draw(w, 4)] : draw(w, 2) ? ENTRY_SPECIAL : obstacles[draw(w, 2)];
        }
    }
}

static void draw_world(struct world *w, unsigned seed) {
    *w = (struct world){.seed = seed, .random = seed};
    enum plan_direction direction = (enum plan_direction)draw(w, PLAN_MOVE + 1);
    bool syncs = direction <= PLAN_RESTORE && draw(w, 4) > 0;
    w->options = (struct plan_options){.direction = direction, .skip_unchanged = syncs};
    w->options.delete_extra = syncs && draw(w, 4) > 0;
    w->options.allow_empty = draw(w, 4) == 0;
    w->options.max_delete = draw(w, 4) == 0 ? draw(w, 3) : PLAN_NO_LIMIT;
    w->excluded_name = draw(w, 4) == 0 ? (int)draw(w, FANOUT) : -1;
    w->excluded_node = draw(w, 3) == 0 ? 1 + (int)draw(w, NODES / FANOUT) : -1;
    draw_tree(w, &w->source, direction == PLAN_STORE);
    draw_tree(w, &w->destination, direction == PLAN_RESTORE);
}

/* ---- the model's rules ------------------------------------------------------------------------------------------- */

static bool is_excluded(const struct world *w, int node) {
    for (; node > 0; node = parent_of(node)) {
        if (node == w->excluded_node || (node - 1) % FANOUT == w->excluded_name) {
            return true;
        }
    }
    return false;
}

static bool is_obstructed(const struct world *w, int node) {
    for (; node > 0; node = parent_of(node)) {
        if (w->source.nodes[node].state != ENTRY_PRESENT || w->destination.nodes[node].state != ENTRY_PRESENT) {
            return true;
        }
    }
    return false;
}

/* ---- one run ----------------------------------------------------------------------------------------------------- */

static void list_tree(const struct model_tree *t, struct tree_entries *out) {
    char path[PATH_SIZE];
    *out = (struct tree_entries){0};
    for (int n = NODES - 1; n >= 0; n--) {
        const struct model_node *node = &t->nodes[n];
        for (int is_directory = 0; is_directory < 2; is_directory++) {
            if (is_directory ? node->directory : node->file != 0) {
                struct tree_entry *e = entries_add(out, path_of(n, path), is_directory);
                e->state = node->state;
                e->metadata.mode = is_directory ? S_IFDIR | 0755 : S_IFREG | 0644;
                e->metadata.mtime_ns = is_directory ? 0 : (uint64_t)node->file;
                e->content = e->metadata.mtime_ns;
            }
        }
    }
    entries_finish(out);
}

static void apply_transfer(struct world *w, const struct tree_entry *e) {
    int n = node_of(e->path);
    struct model_node *to = &w->destination.nodes[n];
    REQUIRE(w, !is_excluded(w, n));
    if (w->destination.is_local) {
        REQUIRE(w, n == 0 || w->destination.nodes[parent_of(n)].directory);
        REQUIRE(w, to->state != ENTRY_NODE && w->destination.nodes[parent_of(n)].state != ENTRY_NODE);
        REQUIRE(w, e->staged || (e->is_directory ? to->file == 0 : !to->directory));
        to->state = e->is_directory ? to->state : ENTRY_PRESENT;
    }
    to->directory |= e->is_directory;
    to->file = e->is_directory ? to->file : w->source.nodes[n].file;
    if (w->options.direction == PLAN_MOVE && !e->is_directory) {
        w->source.nodes[n].file = 0;
    }
}

static void require_empty(const struct world *w, const struct model_tree *t, int n) {
    for (int child = n * FANOUT + 1; child <= n * FANOUT + FANOUT && child < NODES; child++) {
        REQUIRE(w, t->nodes[child].file == 0 && !t->nodes[child].directory);
    }
}

static void apply_destructive(struct world *w, const struct plan_action *a) {
    int n = node_of(a->entry->path);
    struct model_node *from = &w->source.nodes[n], *to = &w->destination.nodes[n];
    if (a->kind == ACTION_SWAP) {
        REQUIRE(w, (to->file != 0) != to->directory);
        return;
    }
    REQUIRE(w, w->succeeded && !is_excluded(w, n) && !is_obstructed(w, n));
    if (a->kind == ACTION_VACATE) {
        require_empty(w, &w->source, n);
        from->directory = false;
    } else if (a->entry->is_directory) {
        REQUIRE(w, w->options.delete_extra && !from->directory);
        if (w->destination.is_local) {
            require_empty(w, &w->destination, n);
        }
        to->directory = false;
    } else {
        REQUIRE(w, w->options.delete_extra && from->file == 0);
        to->file = 0;
        w->deleted_files++;
    }
}

static void execute(struct world *w, const struct tree_plan *plan, bool fails) {
    bool all_ran = true;
    w->succeeded = plan->refusal == PLAN_ACCEPTED;
    w->changes = w->deleted_files = 0;
    for (size_t i = 0; i < plan->count; i++) {
        const struct plan_action *a = &plan->actions[i];
        REQUIRE(w, i == 0 || a->kind >= ACTION_DELETE || a[-1].kind < ACTION_DELETE);
        w->changes += a->kind > ACTION_FAIL;
        w->succeeded &= a->kind != ACTION_FAIL;
        if (a->kind == ACTION_TRANSFER && fails && draw(w, 4) == 0) {
            all_ran = w->succeeded = false;
        } else if (a->kind == ACTION_TRANSFER || a->kind == ACTION_DIRECTORY) {
            apply_transfer(w, a->entry);
        } else if (a->kind >= ACTION_DELETE && plan_may_delete(plan, all_ran)) {
            apply_destructive(w, a);
        }
    }
}

static void run(struct world *w, bool fails) {
    struct tree_entries source, destination;
    struct filter filter = {0};
    struct tree_plan plan;
    char path[PATH_SIZE], anchored[PATH_SIZE + 1];
    if (w->excluded_name >= 0) {
        assert_int_equal(filter_add(&filter, FILTER_EXCLUDE, names[w->excluded_name], NULL), 0);
    }
    if (w->excluded_node >= 0) {
        (void)snprintf(anchored, sizeof(anchored), "/%s", path_of(w->excluded_node, path));
        assert_int_equal(filter_add(&filter, FILTER_EXCLUDE, anchored, NULL), 0);
    }
    list_tree(&w->source, &source);
    list_tree(w->options.skip_unchanged || w->destination.is_local ? &w->destination : &(struct model_tree){0},
              &destination);
    plan_make(&(const struct plan_input){&source, &destination, &filter, &w->options, NULL, false}, &plan);
    w->refusal = plan.refusal;
    execute(w, &plan, fails);
    plan_free_actions(&plan);
    filter_release(&filter);
    entries_release(&source);
    entries_release(&destination);
}

/* ---- properties -------------------------------------------------------------------------------------------------- */

/* Counts the deleted files for which no new path has the same content. */
static size_t count_lost(const struct world *before, const struct world *w) {
    int lost[3] = {0}; /* by content */
    for (int n = 1; n < NODES; n++) {
        const int had = before->destination.nodes[n].file, has = w->destination.nodes[n].file;
        lost[had] += has == 0;
        lost[has] -= had == 0;
    }
    return (size_t)MAX(lost[1], 0) + (size_t)MAX(lost[2], 0);
}

static void check_result(const struct world *before, const struct world *w) {
    bool has_files = false;
    for (int n = 0; n < NODES; n++) {
        const struct model_node *from = &before->source.nodes[n], *to = &w->destination.nodes[n];
        int had = before->destination.nodes[n].file;
        has_files |= from->file != 0 && !is_excluded(w, n);
        REQUIRE(w, w->source.nodes[n].file == from->file || to->file == from->file);
        REQUIRE(w, !is_excluded(w, n) || (to->file == had && w->source.nodes[n].file == from->file));
        REQUIRE(w, w->succeeded || had == 0 || to->file != 0);
        if (w->succeeded && !is_excluded(w, n) && !is_obstructed(before, n)) {
            REQUIRE(w, to->file == (from->file != 0 || w->options.delete_extra ? from->file : had));
            REQUIRE(w, to->directory || !from->directory);
        }
    }
    REQUIRE(w, count_lost(before, w) <= w->options.max_delete);
    REQUIRE(w, w->deleted_files == 0 || has_files || w->options.allow_empty);
}

TEST(plans_lose_nothing_and_converge) {
    const char *one = getenv("SEED");
    unsigned first = one ? (unsigned)strtoul(one, NULL, 10) : 0, deleting = 0, failing = 0, refusals[3] = {0};
    (void)state;
    for (unsigned seed = first; seed < (one ? first + 1 : SEEDS); seed++) {
        struct world w;
        draw_world(&w, seed);
        const struct world before = w;
        run(&w, draw(&w, 3) == 0);
        check_result(&before, &w);
        deleting += w.deleted_files > 0;
        failing += !w.succeeded;
        refusals[w.refusal]++;
        if (w.succeeded && (w.options.skip_unchanged || w.options.direction == PLAN_MOVE)) {
            run(&w, false);
            REQUIRE(&w, w.options.skip_unchanged ? w.changes == 0 : w.deleted_files == 0);
            check_result(&before, &w);
        }
    }
    assert_true(one || (deleting > SEEDS / 100 && failing > SEEDS / 100));
    assert_true(one || (refusals[PLAN_EMPTY_SOURCE] > 0 && refusals[PLAN_TOO_MANY] > 0));
}

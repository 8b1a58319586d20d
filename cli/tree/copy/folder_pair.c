/* Decides how files travel into a folder from a source that is stored too: as ciphertext, or decrypted and encrypted
 * again. Encrypted files become plain text only with --decrypt. */
#include <string.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/bucket/keys.h"
#include "cli/tree/copy/folder.h"
#include "crypto/check.h"
#include "crypto/errors.h"

struct paired_bucket {
    struct tree *tree;
    struct shoal *shoal;
    char name[SHOAL_BUCKET_MAX + 1];
    struct shoal_key_id key_id;
};

static int examine_bucket(struct paired_bucket *b) {
    if (!b->tree->swarm) {
        return CLI_DONE;
    }
    TRY(cli_connect(b->tree->swarm, NULL, -1, &b->shoal));
    return bucket_keys_find_id(b->shoal, folder_bucket(b->tree->root, b->name), &b->key_id, &b->tree->is_sealed);
}

/* Otherwise every file would fail with the same message. */
static int refuse_reader(const struct tree_options *options, const struct paired_bucket *to) {
    const struct shoal_client *rights;
    if (options->dry_run || !shoal_is_remote(to->shoal)) {
        return CLI_DONE;
    }
    struct shoal_op *op = shoal_rights(to->shoal);
    int exit_code = cli_report(op, shoal_rights_result(op, &rights));
    if (exit_code == CLI_DONE && rights->access == SHOAL_ACCESS_READ && rights->write_prefix_count == 0) {
        cli_error("%s: %s: permission denied: the login of its swarm has only read access; if that fences a mirror "
                  "after a failover, fail back first, and otherwise use another login",
                  options->command, to->tree->root);
        exit_code = CLI_FAILED;
    }
    shoal_op_free(op);
    return exit_code;
}

/* A seal binds a file to its whole key, and hides the names and times that patterns and --update need. */
static bool can_copy_ciphertext(const struct tree_options *options, const struct tree *source,
                                const struct tree *target) {
    return folder_is_bucket(source->root) && folder_is_bucket(target->root) && options->filter.count == 0 &&
           !options->plan.keeps_newer;
}

static int refuse_plain_copy(const struct tree_options *options, const struct paired_bucket *from,
                             const struct paired_bucket *to) {
    cli_error("%s: bucket %s is encrypted, but its copy in %s would be plain text: copy the whole bucket into a new "
              "one without patterns and --update, choose an encrypted target, or use --decrypt",
              options->command, from->name, to->tree->root);
    return CLI_FAILED;
}

static int create_with_key(struct tree_options *options, const struct paired_bucket *from, struct paired_bucket *to) {
    const struct tree_side source = {.tree = from->tree, .shoal = from->shoal};
    const struct tree_side target = {.tree = to->tree, .shoal = to->shoal};
    bool is_new = false;
    if (can_copy_ciphertext(options, from->tree, to->tree)) {
        TRY(folder_create_encrypted(options, &source, &target, &is_new));
    }
    if (!is_new) {
        return refuse_plain_copy(options, from, to);
    }
    to->key_id = from->key_id;
    return CLI_DONE;
}

static int pair_buckets(struct tree_options *options, struct paired_bucket *from, struct paired_bucket *to) {
    TRY(examine_bucket(from));
    TRY(examine_bucket(to));
    TRY(refuse_reader(options, to));
    if (!to->tree->is_sealed) {
        TRY(folder_find_layout(to->tree, &to->tree->is_file_system));
    }
    if (from->tree->swarm && !from->tree->is_sealed) {
        TRY(folder_find_layout(from->tree, &from->tree->is_file_system));
    }
    if (!from->tree->is_sealed) {
        return CLI_DONE;
    }
    if (!to->tree->is_sealed && !options->decrypts) {
        TRY(create_with_key(options, from, to));
    }

    const bool has_same_key = memcmp(&from->key_id, &to->key_id, sizeof(to->key_id)) == 0;
    if (has_same_key && can_copy_ciphertext(options, from->tree, to->tree)) {
        CHECK(from->tree->swarm && to->tree->swarm);
        from->tree->swarm->ciphertext = to->tree->swarm->ciphertext = true;
        from->tree->is_sealed = to->tree->is_sealed = false;
    }
    return CLI_DONE;
}

static int find_key_id(const struct tree_side *side, struct shoal_key_id *out, bool *ret_is_encrypted) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    return bucket_keys_find_id(side->shoal, folder_bucket(side->tree->root, bucket), out, ret_is_encrypted);
}

int folder_check_pair(const struct transfer *t) {
    const struct cli_args *source = t->source_side.tree->swarm;
    struct shoal_key_id from, to;
    bool is_encrypted;
    if (!t->pass || !source || !source->ciphertext) {
        return CLI_DONE;
    }

    TRY(find_key_id(&t->source_side, &from, &is_encrypted));
    TRY(find_key_id(&t->target_side, &to, &is_encrypted));
    if (is_encrypted && memcmp(&from, &to, sizeof(to)) == 0) {
        return CLI_DONE;
    }
    cli_error("%s: %s and its copy %s are no longer encrypted with the same key, because a bucket was removed; start "
              "this command again",
              t->options->command, t->from, t->to);
    return CLI_FAILED;
}

int tree_pair_folders(struct tree_options *options, struct tree *source, struct tree *target) {
    struct paired_bucket from = {.tree = source}, to = {.tree = target};
    options->bucket.target = source->swarm ? target : NULL;
    const int exit_code = pair_buckets(options, &from, &to);
    shoal_close(from.shoal);
    shoal_close(to.shoal);
    return exit_code;
}

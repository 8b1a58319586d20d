/* Notes the keys that a command changes (node/groups/CHANGES.md). No error here may affect the command, so a key that
 * cannot be found is noted as a change of the whole bucket. */
#include "crypto/errors.h"
#include "node/machine/fs/paths_internal.h"

static void note(struct fs_tree *tree, enum changed_kind kind, const uint8_t *subject, size_t size) {
    apply_note(tree->context, tree->name, (struct changed_row){(uint8_t)kind, {(const char *)subject, size}});
}

void fs_note_everything(struct fs_tree *tree) {
    note(tree, CHANGED_FOLDER, NULL, 0);
}

void fs_note_entry(struct fs_tree *tree, uint64_t directory, struct space_bytes name, bool of_directory) {
    struct reversed_path path = {.end = NAME_KEY_MAX};
    if (fs_path_of(tree, directory, name, of_directory, &path) != 0) {
        fs_note_everything(tree);
        return;
    }
    const size_t size = path.end - path.start;
    size_t directory_size = size;
    if (name.size > 0) {
        const uint8_t *key = path.bytes + path.start, *slash = memrchr(key, '/', size - 1);
        directory_size = slash ? (size_t)(slash + 1 - key) : 0;
        note(tree, of_directory ? CHANGED_FOLDER : CHANGED_KEY, key, size);
    }
    if (directory_size > 0) {
        note(tree, CHANGED_KEY, path.bytes + path.start, directory_size);
    }
    tree->noted_directory = directory;
}

/* A file does not know its names. A reader finds them by the version that it has listed. */
void fs_note_inode(struct fs_tree *tree, const struct fs_inode *inode) {
    struct fs_inode before;
    if (inode->links == 0 || inode->number == tree->noted_directory) {
        return;
    }
    const int rc = fs_inode_find(tree, inode->number, &before);
    if (rc == ERR_NOT_FOUND || (rc == 0 && before.links == 0)) {
        return; /* The note of its first entry covers it. */
    }

    if (rc != 0) {
        fs_note_everything(tree);
    } else if (fs_is_directory(inode)) {
        fs_note_entry(tree, inode->number, (struct space_bytes){(const uint8_t *)"", 0}, false);
    } else {
        const struct fs_version version = fs_version_of(&before);
        note(tree, CHANGED_VERSION, version.bytes, sizeof(version.bytes));
    }
}

/* For the scratch directories of the unit tests. */
#include <dirent.h>
#include <ftw.h>
#include <string.h>
#include <unistd.h>

int remove(const char *path) {
    if (unlink(path) == 0) {
        return 0;
    }
    return rmdir(path);
}

int nftw(const char *path, ftw_visit *visit, int descriptors_max, int flags) {
    struct stat st;
    int rc = lstat(path, &st);
    DIR *dir = rc == 0 && S_ISDIR(st.st_mode) ? opendir(path) : NULL;
    for (const struct dirent *entry; dir && rc == 0 && (entry = readdir(dir)) != NULL;) {
        char below[PATH_MAX];
        (void)snprintf(below, sizeof(below), "%s/%s", path, entry->d_name);
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            rc = nftw(below, visit, descriptors_max, flags);
        }
    }
    if (dir) {
        (void)closedir(dir);
    }
    if (rc != 0) {
        return rc;
    }
    return visit(path, &st, 0, NULL);
}

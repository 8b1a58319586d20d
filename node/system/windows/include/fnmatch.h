/* Matches a name with a pattern of the shell, both in UTF-8. It takes no flags. */
#ifndef SHOAL_WINDOWS_FNMATCH_H
#define SHOAL_WINDOWS_FNMATCH_H

#define FNM_NOMATCH 1

int fnmatch(const char *pattern, const char *name, int flags);

#endif

/* PCRE2 reads Perl's syntax, so write expressions that mean the same in both. */
#ifndef SHOAL_WINDOWS_REGEX_H
#define SHOAL_WINDOWS_REGEX_H

#include <pcre2posix.h>

#endif

/* The pattern matching notation of POSIX, on UTF-8. */
#include <fnmatch.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <wctype.h>

#define CLASS_NAME_SIZE 16

/* Returns the bytes of the next character as one number. These have the order of the code points. */
static uint32_t take_character(const char **text) {
    uint32_t character = (uint8_t) * (*text)++;
    while (character >= 0xc0 && character <= 0xffffff && (**text & 0xc0) == 0x80) {
        character = character << 8 | (uint8_t) * (*text)++;
    }
    return character;
}

static uint32_t take_literal(const char **pattern) {
    if ((*pattern)[0] == '\\' && (*pattern)[1] != '\0') {
        ++*pattern;
    }
    return take_character(pattern);
}

/* Takes a character, a range or a class such as [:digit:], and returns whether it matches. Classes cover only ASCII. */
static bool take_member(const char **pattern, uint32_t character) {
    char name[CLASS_NAME_SIZE];
    int size = 0;
    if (sscanf(*pattern, "[:%15[a-z]:]%n", name, &size) == 1 && size > 0) {
        *pattern += size;
        return character < 0x80 && iswctype((wint_t)character, wctype(name));
    }
    const uint32_t first = take_literal(pattern);
    if ((*pattern)[0] != '-' || (*pattern)[1] == ']' || (*pattern)[1] == '\0') {
        return character == first;
    }
    ++*pattern;
    const uint32_t last = take_literal(pattern);
    return character >= first && character <= last;
}

/* A bracket that is never closed stands for itself. */
static bool take_set(const char **pattern, uint32_t character) {
    const char *at = ++*pattern;
    const bool is_negated = *at == '!' || *at == '^';
    bool is_member = false;
    at += is_negated;
    do {
        if (*at == '\0') {
            return character == '[';
        }
        is_member |= take_member(&at, character);
    } while (*at != ']');
    *pattern = at + 1;
    return is_member != is_negated;
}

static bool take_element(const char **pattern, uint32_t character) {
    if (**pattern == '\0' || strcmp(*pattern, "\\") == 0) {
        return false;
    }
    if (**pattern == '?') {
        ++*pattern;
        return true;
    }
    if (**pattern == '[') {
        return take_set(pattern, character);
    }
    return take_literal(pattern) == character;
}

/* After a mismatch, only the last star takes another character, so the time is at most quadratic. */
int fnmatch(const char *pattern, const char *name, int flags) {
    const char *after_star = NULL, *unmatched = NULL;
    (void)flags;
    while (*name != '\0') {
        if (*pattern == '*') {
            after_star = ++pattern;
            unmatched = name;
        } else if (!take_element(&pattern, take_character(&name))) {
            if (!after_star) {
                return FNM_NOMATCH;
            }
            (void)take_character(&unmatched);
            pattern = after_star;
            name = unmatched;
        }
    }
    return pattern[strspn(pattern, "*")] == '\0' ? 0 : FNM_NOMATCH;
}

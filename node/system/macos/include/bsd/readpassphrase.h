/* macOS has this function of libbsd itself, but zig's copy of its headers omits it. */
#include <stddef.h>

#define RPP_ECHO_OFF 0

char *readpassphrase(const char *prompt, char *out, size_t size, int flags);

/* The limits of paths, in bytes of UTF-8. The compiler's <limits.h> includes itself, so this header has no guard. */
#include_next <limits.h>

#undef PATH_MAX
#define PATH_MAX 4096
#define NAME_MAX 255
#define HOST_NAME_MAX 255
#define PIPE_BUF 4096

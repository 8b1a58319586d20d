/* macOS has this header of libbsd itself. */
#include <sys/queue.h>

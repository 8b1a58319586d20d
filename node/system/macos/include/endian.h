/* macOS is little-endian. */
#ifndef le32toh
#define le32toh(number) (number)
#define le64toh(number) (number)
#endif

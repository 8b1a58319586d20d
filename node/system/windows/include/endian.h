/* Windows is little-endian. */
#ifndef SHOAL_WINDOWS_ENDIAN_H
#define SHOAL_WINDOWS_ENDIAN_H

#define le32toh(number) (number)
#define le64toh(number) (number)

#endif

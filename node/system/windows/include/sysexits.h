/* The exit status for a wrong configuration. */
#ifndef SHOAL_WINDOWS_SYSEXITS_H
#define SHOAL_WINDOWS_SYSEXITS_H

#define EX_CONFIG 78

#endif

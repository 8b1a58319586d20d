# Shoal reads LMDB's pages itself (pages.c) and knows only the page format of LMDB 0.9. Development snapshots of
# LMDB 1.0 report themselves as 0.9.90. format.c applies the same limits to the library that is loaded at run time.
if(LMDB_VERSION VERSION_LESS 0.9 OR LMDB_VERSION VERSION_GREATER_EQUAL 0.9.90)
  message(FATAL_ERROR "LMDB ${LMDB_VERSION} is not supported: its page format differs from that of LMDB 0.9. "
    "Install LMDB 0.9 (Debian: liblmdb-dev), and set PKG_CONFIG_PATH if both versions are installed.")
endif()

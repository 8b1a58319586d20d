# Shoal reads LMDB's pages itself (pages.c) and knows only the page format of LMDB 0.9. Development snapshots of
# LMDB 1.0 report themselves as 0.9.90. format.c applies the same limits to the library that is loaded at run time.
if(on_linux)
  if(LMDB_VERSION VERSION_LESS 0.9 OR LMDB_VERSION VERSION_GREATER_EQUAL 0.9.90)
    message(FATAL_ERROR "LMDB ${LMDB_VERSION} is not supported: its page format differs from that of LMDB 0.9. "
      "Install LMDB 0.9 (Debian: liblmdb-dev), and set PKG_CONFIG_PATH if both versions are installed.")
  endif()
  return()
endif()

# On other systems, a packaged LMDB would lose commits in a power cut. The patch gives the reasons.
if(NOT EXISTS "${SHOAL_LMDB_SOURCE}/mdb.c")
  message(FATAL_ERROR "Set SHOAL_LMDB_SOURCE to the folder libraries/liblmdb in the source of LMDB 0.9.24.")
endif()
set(patch ${CMAKE_SOURCE_DIR}/node/system/lmdb.patch)
add_custom_command(OUTPUT mdb.c COMMAND patch -s -F 0 -o mdb.c -i ${patch} ${SHOAL_LMDB_SOURCE}/mdb.c DEPENDS ${patch} VERBATIM)
add_library(patched_lmdb STATIC ${CMAKE_BINARY_DIR}/mdb.c ${SHOAL_LMDB_SOURCE}/midl.c)
# It uses the system's own headers, without the additions of node/system.
set_target_properties(patched_lmdb PROPERTIES INCLUDE_DIRECTORIES ${SHOAL_LMDB_SOURCE} C_EXTENSIONS ON COMPILE_OPTIONS -UNDEBUG)
if(NOT TARGET PkgConfig::LMDB)
  add_library(PkgConfig::LMDB INTERFACE IMPORTED)
endif()
set_target_properties(PkgConfig::LMDB PROPERTIES INTERFACE_LINK_LIBRARIES patched_lmdb INTERFACE_INCLUDE_DIRECTORIES ${SHOAL_LMDB_SOURCE})

# Cross-builds for Windows on Debian. The first configuration installs the libraries into a cache that all trees share.
set(CMAKE_SYSTEM_NAME Windows)
set(CMAKE_SYSTEM_PROCESSOR x86_64)
set(CMAKE_C_COMPILER x86_64-w64-mingw32-gcc-posix)
set(CMAKE_RC_COMPILER x86_64-w64-mingw32-windres)

execute_process(COMMAND sh ${CMAKE_CURRENT_LIST_DIR}/libraries.sh OUTPUT_VARIABLE SHOAL_WINDOWS_PREFIX
                OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
set(CMAKE_C_FLAGS_INIT -specs=${SHOAL_WINDOWS_PREFIX}/ucrt.specs)
set(ENV{PKG_CONFIG_LIBDIR} ${SHOAL_WINDOWS_PREFIX}/lib/pkgconfig)
set(CMAKE_PREFIX_PATH ${SHOAL_WINDOWS_PREFIX})
set(SHOAL_LMDB_SOURCE ${SHOAL_WINDOWS_PREFIX}/src/lmdb/libraries/liblmdb)

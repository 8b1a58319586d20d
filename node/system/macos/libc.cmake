# Gives every source the additions of include/additions.h, and every program the functions of libc/.
include_directories(SYSTEM ${CMAKE_CURRENT_LIST_DIR}/include)
get_filename_component(uthash_directory ${UTHASH_HEADER} DIRECTORY)
include_directories(SYSTEM ${uthash_directory})
add_compile_definitions(_DARWIN_C_SOURCE)
target_compile_options(shoal_options INTERFACE "SHELL:-include additions.h")

add_library(shoal_libc STATIC ${CMAKE_CURRENT_LIST_DIR}/libc/additions.c)
target_compile_options(shoal_libc PRIVATE -Wall -Wextra -Wmissing-prototypes $<$<BOOL:${SHOAL_WERROR}>:-Werror>)
target_link_libraries(shoal_options INTERFACE shoal_libc iconv)
if(NOT BSD_FOUND) # The system has these functions itself.
  add_library(PkgConfig::BSD INTERFACE IMPORTED)
endif()

# dlopen searches here for the libraries that are loaded on demand.
if(NOT CMAKE_INSTALL_RPATH)
  set(CMAKE_INSTALL_RPATH ${OPENSSL_LIBDIR} ${MICROHTTPD_LIBDIR} ${GNUTLS_LIBDIR} ${ARCHIVE_LIBDIR} ${CURL_LIBDIR})
endif()
list(APPEND CMAKE_INSTALL_RPATH /usr/lib)
set(CMAKE_BUILD_RPATH ${CMAKE_INSTALL_RPATH})

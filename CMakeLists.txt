cmake_minimum_required(VERSION 3.22)

# The library's version macros are the source of the project's version.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS cli/lib/shoal_core.h)
file(STRINGS cli/lib/shoal_core.h version REGEX "^#define SHOAL_VERSION_(MAJOR|MINOR|PATCH) ")
string(REGEX MATCHALL "[0-9]+" version "${version}")
list(JOIN version . version)
project(shoal VERSION ${version} LANGUAGES C)

# Shoal maps whole databases into memory, and uses Linux system calls for its journal, locks and limits.
if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux" OR NOT CMAKE_SIZEOF_VOID_P EQUAL 8)
  math(EXPR bits "8 * ${CMAKE_SIZEOF_VOID_P}")
  message(FATAL_ERROR "shoal runs on 64-bit Linux; this is ${bits}-bit ${CMAKE_SYSTEM_NAME}")
endif()

set(CMAKE_C_STANDARD 17)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()
# A tree keeps its first launcher. Otherwise, a ccache that is installed later would make it compile everything again.
set(CMAKE_C_COMPILER_LAUNCHER "" CACHE STRING "A program that runs the compiler, such as ccache")

option(SHOAL_WERROR "Treat compiler warnings as errors" OFF)
option(SHOAL_FUZZ "Build the fuzzers (needs clang)" OFF)
option(SHOAL_COVERAGE "Count the lines and branches of node/ that run" OFF)
option(SHOAL_REQUIRE_TESTS "Fail if the tests cannot be built" OFF)
set(SHOAL_SANITIZE "" CACHE STRING "Sanitizers, as for -fsanitize= (address,undefined or thread)")

include(GNUInstallDirs)
find_package(Threads REQUIRED)
include(cli/dependencies.cmake)
shoal_find_library(SODIUM libsodium libsodium-dev)
shoal_find_library(UV libuv libuv1-dev)
shoal_find_library(ISAL libisal libisal-dev)
shoal_find_library(CBOR libcbor libcbor-dev)
shoal_find_library(BSD libbsd libbsd-dev)
shoal_find_library(OPENSSL libcrypto>=3 libssl-dev) # headers only: it is loaded when it is needed
find_file(UTHASH_HEADER uthash.h)
shoal_note_file(UTHASH "${UTHASH_HEADER}" "uthash (Debian: uthash-dev)")
set(required SODIUM UV ISAL CBOR BSD OPENSSL UTHASH)

if(NOT SKBUILD) # The wheel of cli/python has only the client library.
  shoal_find_library(LMDB lmdb liblmdb-dev)
  shoal_find_library(ZSTD libzstd libzstd-dev)
  shoal_find_library(CARES libcares libc-ares-dev)
  shoal_find_library(JANSSON jansson libjansson-dev)
  shoal_find_library(UTF8PROC libutf8proc libutf8proc-dev)
  list(APPEND required LMDB ZSTD CARES JANSSON UTF8PROC)

  file(GLOB cli_sources CONFIGURE_DEPENDS cli/*.c cli/*/*.c cli/gateways/*/*.c cli/gateways/*/*/*.c)
  list(FILTER cli_sources EXCLUDE REGEX "/cli/(main\\.c$|lib/|python/)")
  include(cli/parts.cmake)
endif()

# Only the tests need cmocka. A test run requires it, so that it cannot pass with no tests.
shoal_find_library(CMOCKA cmocka libcmocka-dev)
if(SHOAL_REQUIRE_TESTS)
  list(APPEND required CMOCKA)
endif()
shoal_require(${required})

add_library(shoal_options INTERFACE)
target_include_directories(shoal_options INTERFACE ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_definitions(shoal_options INTERFACE _GNU_SOURCE SHOAL_VERSION="${PROJECT_VERSION}")
target_compile_options(shoal_options INTERFACE -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes
  -Wpointer-arith -Wcast-qual -Wvla -Wformat=2 -Wmissing-format-attribute -Wundef -Wwrite-strings -fno-common
  -fstack-protector-strong)
if(SHOAL_WERROR)
  target_compile_options(shoal_options INTERFACE -Werror)
endif()
if(SHOAL_SANITIZE)
  target_compile_options(shoal_options INTERFACE -fsanitize=${SHOAL_SANITIZE} -fno-omit-frame-pointer
    -fno-sanitize-recover=all)
  target_link_options(shoal_options INTERFACE -fsanitize=${SHOAL_SANITIZE})
endif()
# Exploit mitigations, checked by tests/lint/hardening.sh. Sanitizer builds have their own checks and omit them.
if(NOT SHOAL_SANITIZE AND NOT SHOAL_FUZZ)
  target_link_options(shoal_options INTERFACE $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-pie>
    -Wl,-z,relro -Wl,-z,now -Wl,-z,noexecstack)
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT SHOAL_SANITIZE AND NOT SHOAL_FUZZ)
  include(CheckCCompilerFlag)
  set(fortify 2)
  if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 12)
    set(fortify 3)
  endif()
  target_compile_options(shoal_options INTERFACE -fPIC -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=${fortify})
  # Assertions name their file relative to the source tree, so the program does not depend on where it was built.
  target_compile_options(shoal_options INTERFACE -ffile-prefix-map=${CMAKE_CURRENT_SOURCE_DIR}/=)
  foreach(flag -fstack-clash-protection -fcf-protection=full -mbranch-protection=standard)
    string(MAKE_C_IDENTIFIER "SHOAL_HAS${flag}" has)
    check_c_compiler_flag(${flag} ${has})
    if(${has})
      target_compile_options(shoal_options INTERFACE ${flag})
    endif()
  endforeach()
endif()
if(SHOAL_FUZZ)
  target_compile_options(shoal_options INTERFACE -fsanitize=fuzzer-no-link)
endif()
if(SHOAL_COVERAGE)
  file(GLOB_RECURSE counted CONFIGURE_DEPENDS node/*.c)
  set_source_files_properties(${counted} PROPERTIES COMPILE_OPTIONS --coverage)
  list(FILTER counted INCLUDE REGEX "/node/(store|uv)/") # Atomic counters are slow, so only these threads get them.
  set_property(SOURCE ${counted} APPEND PROPERTY COMPILE_OPTIONS -fprofile-update=atomic)
  target_link_options(shoal_options INTERFACE --coverage)
endif()

# One static library per folder. Includes are relative to the top of the tree, and tests/lint/includes.sh checks which
# folder may include which. A folder that ends with "/**" includes its subfolders.
function(shoal_library name folder)
  if(folder MATCHES "(.*)/\\*\\*$")
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${CMAKE_MATCH_1}/*.c)
  else()
    file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/*.c)
  endif()
  list(FILTER sources EXCLUDE REGEX "/main\\.c$")
  if(sources)
    add_library(${name} STATIC ${sources})
    target_link_libraries(${name} PUBLIC ${ARGN} PRIVATE shoal_options)
  else()
    add_library(${name} INTERFACE)
    target_link_libraries(${name} INTERFACE ${ARGN})
  endif()
endfunction()

shoal_library(shoal_crypto crypto PkgConfig::SODIUM ${CMAKE_DL_LIBS})
target_include_directories(shoal_crypto SYSTEM PRIVATE ${OPENSSL_INCLUDE_DIRS})
shoal_library(shoal_dht dht shoal_crypto)
shoal_library(shoal_base node/base shoal_crypto PkgConfig::CBOR PkgConfig::BSD PkgConfig::ISAL)
shoal_library(shoal_raft node/raft shoal_base)
shoal_library(shoal_wire node/wire shoal_base shoal_raft shoal_dht)
shoal_library(shoal_system node/system shoal_crypto)
include(node/system/forms.cmake)
shoal_library(shoal_text node/text shoal_system)
shoal_library(shoal_client cli/lib/core shoal_wire)
shoal_library(shoal_jobs cli/jobs/scheduler shoal_client)
shoal_library(shoal_mount cli/lib/mount shoal_client)
shoal_library(shoal_lib cli/lib shoal_jobs shoal_mount shoal_text PkgConfig::UV Threads::Threads)
include(cli/lib/export/shared.cmake)

# The wheel of cli/python needs nothing below this point.
if(SKBUILD)
  install(FILES $<TARGET_FILE:shoal_shared> DESTINATION shoal RENAME $<TARGET_SONAME_FILE_NAME:shoal_shared>)
  return()
endif()

include(node/store/lmdb.cmake)
# The pkg-config file of utf8proc defines UTF8PROC_EXPORTS, which is meant for building the library itself.
set_property(TARGET PkgConfig::UTF8PROC PROPERTY INTERFACE_COMPILE_OPTIONS "")

shoal_library(shoal_port node/port)
shoal_library(shoal_store node/store/** shoal_base shoal_system PkgConfig::LMDB PkgConfig::ISAL PkgConfig::ZSTD)
shoal_library(shoal_machine node/machine/** shoal_wire shoal_store)
shoal_library(shoal_peers node/peers shoal_wire shoal_port)
shoal_library(shoal_groups node/groups/** shoal_peers shoal_machine)
shoal_library(shoal_txns node/txns shoal_groups)
shoal_library(shoal_chunks node/chunks shoal_groups)
shoal_library(shoal_files node/files shoal_chunks shoal_txns)
shoal_library(shoal_members node/swarm shoal_chunks)
shoal_library(shoal_spaces node/spaces shoal_txns)
shoal_library(shoal_fs node/fs shoal_files shoal_spaces)
shoal_library(shoal_service node/service shoal_fs shoal_members)
shoal_library(shoal_node node/runtime shoal_service)
shoal_library(shoal_recovery node/recovery shoal_node)
shoal_library(shoal_uv node/uv shoal_port shoal_store shoal_node shoal_system PkgConfig::UV PkgConfig::CARES Threads::Threads)
shoal_library(shoal_daemon node/daemon shoal_node shoal_text)
shoal_library(shoal_import node/daemon/import shoal_store shoal_dht shoal_system)
# Runs on the real or the simulated ports, whichever the program links.
shoal_library(shoal_station simnet/station shoal_peers)
shoal_library(shoal_world simnet/world shoal_recovery shoal_jobs shoal_mount)
shoal_library(shoal_judges simnet/judges shoal_world)
shoal_library(shoal_swarm simnet/swarm shoal_judges shoal_station)
shoal_library(shoal_faults simnet/faults shoal_swarm)
shoal_library(shoal_runner simnet/runner shoal_faults)
shoal_library(shoal_disasters simnet/disasters shoal_runner)
shoal_library(shoal_scenarios simnet/scenarios shoal_disasters)
foreach(library shoal_disasters shoal_scenarios) # These only direct a run, and take longer to optimize than to run.
  target_compile_options(${library} PRIVATE $<$<CONFIG:Release>:-O1>)
endforeach()

# The program. Everything except main.c is also a library, so that tests can link it.
add_library(shoal_cli STATIC ${cli_sources})
target_link_libraries(shoal_cli PUBLIC shoal_lib shoal_daemon shoal_recovery shoal_uv shoal_import
                      PRIVATE shoal_options PkgConfig::JANSSON PkgConfig::UTF8PROC)
target_include_directories(shoal_cli SYSTEM PRIVATE ${CURL_INCLUDE_DIRS} ${MICROHTTPD_INCLUDE_DIRS} ${OPENSSL_INCLUDE_DIRS}
                           ${FUSE_INCLUDE_DIRS} ${ARCHIVE_INCLUDE_DIRS} ${NGHTTP2_INCLUDE_DIRS} ${LDNS_INCLUDE_DIRS}
                           ${GNUTLS_INCLUDE_DIRS})
include(cli/source_commit.cmake)
if("EXPAT" IN_LIST required)
  target_link_libraries(shoal_cli PRIVATE PkgConfig::EXPAT)
endif()
if("WEB" IN_LIST present_parts)
  include(cli/gateways/web/assets.cmake)
endif()
if("ETCD" IN_LIST present_parts)
  include(cli/gateways/etcd/schema.cmake)
endif()
add_executable(shoal cli/main.c)
target_link_libraries(shoal PRIVATE shoal_cli shoal_options)

# `product` builds every file that is installed, and no test. A generated file adds its target with add_dependencies().
add_custom_target(product ALL)
add_dependencies(product shoal)
include(cli/reference/reference.cmake)
include(cli/lib/export/library.cmake)

include(cli/packaging/install.cmake)

# The simulator runs whole swarms under faults, from seeds. It is not installed.
add_executable(shoal-simnet simnet/main.c)
target_link_libraries(shoal-simnet PRIVATE shoal_scenarios shoal_options)

if(CMOCKA_FOUND)
  include(tests/tests.cmake)
else()
  message(STATUS "cmocka is not installed: building without the tests")
endif()

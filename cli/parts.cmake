# The optional parts of the program. This file removes the absent ones from `cli_sources`, and sets `present_parts` and
# `absent_parts`. No source tests for a part with the preprocessor: a stand-in takes the place of each absent command.
set(SHOAL_PARTS AUTO CACHE STRING "Build the optional parts: ON, OFF, or AUTO for those whose libraries are found")

shoal_find_library(EXPAT expat libexpat1-dev)
# Headers only: these are loaded when they are needed, so that short commands do not pay for them.
shoal_find_library(CURL libcurl libcurl4-openssl-dev)
shoal_find_library(MICROHTTPD libmicrohttpd>=0.9.71 libmicrohttpd-dev)
shoal_find_library(GNUTLS gnutls libgnutls28-dev)
shoal_find_library(NGHTTP2 libnghttp2>=1.41 libnghttp2-dev)
shoal_find_library(LDNS ldns>=1.7.1 libldns-dev)
shoal_find_library(FUSE fuse3>=3.8 libfuse3-dev)
shoal_find_library(ARCHIVE libarchive>=3.4 libarchive-dev)
shoal_find_library(MINIUPNPC miniupnpc>=2.1 libminiupnpc-dev)
find_file(NATPMP_HEADER natpmp.h) # Debian 12 has no pkg-config file for it.
shoal_note_file(NATPMP "${NATPMP_HEADER}" "libnatpmp (Debian: libnatpmp-dev)")

shoal_find_library(PROTOBUF_C libprotobuf-c>=1.3 libprotobuf-c-dev)
find_program(PROTOC_C protoc-c)
find_program(PROTOC_PLUGIN protoc-gen-c)
if(PROTOC_PLUGIN) # Newer releases deprecate protoc-c in favour of this plugin.
  find_program(PROTOC_C protoc)
endif()
shoal_note_file(PROTOC_C "${PROTOC_C}" "protoc-c (Debian: protobuf-c-compiler)")

if(DEFINED ENV{SHOAL_CHART_JS})
  set(SHOAL_CHART_JS $ENV{SHOAL_CHART_JS} CACHE FILEPATH "The dashboard's copy of Chart.js" FORCE)
endif()
set(SHOAL_CHART_JS /usr/share/javascript/chart.js/chart.min.js CACHE FILEPATH "The dashboard's copy of Chart.js")
shoal_note_file(CHART_JS "${SHOAL_CHART_JS}" "Chart.js 3 (Debian: libjs-chart.js, or set SHOAL_CHART_JS to chart.min.js)")

set(present_parts "")
set(absent_parts "")
set(absent_commands "")
set(optional_sources "")
set(wanted_sources "")

# Sets `out` to the reason why a part is left out, or to "".
function(shoal_reason_to_omit out name)
  set(setting "${SHOAL_WITH_${name}}")
  if(setting STREQUAL "")
    set(setting ${SHOAL_PARTS})
  endif()
  string(TOUPPER "${setting}" setting)
  shoal_list_missing(missing ${ARGN})
  list(JOIN missing ", " missing)
  if(part_LINUX_ONLY AND NOT on_linux)
    set(${out} "it needs Linux" PARENT_SCOPE)
  elseif(NOT setting)
    set(${out} "it is switched off" PARENT_SCOPE)
  elseif(setting STREQUAL "AUTO" AND missing)
    set(${out} "it needs ${missing}" PARENT_SCOPE)
  else()
    set(${out} "" PARENT_SCOPE)
  endif()
endfunction()

# Sets `out` to the steps that add a part to the program.
function(shoal_part_remedy out name)
  shoal_list_missing(needs ${ARGN})
  if(NOT needs)
    foreach(need ${ARGN})
      list(APPEND needs "${${need}_TITLE}")
    endforeach()
  endif()
  list(JOIN needs ", " needs)
  set(remedy "build it with -DSHOAL_WITH_${name}=ON")
  if(needs)
    string(APPEND remedy ", which needs ${needs}")
  endif()
  set(${out} "${remedy}" PARENT_SCOPE)
endfunction()

# The first reason to refuse a command holds.
macro(shoal_refuse message)
  foreach(command ${ARGN})
    string(REPLACE _ - typed ${command})
    if(NOT absent_commands MATCHES "[(]${command},")
      string(APPEND absent_commands "CLI_ABSENT_COMMAND(${command}, \"${typed}\", \"${message}\");\n")
    endif()
  endforeach()
endmacro()

# SOURCES are patterns below cli/. Parts may share them; a source is compiled if any present part lists it.
macro(shoal_part name title)
  cmake_parse_arguments(part LINUX_ONLY "" "COMMANDS;NEEDS;SOURCES" ${ARGN})
  set(SHOAL_WITH_${name} "" CACHE STRING "Build ${title}: ON, OFF or AUTO; empty to follow SHOAL_PARTS")
  list(TRANSFORM part_COMMANDS REPLACE "(.+)" "cmd/\\1.c" OUTPUT_VARIABLE patterns)
  list(APPEND patterns ${part_SOURCES})
  list(TRANSFORM patterns PREPEND cli/)
  file(GLOB part_sources ${patterns})
  list(APPEND optional_sources ${part_sources})

  shoal_reason_to_omit(reason ${name} ${part_NEEDS})
  if(reason)
    message(STATUS "Leaving out ${title} (SHOAL_WITH_${name}): ${reason}")
    list(APPEND absent_parts ${name})
    shoal_part_remedy(remedy ${name} ${part_NEEDS})
    set(absence_${name} "this program was built without ${title}; ${remedy}")
    if(part_LINUX_ONLY AND NOT on_linux)
      set(absence_${name} "${needs_linux}")
    endif()
    shoal_refuse("${absence_${name}}" ${part_COMMANDS})
  else()
    list(APPEND present_parts ${name})
    list(APPEND required ${part_NEEDS})
    list(APPEND wanted_sources ${part_sources})
  endif()
endmacro()

if(on_linux)
  list(FILTER cli_sources EXCLUDE REGEX "/cli/(cmd/absent/linux|sync/watch/follow_events)\\.c$")
else()
  set(needs_linux "this command needs Linux; see macos-windows.md in the manual")
  set(linux_commands serve setup lock semaphore elect barrier queue service reclaim rescue import)
  shoal_refuse("${needs_linux}" ${linux_commands})
  list(JOIN linux_commands "|" names)
  file(GLOB linux_sources cli/proc/*.c cli/cmd/serve/*.c cli/jobs/*.c cli/jobs/*/*.c cli/daemon/setup*.c cli/daemon/import*.c
       cli/recovery/rescue*.c cli/recovery/reclaim/*.c cli/coord/lock_*.c cli/coord/health_check.c cli/coord/registration.c
       cli/coord/service_record.c cli/sync/watch/follow_directory.c cli/tree/disk/piped_input.c)
  # The dashboard shows jobs, and put takes a fence.
  list(FILTER linux_sources EXCLUDE REGEX "/(agent_admin|input_pin|job_print|log_format|log_reader|lock_fence)\\.c$")
  list(REMOVE_ITEM cli_sources ${linux_sources})
  list(FILTER cli_sources EXCLUDE REGEX "/cli/cmd/(${names})\\.c$")
endif()

set(http_needs MICROHTTPD GNUTLS)
set(s3_needs ${http_needs} EXPAT CURL)
set(jobs_sources jobs/*.c jobs/agent/*.c jobs/runner/*.c jobs/submit/*.c)
set(s3_sources gateways/http/*.c gateways/stop/*.c gateways/s3/*.c gateways/s3/*/*.c curl/libcurl.c)

shoal_part(MOUNT "the mount" LINUX_ONLY COMMANDS mount NEEDS FUSE SOURCES gateways/mount/*.c)
shoal_part(JOBS "jobs" LINUX_ONLY COMMANDS run job agent SOURCES ${jobs_sources})
shoal_part(S3 "the S3 gateway" COMMANDS s3 key sse_key notifications serve NEEDS ${s3_needs}
           SOURCES ${s3_sources} cmd/serve/*.c)
shoal_part(WEB "the dashboard" COMMANDS web share NEEDS ${s3_needs} ARCHIVE CHART_JS
           SOURCES gateways/web/*.c ${s3_sources} ${jobs_sources})
shoal_part(ETCD "the etcd gateway" LINUX_ONLY COMMANDS etcd NEEDS ${http_needs} NGHTTP2 PROTOBUF_C PROTOC_C
           SOURCES gateways/etcd/*.c gateways/etcd/grpc/*.c gateways/http/*.c gateways/stop/*.c)
shoal_part(DNS "the DNS gateway" LINUX_ONLY COMMANDS dns NEEDS ${http_needs} LDNS SOURCES gateways/dns/*.c gateways/http/*.c)
shoal_part(ROUTER "--advertise router" LINUX_ONLY NEEDS MINIUPNPC NATPMP SOURCES router/*.c)
if("S3" IN_LIST present_parts)
  set(SHOAL_WITH_HTTP ON) # for `shoal serve check`
endif()
shoal_part(HTTP "HTTP checks and --metrics-listen" NEEDS ${http_needs} CURL
           SOURCES gateways/http/*.c coord/http_check.c curl/libcurl.c)

# Every build can merge the S3 keys of a backup, and take their rights on a bucket that it removes.
file(GLOB key_sources cli/gateways/s3/auth/access_key.c cli/gateways/s3/auth/key_admin.c cli/gateways/http/arena.c
     cli/gateways/http/encoding.c cli/gateways/s3/auth/grant_sweep.c cli/gateways/s3/buckets/existence.c)
list(REMOVE_ITEM optional_sources ${wanted_sources} ${key_sources})
list(REMOVE_ITEM cli_sources ${optional_sources})

if("HTTP" IN_LIST present_parts)
  list(FILTER cli_sources EXCLUDE REGEX "/cli/cmd/absent/http\\.c$")
else()
  list(FILTER cli_sources EXCLUDE REGEX "/cli/gateways/http/metrics_server\\.c$")
endif()
if("ROUTER" IN_LIST present_parts)
  list(FILTER cli_sources EXCLUDE REGEX "/cli/cmd/absent/router\\.c$")
endif()
if("S3" IN_LIST present_parts OR "WEB" IN_LIST present_parts)
  list(FILTER cli_sources EXCLUDE REGEX "/cli/cmd/absent/s3\\.c$")
endif()
if(absent_parts)
  configure_file(cli/cmd/absent/parts.c.in generated/absent_parts.c @ONLY)
  list(APPEND cli_sources ${CMAKE_BINARY_DIR}/generated/absent_parts.c)
endif()

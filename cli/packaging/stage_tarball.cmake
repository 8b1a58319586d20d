# CPack runs this script on the staged tarball. It adds the shared libraries, and the licence and version of every library.
cmake_policy(VERSION 3.22)
set(lib ${CPACK_TEMPORARY_DIRECTORY}/lib/shoal)
set(licences ${CPACK_TEMPORARY_DIRECTORY}/share/doc/shoal/licences)
set(system ${CPACK_SHOAL_SYSROOT}/usr/lib/${CPACK_SHOAL_TRIPLET})

function(capture out)
  execute_process(COMMAND ${ARGN} OUTPUT_VARIABLE output COMMAND_ERROR_IS_FATAL ANY)
  set(${out} "${output}" PARENT_SCOPE)
endfunction()

# Copies libraries into `directory`, and those that they need into `needed_directory`. Each is copied only once.
function(add_libraries directory needed_directory)
  foreach(name ${ARGN})
    unset(path)
    find_file(path ${name} PATHS ${system} ${CPACK_SHOAL_SYSROOT}/lib/${CPACK_SHOAL_TRIPLET} NO_DEFAULT_PATH NO_CACHE REQUIRED)
    get_property(added GLOBAL PROPERTY added)
    if(name IN_LIST added)
      continue()
    endif()
    set_property(GLOBAL APPEND PROPERTY added ${name})

    capture(headers ${CPACK_SHOAL_OBJDUMP} -p ${path})
    string(REGEX MATCH "SONAME +([^\n]+)" soname "${headers}")
    file(MAKE_DIRECTORY ${directory})
    file(COPY_FILE ${path} ${directory}/${CMAKE_MATCH_1})
    string(REGEX MATCHALL "NEEDED +[^\n]+" needed "${headers}")
    list(TRANSFORM needed REPLACE "NEEDED +" "")
    add_libraries(${needed_directory} ${needed_directory} ${needed})
  endforeach()
endfunction()

# Copies the copyright file of a Debian package, and the common licences that it refers to.
function(add_licence package)
  file(READ /usr/share/doc/${package}/copyright text)
  file(WRITE ${licences}/${package}.txt "${text}")
  string(REGEX MATCHALL "/usr/share/common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]" common "${text}")
  foreach(licence ${common})
    if(EXISTS ${licence})
      file(COPY ${licence} DESTINATION ${licences} FOLLOW_SYMLINK_CHAIN)
    endif()
  endforeach()
endfunction()

# The system's NSS modules and libarchive may need any part of glibc, and all parts must have the same version.
add_libraries(${lib}/glibc ${lib}/glibc libc.so.6 libm.so.6 libresolv.so.2 libpthread.so.0 libdl.so.2 librt.so.1
              libutil.so.1 libnsl.so.1 libnss_compat.so.2)
file(GLOB loader ${lib}/glibc/ld*)
file(RENAME ${loader} ${lib}/glibc/shoal)
file(COPY ${system}/gconv/UTF-16.so ${system}/gconv/UTF-32.so DESTINATION ${lib}/glibc)
capture(converters grep -E "UTF-16|UTF-32" ${system}/gconv/gconv-modules)
file(WRITE ${lib}/glibc/gconv-modules "${converters}")
file(COPY /usr/lib/locale/C.utf8/LC_CTYPE DESTINATION ${lib}/glibc/C.utf8)

list(TRANSFORM CPACK_SHOAL_LIBRARIES REPLACE ".*/" "" OUTPUT_VARIABLE linked)
set(shared ${linked})
list(FILTER shared EXCLUDE REGEX "\\.a$")
add_libraries(${lib} ${lib}/fallback ${shared} libmicrohttpd.so.12)
add_libraries(${lib}/fallback ${lib}/fallback libcrypto.so.3 libcurl.so.4 libldns.so.3 libnghttp2.so.14 libfuse3.so
              libminiupnpc.so libnatpmp.so.1)

# dpkg knows a library below either /lib or /usr/lib.
get_property(patterns GLOBAL PROPERTY added)
list(APPEND patterns ${linked})
list(FILTER patterns EXCLUDE REGEX "^ld")
list(TRANSFORM patterns PREPEND "*/lib/*-linux-gnu/")
capture(owners dpkg-query --search ${patterns} /usr/include/uthash.h)
string(REGEX REPLACE ":[^\n]*\n" ";" packages "${owners}")
list(REMOVE_DUPLICATES packages)
foreach(package ${packages})
  add_licence(${package})
endforeach()
execute_process(COMMAND dpkg-query --show [[--showformat=${source:Package}=${source:Version}\n]] ${packages}
                COMMAND sort -u OUTPUT_FILE ${licences}/SOURCES COMMAND_ERROR_IS_FATAL ANY)

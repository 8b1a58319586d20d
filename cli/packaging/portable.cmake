# shoal-portable is the program in the tarball. Except for its HTTP servers, it needs only the system's C library.
#
# Every other library is linked statically if its static archive is installed. Debian has none for libcbor and ISA-L,
# so the tarball carries their shared objects in lib/shoal, where the program finds them through its RUNPATH. Either
# way the code is the distribution's own build, and packaging needs no download.

# Appends the project's libraries below `target` to portable_targets, and the foreign ones to portable_names.
function(shoal_collect_libraries target)
  get_target_property(dependencies ${target} INTERFACE_LINK_LIBRARIES)
  get_target_property(type ${target} TYPE)
  if(type STREQUAL "STATIC_LIBRARY")
    set_property(GLOBAL APPEND PROPERTY portable_targets ${target})
  endif()
  foreach(dependency ${dependencies})
    string(REGEX REPLACE "^\\$<LINK_ONLY:(.*)>$" "\\1" dependency ${dependency})
    get_property(seen GLOBAL PROPERTY portable_targets)
    if(dependency MATCHES "^PkgConfig::(.*)")
      set_property(GLOBAL APPEND PROPERTY portable_names ${${CMAKE_MATCH_1}_STATIC_LIBRARIES})
    elseif(dependency MATCHES "^shoal_" AND NOT dependency IN_LIST seen)
      shoal_collect_libraries(${dependency})
    endif()
  endforeach()
endfunction()

shoal_collect_libraries(shoal_cli)
get_property(portable_targets GLOBAL PROPERTY portable_targets)
get_property(portable_names GLOBAL PROPERTY portable_names)
list(REMOVE_DUPLICATES portable_names)
list(REMOVE_ITEM portable_names pthread dl rt m) # parts of the C library

set(portable_libraries "")
foreach(name ${portable_names})
  find_library(SHOAL_PORTABLE_${name} NAMES lib${name}.a lib${name}_a.a ${name} REQUIRED)
  mark_as_advanced(SHOAL_PORTABLE_${name})
  list(APPEND portable_libraries ${SHOAL_PORTABLE_${name}})
endforeach()

# The S3 gateway loads this one at run time, together with the system's GnuTLS and libcrypto. Those two are not carried,
# so that they get the system's security updates.
find_library(SHOAL_PORTABLE_microhttpd NAMES libmicrohttpd.so REQUIRED)
mark_as_advanced(SHOAL_PORTABLE_microhttpd)

add_executable(shoal-portable EXCLUDE_FROM_ALL cli/main.c)
add_dependencies(shoal-portable ${portable_targets})
list(TRANSFORM portable_targets REPLACE "(.+)" "$<TARGET_FILE:\\1>" OUTPUT_VARIABLE portable_archives)
target_link_libraries(shoal-portable PRIVATE shoal_options -Wl,--start-group ${portable_archives} ${portable_libraries}
                      -Wl,--end-group Threads::Threads m ${CMAKE_DL_LIBS})
set_target_properties(shoal-portable PROPERTIES OUTPUT_NAME shoal RUNTIME_OUTPUT_DIRECTORY ${packaging_out}/portable
                      INSTALL_RPATH "$ORIGIN/../lib/shoal" BUILD_WITH_INSTALL_RPATH ON)
install(TARGETS shoal-portable RUNTIME DESTINATION bin COMPONENT portable EXCLUDE_FROM_ALL)
install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT portable EXCLUDE_FROM_ALL)

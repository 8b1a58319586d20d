# shoal-portable is the program in the tarball, and shoal-launcher starts it; see README.md.
#
# A library is linked statically if its static archive is installed. Debian has none for libcbor and ISA-L. Either way
# the code is the distribution's own build, and packaging needs no download.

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
  find_library(SHOAL_PORTABLE_${name} NAMES lib${name}.a lib${name}_a.a ${name})
  mark_as_advanced(SHOAL_PORTABLE_${name})
  if(SHOAL_PORTABLE_${name})
    list(APPEND portable_libraries ${SHOAL_PORTABLE_${name}})
  else() # Only the tarball needs it, so only that link fails.
    list(APPEND portable_libraries -l${name})
  endif()
endforeach()

add_executable(shoal-launcher EXCLUDE_FROM_ALL ${packaging}/tarball/launcher.c cli/proc/tarball.c)
target_link_libraries(shoal-launcher PRIVATE shoal_options -static-pie)
set_target_properties(shoal-launcher PROPERTIES OUTPUT_NAME shoal RUNTIME_OUTPUT_DIRECTORY ${packaging_out}/launcher)

add_executable(shoal-portable EXCLUDE_FROM_ALL cli/main.c ${packaging}/tarball/glibc_files.c)
add_dependencies(shoal-portable shoal-launcher ${portable_targets})
list(TRANSFORM portable_targets REPLACE "(.+)" "$<TARGET_FILE:\\1>" OUTPUT_VARIABLE portable_archives)
target_link_libraries(shoal-portable PRIVATE shoal_options -Wl,--start-group ${portable_archives} ${portable_libraries}
                      -Wl,--end-group Threads::Threads m ${CMAKE_DL_LIBS})
# An RPATH, unlike a RUNPATH, also applies to the dependencies of libraries. It replaces the default directories, in which
# the tarball's loader would find the libraries of a musl system.
set(portable_rpath $ORIGIN /lib/${CMAKE_LIBRARY_ARCHITECTURE} /usr/lib/${CMAKE_LIBRARY_ARCHITECTURE} /lib64 /usr/lib64 /usr/lib
    $ORIGIN/fallback)
target_link_options(shoal-portable PRIVATE LINKER:--disable-new-dtags,-z,nodefaultlib,--wrap=newlocale)
set_target_properties(shoal-portable PROPERTIES OUTPUT_NAME shoal RUNTIME_OUTPUT_DIRECTORY ${packaging_out}/portable
                      INSTALL_RPATH "${portable_rpath}" BUILD_WITH_INSTALL_RPATH ON)
install(TARGETS shoal-launcher RUNTIME DESTINATION bin COMPONENT portable EXCLUDE_FROM_ALL)
install(TARGETS shoal-portable RUNTIME DESTINATION lib/shoal COMPONENT portable EXCLUDE_FROM_ALL)
install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT portable EXCLUDE_FROM_ALL)

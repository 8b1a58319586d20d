# Gives `shoal version` the commit that it was built from: outside a git checkout, $SHOAL_COMMIT or "unknown". The build
# runs this file as a script each time, and the header changes only when the commit does.
if(CMAKE_SCRIPT_MODE_FILE)
  set(commit "$ENV{SHOAL_COMMIT}")
  if(EXISTS ${SOURCE}/.git)
    execute_process(COMMAND git -C ${SOURCE} describe --always --dirty --abbrev=12 --exclude=*
                    OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  endif()
  if(NOT commit)
    set(commit unknown)
  endif()
  file(CONFIGURE OUTPUT ${HEADER} CONTENT "#define SHOAL_COMMIT \"${commit}\"\n")
  return()
endif()

set(commit_header ${CMAKE_BINARY_DIR}/generated/source_commit.h)
set(commit_command ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DHEADER=${commit_header} -P ${CMAKE_CURRENT_LIST_FILE})
execute_process(COMMAND ${commit_command}) # clang-tidy runs without a build
add_custom_target(source_commit COMMAND ${commit_command} BYPRODUCTS ${commit_header} VERBATIM)
add_dependencies(shoal_cli source_commit)
set_property(SOURCE cli/daemon/version.c APPEND PROPERTY INCLUDE_DIRECTORIES ${CMAKE_BINARY_DIR}/generated)

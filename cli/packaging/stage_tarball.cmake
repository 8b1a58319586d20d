# CPack runs this script on the staged tarball. It adds the libraries that are not linked statically, and the licence
# of every library in the program.
set(stage ${CPACK_TEMPORARY_DIRECTORY})
set(licences ${stage}/share/doc/shoal/licences)

# Copies the copyright file of the Debian package that owns `path`, and the common licences that it refers to.
function(add_licence path)
  execute_process(COMMAND dpkg-query --search ${path} OUTPUT_VARIABLE owner COMMAND_ERROR_IS_FATAL ANY)
  string(REGEX MATCH "^[^:]+" package "${owner}")
  file(READ /usr/share/doc/${package}/copyright text)
  file(WRITE ${licences}/${package}.txt "${text}")
  string(REGEX MATCHALL "/usr/share/common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]" common "${text}")
  foreach(licence ${common})
    file(COPY ${licence} DESTINATION ${licences} FOLLOW_SYMLINK_CHAIN)
  endforeach()
endfunction()

foreach(library ${CPACK_SHOAL_LIBRARIES})
  add_licence(${library})
  if(NOT library MATCHES "\\.a$")
    execute_process(COMMAND ${CPACK_SHOAL_OBJDUMP} -p ${library} OUTPUT_VARIABLE headers COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX MATCH "SONAME +([^\n]+)" soname "${headers}")
    file(MAKE_DIRECTORY ${stage}/lib/shoal)
    file(COPY_FILE ${library} ${stage}/lib/shoal/${CMAKE_MATCH_1})
  endif()
endforeach()
add_licence(/usr/include/uthash.h)

# The target `package` runs CPack for each Debian package and for the tarball. It does not use include(CPack),
# whose target of the same name would build all tests first.
set(SHOAL_MAINTAINER "The Shoal authors <maintainers@shoal.invalid>" CACHE STRING "Maintainer field of the Debian package")
set(SHOAL_PACKAGE_REVISION "" CACHE STRING "Suffix for the version of the Debian package, such as +local1")

install(FILES ${units} DESTINATION /lib/systemd/system COMPONENT debian EXCLUDE_FROM_ALL)
install(FILES ${configurations} DESTINATION /etc/shoal COMPONENT debian EXCLUDE_FROM_ALL)
install(FILES ${packaging}/shoal.logrotate DESTINATION /etc/logrotate.d RENAME shoal COMPONENT debian EXCLUDE_FROM_ALL)
install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME copyright COMPONENT debian EXCLUDE_FROM_ALL)
install(FILES ${packaging}/debian/lintian-overrides DESTINATION share/lintian/overrides RENAME shoal
        COMPONENT debian EXCLUDE_FROM_ALL)
foreach(name libshoal0 libshoal-dev)
  install(FILES LICENSE DESTINATION share/doc/${name} RENAME copyright COMPONENT ${name} EXCLUDE_FROM_ALL)
endforeach()

# The name of miniupnpc's package ends with the version of its interface.
find_file(MINIUPNPC_HEADER miniupnpc/miniupnpc.h HINTS ${MINIUPNPC_INCLUDE_DIRS} REQUIRED)
file(STRINGS ${MINIUPNPC_HEADER} miniupnpc_api REGEX "^#define MINIUPNPC_API_VERSION")
string(REGEX MATCH "[0-9]+" miniupnpc_api "${miniupnpc_api}")

configure_file(${packaging}/cpack.cmake.in ${packaging_out}/cpack.cmake @ONLY)
add_custom_target(package
  COMMAND ${CMAKE_CPACK_COMMAND} --config ${packaging_out}/cpack.cmake -G DEB
  COMMAND ${CMAKE_CPACK_COMMAND} --config ${packaging_out}/cpack.cmake -G DEB -D CPACK_SHOAL_LIBRARY=libshoal0
  COMMAND ${CMAKE_CPACK_COMMAND} --config ${packaging_out}/cpack.cmake -G DEB -D CPACK_SHOAL_LIBRARY=libshoal-dev
  COMMAND ${CMAKE_CPACK_COMMAND} --config ${packaging_out}/cpack.cmake -G TGZ
  WORKING_DIRECTORY ${CMAKE_BINARY_DIR} VERBATIM USES_TERMINAL)
add_dependencies(package product shoal-portable)

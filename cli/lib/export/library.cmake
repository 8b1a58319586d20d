# The installed library: libshoal.so from shared.cmake, libshoal.a, the headers, the pkg-config file and the man page.

# One object whose internal symbols are local, so that they cannot collide with those of a program.
list(TRANSFORM library_parts REPLACE "(.+)" "$<TARGET_FILE:\\1>" OUTPUT_VARIABLE library_archives)
add_custom_command(OUTPUT libshoal.a
  COMMAND ${CMAKE_LINKER} -r -o libshoal.o $<TARGET_OBJECTS:shoal_quiet_check>
          --whole-archive $<TARGET_FILE:shoal_lib> --no-whole-archive ${library_archives}
  COMMAND ${CMAKE_OBJCOPY} --wildcard --keep-global-symbol=shoal_* libshoal.o
  COMMAND ${CMAKE_COMMAND} -E rm -f libshoal.a
  COMMAND ${CMAKE_AR} rcsD libshoal.a libshoal.o
  DEPENDS shoal_quiet_check $<TARGET_OBJECTS:shoal_quiet_check> shoal_lib ${library_parts} VERBATIM)
add_custom_target(shoal_static DEPENDS libshoal.a)
# Building only the program is enough for `cmake --install`.
add_dependencies(shoal shoal_shared shoal_static)

file(RELATIVE_PATH library_prefix /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
string(REGEX REPLACE "/$" "" library_prefix ${library_prefix})
configure_file(${export}/shoal.pc.in shoal.pc @ONLY)

# The man page includes the example. It is also a target, so that the compiler and the linter check it.
add_executable(library_example ${export}/example.c)
target_include_directories(library_example PRIVATE cli/lib)
target_link_libraries(library_example PRIVATE shoal_lib shoal_options)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${export}/example.c)
file(READ ${export}/example.c library_example)
string(REPLACE "\\" "\\e" library_example "${library_example}")
string(REPLACE "-" "\\-" library_example "${library_example}")
configure_file(${export}/shoal.3.in shoal.3 @ONLY)

install(TARGETS shoal_shared LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT library
        NAMELINK_COMPONENT development)
install(FILES ${CMAKE_BINARY_DIR}/libshoal.a DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development)
install(FILES ${CMAKE_BINARY_DIR}/shoal.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)
file(GLOB library_headers CONFIGURE_DEPENDS cli/lib/shoal*.h)
install(FILES ${library_headers} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT development)
install(FILES ${CMAKE_BINARY_DIR}/shoal.3 DESTINATION ${CMAKE_INSTALL_MANDIR}/man3 COMPONENT development)

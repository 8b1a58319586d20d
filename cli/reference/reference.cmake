# Generates the man page and the shell completions from the program's help, and installs them.
if(CMAKE_CROSSCOMPILING AND NOT CMAKE_CROSSCOMPILING_EMULATOR)
  message(WARNING "building without the man page and the completions: set CMAKE_CROSSCOMPILING_EMULATOR to get them")
  return()
endif()

set(reference ${CMAKE_CURRENT_BINARY_DIR}/reference)
file(GLOB reference_inputs ${CMAKE_CURRENT_LIST_DIR}/*.awk ${CMAKE_CURRENT_LIST_DIR}/*.in ${CMAKE_CURRENT_LIST_DIR}/*.sh)
string(TIMESTAMP REFERENCE_DATE "%Y-%m-%d" UTC) # honours SOURCE_DATE_EPOCH
configure_file(${CMAKE_CURRENT_LIST_DIR}/man.in ${reference}/man.in @ONLY)

# The generator is a step of the target `shoal`, so that building only this target is enough for `cmake --install`.
set_property(TARGET shoal APPEND PROPERTY LINK_DEPENDS ${reference_inputs})
add_custom_command(TARGET shoal POST_BUILD
  COMMAND sh ${CMAKE_CURRENT_LIST_DIR}/generate.sh ${reference} ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:shoal>
  BYPRODUCTS ${reference}/shoal.1 ${reference}/shoal.bash ${reference}/shoal.zsh ${reference}/shoal.fish
  VERBATIM)

install(FILES ${reference}/shoal.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${reference}/shoal.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME shoal)
install(FILES ${reference}/shoal.zsh DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions RENAME _shoal)
install(FILES ${reference}/shoal.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)

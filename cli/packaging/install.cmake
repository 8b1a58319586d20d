# The files that `cmake --install` installs, besides the man page and the completions.
install(TARGETS shoal RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

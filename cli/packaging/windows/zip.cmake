# Copies the DLLs beside shoal.exe, and packs both with the manual and the licences.
set(dlls libsodium libexpat iconv charset pcre2-8 pcre2-posix libcrypto-3-x64 libcurl libssh2 zlib vcruntime140)
list(TRANSFORM dlls REPLACE ".+" "${SHOAL_WINDOWS_PREFIX}/conda/Library/bin/\\0.dll")
list(APPEND dlls ${SHOAL_WINDOWS_PREFIX}/bin/libmicrohttpd-12.dll)
file(COPY ${dlls} DESTINATION ${CMAKE_BINARY_DIR})

set(CMAKE_INSTALL_MESSAGE NEVER)
install(TARGETS shoal DESTINATION .)
install(FILES ${dlls} LICENSE CHANGELOG.md DESTINATION .)
install(DIRECTORY cli/manual ${SHOAL_WINDOWS_PREFIX}/licenses DESTINATION .)

set(folder shoal-${PROJECT_VERSION}-windows-x86_64)
set(windows_zip ${CMAKE_BINARY_DIR}/${folder}.zip)
add_custom_target(zip
  COMMAND ${CMAKE_COMMAND} -E rm -rf ${folder}
  COMMAND ${CMAKE_COMMAND} --install . --strip --prefix ${folder}
  COMMAND ${CMAKE_COMMAND} -E tar cf ${windows_zip} --format=zip ${folder}
  DEPENDS shoal BYPRODUCTS ${windows_zip} VERBATIM)
add_dependencies(product zip)

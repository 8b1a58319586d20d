# CPack runs this script on each staged Debian package. It compresses the man page and writes the changelog, as Debian
# Policy sections 12.1 and 12.7 require.
set(share ${CPACK_TEMPORARY_DIRECTORY}/usr/share)
set(changelog ${share}/doc/${CPACK_DEBIAN_PACKAGE_NAME}/changelog)

set(ENV{LC_ALL} C)
string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
file(WRITE ${changelog} "shoal (${CPACK_DEBIAN_PACKAGE_VERSION}) unstable; urgency=medium

  * See CHANGELOG.md in /usr/share/doc/shoal.

 -- ${CPACK_PACKAGE_CONTACT}  ${date}
")
file(CHMOD ${changelog} PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)

file(GLOB pages ${share}/man/man*/*)
execute_process(COMMAND gzip -9n ${changelog} ${pages} COMMAND_ERROR_IS_FATAL ANY)

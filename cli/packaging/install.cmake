# The installed files, besides the man page and the completions. Files without a component are in every installation.
# The component "program" is in `cmake --install` and the Debian package; package.cmake adds "debian" and "portable".
set(packaging ${CMAKE_CURRENT_LIST_DIR})
set(packaging_out ${CMAKE_BINARY_DIR}/packaging)

install(TARGETS shoal RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT program)
install(PROGRAMS ${packaging}/mount.shoal DESTINATION ${CMAKE_INSTALL_SBINDIR})

function(shoal_unit name unit_description unit_suffix)
  configure_file(${packaging}/shoal.service.in ${packaging_out}/${name} @ONLY)
endfunction()
shoal_unit(shoal.service "Shoal storage node" "")
shoal_unit(shoal@.service "Shoal storage node %i" "-%i")
set(units ${packaging_out}/shoal.service ${packaging_out}/shoal@.service ${packaging}/shoal-agent.service
          ${packaging}/shoal-mirror@.service ${packaging}/shoal-backup@.service ${packaging}/shoal-backup@.timer)
set(configurations ${packaging}/node.conf ${packaging}/agent.conf)

function(shoal_gateway_unit command title)
  string(TOUPPER ${command}_OPTIONS variable)
  configure_file(${packaging}/gateway.service.in ${packaging_out}/shoal-${command}.service @ONLY)
  set(units ${units} ${packaging_out}/shoal-${command}.service PARENT_SCOPE)
  set(configurations ${configurations} ${packaging}/${command}.conf PARENT_SCOPE)
endfunction()
shoal_gateway_unit(s3 "S3 gateway")
shoal_gateway_unit(web "dashboard")
shoal_gateway_unit(dns "DNS gateway")
shoal_gateway_unit(etcd "etcd gateway")

# `shoal setup` looks for these templates in ../share/shoal, relative to the program.
install(FILES ${units} ${configurations} ${packaging}/shoal.logrotate DESTINATION share/shoal)
# systemd finds user units below /usr and /usr/local, so these need no setup.
install(FILES ${packaging}/shoal-sync@.service DESTINATION lib/systemd/user)
install(FILES ${packaging}/shoal-user.service DESTINATION lib/systemd/user RENAME shoal.service)

file(GLOB manual CONFIGURE_DEPENDS cli/manual/*)
set(other_docs README.md CHANGELOG.md crypto/TRUST.md node/base/METRICS.md cli/gateways/web/API.md)
add_custom_command(OUTPUT ${packaging_out}/doc/README.md
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} "-DOTHERS=${other_docs}" -DOUT=${packaging_out}/doc
          -P ${packaging}/stage_docs.cmake
  DEPENDS ${manual} ${other_docs} cli/gateways/web/alerts.yml ${packaging}/stage_docs.cmake VERBATIM)
add_custom_target(shoal_docs DEPENDS ${packaging_out}/doc/README.md)
add_dependencies(shoal shoal_docs) # building only the program is enough for `cmake --install`
install(DIRECTORY ${packaging_out}/doc/ DESTINATION ${CMAKE_INSTALL_DOCDIR})
# The program contains Chart.js and protobuf-c.
foreach(package libjs-chart.js libprotobuf-c-dev)
  install(FILES /usr/share/doc/${package}/copyright DESTINATION ${CMAKE_INSTALL_DOCDIR}/licences
          RENAME ${package}.txt OPTIONAL)
endforeach()

if(absent_parts)
  add_custom_target(package
    COMMAND ${CMAKE_COMMAND} -E echo "The packages need every part, and this build lacks:" ${absent_parts}
    COMMAND ${CMAKE_COMMAND} -E echo "Configure it again with: -U 'SHOAL_WITH_*' -DSHOAL_PARTS=ON"
    COMMAND ${CMAKE_COMMAND} -E false VERBATIM)
elseif(NOT SHOAL_SANITIZE AND NOT SHOAL_FUZZ)
  include(${packaging}/portable.cmake)
  include(${packaging}/package.cmake)
endif()

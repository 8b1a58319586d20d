# libshoal.so. The program links the same code through the internal archive shoal_lib.
set(export ${CMAKE_CURRENT_LIST_DIR})
set(library_parts shoal_tree_rules shoal_text shoal_system shoal_jobs shoal_mount shoal_client shoal_verdict shoal_wire shoal_raft shoal_dht shoal_base shoal_crypto)
foreach(part shoal_lib ${library_parts})
  target_compile_options(${part} PRIVATE -fPIC -fno-semantic-interposition -ffunction-sections -fdata-sections)
endforeach()

add_library(shoal_quiet_check OBJECT ${export}/check.c)
target_compile_options(shoal_quiet_check PRIVATE -fPIC)
target_link_libraries(shoal_quiet_check PRIVATE shoal_options)

add_library(shoal_shared SHARED $<TARGET_OBJECTS:shoal_quiet_check>)
target_link_libraries(shoal_shared PRIVATE -Wl,--whole-archive shoal_lib -Wl,--no-whole-archive)
target_link_options(shoal_shared PRIVATE -Wl,--version-script=${export}/shoal.map -Wl,--gc-sections -Wl,--as-needed
                    -Wl,-z,relro -Wl,-z,now -Wl,-z,noexecstack)
if(SHOAL_SANITIZE)
  target_link_options(shoal_shared PRIVATE -fsanitize=${SHOAL_SANITIZE})
else()
  target_link_options(shoal_shared PRIVATE -Wl,--no-undefined)
endif()
set_target_properties(shoal_shared PROPERTIES OUTPUT_NAME shoal VERSION ${PROJECT_VERSION} SOVERSION 0
                      LINK_DEPENDS ${export}/shoal.map)

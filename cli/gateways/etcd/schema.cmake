# Compiles etcd.proto into shoal_cli. Sources include the result as "cli/gateways/etcd/etcd.pb-c.h".

# The generated code calls protobuf-c directly. With its small static archive, no command has another library to load.
find_library(PROTOBUF_C_ARCHIVE libprotobuf-c.a HINTS ${PROTOBUF_C_LIBRARY_DIRS})
if(PROTOBUF_C_ARCHIVE)
  set_property(TARGET PkgConfig::PROTOBUF_C PROPERTY INTERFACE_LINK_LIBRARIES ${PROTOBUF_C_ARCHIVE})
endif()
target_link_libraries(shoal_cli PUBLIC PkgConfig::PROTOBUF_C)

set(schema cli/gateways/etcd/etcd)
set(generated ${CMAKE_BINARY_DIR}/generated)
set(schema_command ${PROTOC_C} --proto_path=${CMAKE_SOURCE_DIR} --c_out=${generated} ${CMAKE_SOURCE_DIR}/${schema}.proto)
if(NOT EXISTS ${generated}/${schema}.pb-c.h) # clang-tidy runs without a build
  file(MAKE_DIRECTORY ${generated})
  execute_process(COMMAND ${schema_command} ERROR_QUIET) # the build repeats it after a failure
endif()
add_custom_command(OUTPUT ${generated}/${schema}.pb-c.c ${generated}/${schema}.pb-c.h COMMAND ${schema_command}
                   DEPENDS ${schema}.proto VERBATIM)

target_sources(shoal_cli PRIVATE ${generated}/${schema}.pb-c.c)
set_property(SOURCE ${generated}/${schema}.pb-c.c PROPERTY COMPILE_OPTIONS -Wno-cast-qual)
target_include_directories(shoal_cli SYSTEM PUBLIC ${generated})

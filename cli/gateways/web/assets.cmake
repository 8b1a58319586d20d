# Compiles the dashboard's pages into the program: the files in assets/, and Chart.js.

set(web_asset_dir ${CMAKE_CURRENT_LIST_DIR}/assets)
file(GLOB_RECURSE web_asset_names CONFIGURE_DEPENDS RELATIVE ${web_asset_dir}
     ${web_asset_dir}/*.html ${web_asset_dir}/*.js ${web_asset_dir}/*.css ${web_asset_dir}/*.svg ${web_asset_dir}/*.png)
list(TRANSFORM web_asset_names PREPEND ${web_asset_dir}/ OUTPUT_VARIABLE web_asset_files)
list(APPEND web_asset_names vendor/chart.js)
list(APPEND web_asset_files ${SHOAL_CHART_JS})

set(web_asset_source ${CMAKE_CURRENT_BINARY_DIR}/web_assets.c)
add_custom_command(OUTPUT ${web_asset_source}
  COMMAND ${CMAKE_COMMAND} "-DNAMES=${web_asset_names}" "-DFILES=${web_asset_files}" -DOUTPUT=${web_asset_source}
          -P ${CMAKE_CURRENT_LIST_DIR}/embed_assets.cmake
  DEPENDS ${web_asset_files} ${CMAKE_CURRENT_LIST_DIR}/embed_assets.cmake
  COMMENT "Embedding the dashboard's pages" VERBATIM)
target_sources(shoal_cli PRIVATE ${web_asset_source})

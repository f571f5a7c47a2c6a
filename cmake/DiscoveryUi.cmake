# The web interface (ui/) as a source of discoveryd: bundled by esbuild with Preact, compressed, and written out as arrays.
# scripts/setup installs both. Without them discoveryd is built all the same, and says that it has no interface.

option(DISCOVERY_BUILD_UI "Build the web interface into discoveryd" ON)
set(DISCOVERY_UI_SOURCE "${PROJECT_BINARY_DIR}/ui/bundle.cc")

if(DISCOVERY_BUILD_UI)
  find_program(DISCOVERY_ESBUILD esbuild)
  find_program(DISCOVERY_GZIP gzip)
  if(NOT EXISTS "${DISCOVERY_PREACT}")
    unset(DISCOVERY_PREACT CACHE) # an upgrade from 8 to 10 moves the file
  endif()
  foreach(folder /usr/share/nodejs /usr/lib/nodejs "${PROJECT_SOURCE_DIR}/build/preact/node_modules")
    # The entry points of Preact 8 and of later versions.
    find_file(DISCOVERY_PREACT NAMES src/preact.js src/index.js PATHS "${folder}/preact" NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)
  endforeach()
  mark_as_advanced(DISCOVERY_ESBUILD DISCOVERY_GZIP DISCOVERY_PREACT)
endif()

set(ui_embed "${PROJECT_SOURCE_DIR}/cmake/embed_ui.cmake")
if(DISCOVERY_BUILD_UI AND DISCOVERY_ESBUILD AND DISCOVERY_GZIP AND DISCOVERY_PREACT)
  file(GLOB_RECURSE ui_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/ui/src/*")
  set(ui_folder "${PROJECT_BINARY_DIR}/ui")
  add_custom_command(
    OUTPUT "${DISCOVERY_UI_SOURCE}"
    DEPENDS ${ui_sources} "${ui_embed}" "${DISCOVERY_PREACT}"
    COMMAND
      "${DISCOVERY_ESBUILD}" "${PROJECT_SOURCE_DIR}/ui/src/app.tsx" --bundle --minify --target=es2020 --jsx-factory=h
      "--alias:preact=${DISCOVERY_PREACT}" "--banner:js=/* with Preact, (c) Jason Miller, MIT licence */" --log-level=warning
      "--outdir=${ui_folder}"
    COMMAND "${DISCOVERY_GZIP}" -9nkf "${ui_folder}/app.js" "${ui_folder}/app.css"
    COMMAND "${CMAKE_COMMAND}" "-DPAGE=${PROJECT_SOURCE_DIR}/ui/src/index.html" "-DFOLDER=${ui_folder}" "-DOUTPUT=${DISCOVERY_UI_SOURCE}" -P
            "${ui_embed}"
    COMMENT "Bundling the web interface"
    VERBATIM)
else()
  if(DISCOVERY_BUILD_UI)
    message(WARNING "discoveryd is built without its web interface, which needs:\n"
                    "  esbuild: ${DISCOVERY_ESBUILD}\n"
                    "  gzip: ${DISCOVERY_GZIP}\n"
                    "  Preact 8 to 11: ${DISCOVERY_PREACT}\n"
                    "scripts/setup installs them. -DDISCOVERY_PREACT=FILE names Preact's entry point, and "
                    "-DDISCOVERY_BUILD_UI=OFF turns this warning off.")
  endif()
  execute_process(COMMAND "${CMAKE_COMMAND}" "-DOUTPUT=${DISCOVERY_UI_SOURCE}" -P "${ui_embed}")
endif()

# Finds dependencies, and reports all missing ones at once. Each has the variables NAME_FOUND and NAME_TITLE.
find_package(PkgConfig REQUIRED)

macro(shoal_find_library name module debian_package)
  pkg_check_modules(${name} QUIET IMPORTED_TARGET ${module})
  set(${name}_TITLE "${module} (Debian: ${debian_package})")
endmacro()

# Records a dependency that pkg-config does not know.
function(shoal_note_file name path title)
  set(${name}_TITLE "${title}" PARENT_SCOPE)
  if(EXISTS "${path}")
    set(${name}_FOUND ON PARENT_SCOPE)
  endif()
endfunction()

function(shoal_list_missing out)
  set(missing "")
  foreach(name ${ARGN})
    if(NOT ${name}_FOUND)
      list(APPEND missing "${${name}_TITLE}")
    endif()
  endforeach()
  list(REMOVE_DUPLICATES missing)
  set(${out} "${missing}" PARENT_SCOPE)
endfunction()

function(shoal_require)
  shoal_list_missing(missing ${ARGN})
  if(missing)
    list(JOIN missing "\n  " lines)
    message(FATAL_ERROR "Install these missing dependencies, with their development files:\n  ${lines}\n"
                        "cli/manual/install.md shows how to build without the optional parts.")
  endif()
endfunction()

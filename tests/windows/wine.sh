#!/bin/sh
# wine.sh PROGRAM [ARGUMENT...]: runs a Windows program. Wine keeps its drive C: beside the libraries.
export WINEPREFIX="${WINEPREFIX:-${XDG_CACHE_HOME:-$HOME/.cache}/shoal/wine}"
export WINEDEBUG=-all WINEDLLOVERRIDES='mscoree,mshtml,winemenubuilder.exe,winedbg.exe=' LC_ALL=C.UTF-8
unset DISPLAY
exec wine "$@"

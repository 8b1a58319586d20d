#!/bin/sh
# javascript.sh ROOT BUILD: all JavaScript passes ESLint, and the dashboard's pages pass tsc --checkJs in strict mode.
# Both tools are installed from npm into the build directory BUILD.
set -eu
. "$(dirname "$0")/common.sh"
need npm
web=$(realpath "$1/tests/web")
# shellcheck source=tests/web/tools.sh
. "$web/tools.sh"
install_web_tools "$web" "$2"
cd "$1"

# shellcheck disable=SC2086 # a list of folders
find $SOURCE_FOLDERS -type f -name '*.js' -exec "$NODE_PATH/.bin/eslint" --config "$web/eslint.config.js" --max-warnings 0 {} +
"$NODE_PATH/.bin/tsc" --project "$web/tsconfig.json" --baseUrl "$NODE_PATH"

# Installs the npm packages of package-lock.json for the lint and the browser tests. The product uses none of them.
# shellcheck shell=dash

# install_web_tools WEB BUILD: WEB is this folder. The packages go into the build directory BUILD, so that no lint and
# no source package sees them, and $NODE_PATH then names their folder.
install_web_tools() {
    local tools
    tools=$(realpath -m "$2/web-tools")
    export NODE_PATH="$tools/node_modules"
    mkdir -p "$tools" && (
        flock 9
        ! cmp -s "$1/package-lock.json" "$tools/installed" || exit 0
        cp "$1/package.json" "$1/package-lock.json" "$tools" && cd "$tools" &&
            npm ci --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel=error >/dev/null &&
            cp package-lock.json installed
    ) 9>"$tools/lock"
}

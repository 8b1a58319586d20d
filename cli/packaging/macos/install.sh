#!/bin/sh
# Builds and installs the current commit with Homebrew, through a local tap.
set -eu
cd "$(dirname "$0")/../../.."
tap=$(brew --repository local/shoal)
[ -d "$tap" ] || brew tap-new --no-git local/shoal

version=$(sed -nE 's/^#define SHOAL_VERSION_(MAJOR|MINOR|PATCH) //p' cli/lib/shoal_core.h | paste -s -d . -)
archive=$tap/$(git rev-parse --short HEAD)/shoal-$version.tar.gz # Homebrew caches a download by its path.
mkdir -p "${archive%/*}"
git archive --prefix=shoal/ -o "$archive" HEAD
digest=$(shasum -a 256 "$archive" | cut -d ' ' -f 1)
sed -e "s|@URL@|file://$archive|" -e "s|@SHA256@|$digest|" cli/packaging/macos/shoal.rb.in >"$tap/Formula/shoal.rb"
brew reinstall --build-from-source local/shoal/shoal

# Builds the Debian packages, tarballs and container images for amd64 and arm64. It publishes nothing.
# This workflow passes actionlint, but has not run on a hosted service.
name: Release files

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: sudo apt-get update && sudo apt-get install -y buildah
      - run: sh cli/packaging/release.sh --build-arg "CMAKE_OPTIONS=${MAINTAINER:+-DSHOAL_MAINTAINER=$MAINTAINER}"
        env:
          MAINTAINER: ${{ vars.SHOAL_MAINTAINER }} # an email address, without spaces
      - uses: actions/upload-artifact@v4
        with:
          name: shoal-release
          path: build/dist
          if-no-files-found: error

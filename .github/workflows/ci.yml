# This workflow passes actionlint, but has not run on a hosted service.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {level: landing, command: sh .ci/run}
          - {level: rotation, command: STRICT=1 sh tests/run.sh rotation}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
      options: --privileged --init --volume /tmp # the tests create mounts and network namespaces, and need ext4
    env:
      CCACHE_DIR: /var/cache/ccache
      CCACHE_MAXSIZE: 1G
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git zstd
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade test builds earlier releases
          persist-credentials: false
      - uses: actions/cache@v6
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ matrix.level }}-${{ github.sha }}
          restore-keys: ccache-${{ matrix.level }}-
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: ${{ matrix.command }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs-${{ matrix.level }}
          path: |
            build/logs
            build/fuzz/findings

  # The jobs for Windows and macOS have never run. Their first run is also the program's first on those systems.
  wine:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: sh tests/run.sh windows
      - uses: actions/upload-artifact@v7
        with:
          name: windows
          path: |
            build/windows/*.exe
            build/windows/*.dll
            build/windows/*.zip
          if-no-files-found: error

  windows:
    needs: wine
    runs-on: windows-2022
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    steps:
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: windows
          path: build/windows
      - run: sh tests/portable.sh "$PWD/build/windows/shoal.exe"
      - name: Unit tests
        run: |
          mkdir -p "${GITHUB_WORKSPACE%%:*}:/tmp"
          for test in build/windows/test_*.exe; do "$test"; done

  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: sh cli/packaging/macos/install.sh
      - run: sh tests/portable.sh "$(command -v shoal)"

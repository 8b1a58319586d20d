#!/bin/sh
# Warnings are errors only in the development presets, so a newer compiler cannot break a user's build.
# A missing library leaves out its part, or is named.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

expect 0 "configuring without a preset" cmake -S "$e2e/../.." -B "$work/plain" -G Ninja -DCMAKE_BUILD_TYPE=Release
! grep -q -e -Werror "$work/plain/build.ninja" || fail "warnings are errors without a preset"
expect 0 "configuring with the dev preset" cmake -S "$e2e/../.." -B "$work/plain" --preset dev
grep -q -e -Werror "$work/plain/build.ninja" || fail "warnings are not errors with the dev preset"

# pkg-config sees all libraries of this machine but these.
hide_libraries() { # MODULE...
    rm -rf "$work/pkgconfig" "$work/partial"
    mkdir "$work/pkgconfig"
    for folder in $(pkg-config --variable pc_path pkg-config | tr : ' '); do
        [ ! -d "$folder" ] || find "$folder" -name '*.pc' -exec cp -t "$work/pkgconfig" {} +
    done
    for module; do
        rm "$work/pkgconfig/$module.pc"
    done
}

configure() { # OPTION...
    PKG_CONFIG_LIBDIR=$work/pkgconfig cmake -S "$e2e/../.." -B "$work/partial" --preset release "$@"
}

names() { # STREAM TEXT...
    stream=$1
    shift
    for text; do
        grep -qF -- "$text" "$work/$stream" || fail "'$text' is not in: $(cat "$work/$stream")"
    done
}

hide_libraries ldns fuse3
expect 0 "a part is left out if its library is missing" configure
names stdout "the mount (SHOAL_WITH_MOUNT): it needs fuse3" "the DNS gateway (SHOAL_WITH_DNS): it needs ldns"
[ "$(grep -c 'Leaving out' "$work/stdout")" -eq 2 ] || fail "other parts are left out too"
expect 1 "such a build makes no package" cmake --build "$work/partial" --target package
names stdout "lacks: MOUNT DNS"
expect 1 "a requested part needs its library" configure -DSHOAL_WITH_DNS=ON -DSHOAL_WITH_JOBS=OFF
names stderr libldns-dev
cp "$(pkg-config --path ldns)" "$(pkg-config --path fuse3)" "$work/pkgconfig"
expect 0 "the advised options add all parts" configure -U 'SHOAL_WITH_*' -DSHOAL_PARTS=ON
! grep 'Leaving out' "$work/stdout" || fail "a part is still left out"

# Both commands of the README, in a copy of the tree and without apt.
unset STRICT
mkdir "$work/bin" "$work/tree"
find /usr/bin -maxdepth 1 ! -type d ! -name 'apt*' ! -name 'dpkg*' -exec ln -s -t "$work/bin" {} +
(cd "$e2e/../.." && cp -R CMakeLists.txt CMakePresets.json cli tests "$work/tree")
hide_libraries libsodium lmdb ldns
for script in cli/quickstart.sh tests/run.sh; do
    expect 1 "$script names all missing libraries" \
        env PATH="$work/bin" PKG_CONFIG_LIBDIR="$work/pkgconfig" sh -c "sh '$work/tree/$script' 2>&1"
    names stdout libsodium-dev liblmdb-dev libldns-dev
done
rm "$work/bin/cmake" "$work/bin/ninja"
for script in cli/quickstart.sh tests/run.sh; do
    expect 1 "$script names all missing programs" env PATH="$work/bin" sh "$work/tree/$script"
    names stderr "missing programs: cmake ninja"
done

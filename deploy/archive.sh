#!/bin/sh
# Builds build-archive/conuredb-VERSION-linux-ARCHITECTURE.tar.gz, which runs on any Linux: it contains the libraries of this
# machine's Debian release, and their dynamic loader. archive/start.c explains how the programs find it.
#
# usage: archive.sh amd64|arm64 [VERSION]
set -eu
here=$(cd "$(dirname "$0")/.." && pwd)
architecture=${1:-}
case $architecture in
amd64) cpu=x86_64 loader=ld-linux-x86-64.so.2 ;;
arm64) cpu=aarch64 loader=ld-linux-aarch64.so.1 ;;
*) echo "usage: archive.sh amd64|arm64 [VERSION]" >&2; exit 2 ;;
esac
name=conuredb-${2:-$(sh "$here/deploy/version.sh")}-linux-$architecture
triplet=$cpu-linux-gnu
loader_fd=$(sed -n 's/^#define LOADER_FD //p' "$here/deploy/archive/loader.h")
work="$here/build-archive/$architecture"
sysroot="$work/sysroot" top="$work/$name"

sh "$here/deploy/packages.sh" build "$cpu"
rm -rf "$work/build" "$work/installed" "$work"/conuredb-* "$here/build-archive/"conuredb-*-"$architecture".tar.gz
# libgcc has the start-up code, libc-bin the locale, and base-files the licences to which the copyright files refer.
sh "$here/deploy/archive/sysroot.sh" "$architecture" "$sysroot" libc6-dev "libgcc-$(/usr/bin/gcc -dumpversion)-dev" libc-bin base-files \
    $(grep -o '[a-z0-9-]*-dev\b' "$here/deploy/debian/control")

# ---- the programs ----

# Debian has no GCC 16, and one clang compiles for both architectures.
compile() {
    clang-22 --target=$triplet --sysroot="$sysroot" -std=gnu23 -O2 -Wall -Wextra -Wshadow -Wconversion -Werror -D_GNU_SOURCE \
        -D_FORTIFY_SOURCE=2 -fstack-protector-strong -iquote "$here" "$@"
}
compile -static-pie -s -o "$work/start" "$here/deploy/archive/start.c"
compile -c -o "$work/bundled.o" "$here/deploy/archive/bundled.c"

# Unlike RUNPATH, RPATH also applies to the libraries of libraries, and comes before LD_LIBRARY_PATH.
cat > "$work/cross.ini" << END
[binaries]
c = [$(command -v ccache > /dev/null && echo "'ccache', ")'clang-22', '--target=$triplet', '--sysroot=$sysroot']
ar = '$triplet-ar'
strip = '$triplet-strip'
pkgconfig = 'pkg-config'
[properties]
needs_exe_wrapper = true
sys_root = '$sysroot'
pkg_config_libdir = ['$sysroot/usr/lib/$triplet/pkgconfig', '$sysroot/usr/share/pkgconfig']
[built-in options]
c_link_args = ['$work/bundled.o', '-Wl,--wrap=setlocale,--wrap=iconv_open', '-Wl,--dynamic-linker=/proc/self/fd/$loader_fd',
  '-Wl,-z,relro,-z,now', '-Wl,--disable-new-dtags', '-Wl,-rpath,\$ORIGIN/../lib',
  '-Wl,-rpath-link,$sysroot/usr/lib/$triplet:$sysroot/lib/$triplet']
[host_machine]
system = 'linux'
cpu_family = '$cpu'
cpu = '$cpu'
endian = 'little'
END
{
    meson setup "$work/build" "$here" --cross-file "$work/cross.ini" -Dwerror=true -Ddebug=false --prefix /opt/conuredb &&
        ninja -C "$work/build" programs &&
        meson install -C "$work/build" --no-rebuild --strip --destdir "$work/installed"
} > "$work/log" 2>&1 || { tail -n 50 "$work/log" >&2; exit 1; }
mv "$work/installed/opt/conuredb" "$top"
for program in "$top"/bin/*; do
    mv "$program" "$top/bin/.${program##*/}"
    ln "$work/start" "$program"
done

# ---- the libraries ----

# Copies a file of the sysroot to a path in lib/, and records its package and licence.
bundle() {
    file=$(realpath -e "$1")
    install -D -m "$(stat -c %a "$file")" "$file" "$top/lib/$2"
    origin=$(awk -v path="${file#"$(realpath "$sysroot")"}" '$1 == path { print $2, $3, $4 }' "$sysroot/.files")
    echo "lib/$2 $origin" >> "$top/licenses/VERSIONS"
    cp "$sysroot/usr/share/doc/${origin%% *}/copyright" "$top/licenses/${origin%% *}"
}
library() {
    [ -e "$sysroot/lib/$triplet/$1" ] && echo "$sysroot/lib/$triplet/$1" || echo "$sysroot/usr/lib/$triplet/$1"
}
bundle_needed() {
    for needed in $("$triplet-readelf" --dynamic "$@" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'); do
        [ -e "$top/lib/$needed" ] && continue
        bundle "$(library "$needed")" "$needed"
        bundle_needed "$top/lib/$needed"
    done
}
mkdir "$top/licenses"
echo "FILE DEBIAN_PACKAGE VERSION SOURCE (see https://snapshot.debian.org/)" > "$top/licenses/VERSIONS"
bundle_needed "$top"/bin/.conure-*
ln -s $loader "$top/lib/ld.so"
bundle "$sysroot/usr/lib/locale/C.utf8/LC_CTYPE" locale/C.utf8/LC_CTYPE
# All of them, or iconv would look for the others among those of the machine.
for module in $(cd "$sysroot/usr/lib/$triplet" && find gconv -type f ! -name '*.cache'); do
    bundle "$sysroot/usr/lib/$triplet/$module" "$module"
done
for embedded in python3-xstatic-js-yaml libjs-codemirror; do
    dpkg-query -W -f 'bin/.conure-httpd ${Package} ${Version} ${source:Package}=${source:Version}\n' $embedded >> "$top/licenses/VERSIONS"
    cp /usr/share/doc/$embedded/copyright "$top/licenses/$embedded"
done
cp -r "$sysroot/usr/share/common-licenses" "$top/licenses/"
cp "$here/LICENSE" "$here/deploy/archive/install.sh" "$top/"

tar -C "$work" --owner=0 --group=0 --mode=a+rX,go-w --sort=name -czf "$here/build-archive/$name.tar.gz" "$name"
ls "$here/build-archive/$name.tar.gz"

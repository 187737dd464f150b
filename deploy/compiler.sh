#!/bin/sh
# Prints the value of CC for a build: that of the caller, or else GCC 16 if it is installed, or else clang 22, which Debian 12
# and 13 offer. meson.build refuses older compilers.
set -eu
choose() {
    for name in cc gcc-16 clang; do
        printf '#if __GNUC__ < 16 && __clang_major__ < 22\n#error\n#endif\n' | $name -E - > /dev/null 2>&1 && echo $name && return
    done
    echo clang-22
}
# meson adds ccache only if CC is not set.
echo "${CC:-$(command -v ccache > /dev/null && echo "ccache ")$(choose)}"

#!/usr/bin/env bash
# Runs `conan create` on the recipe, without remotes and in a temporary Conan home. Compiles the library at -Og.
#   tests/install/conan.sh [CONAN_ARGUMENT...]      for example: -o '*:shared=True'
# Conan is installed with pip into the cache directory unless it is on the PATH.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
venv=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery/conan
PATH=$PATH:$venv/bin
if ! command -v conan >/dev/null; then
  python3 -m venv "$venv"
  "$venv/bin/pip" -q install 'conan>=2.21,<3'
fi

CONAN_HOME=$(mktemp -d)
export CONAN_HOME
trap 'rm -rf "$CONAN_HOME"' EXIT
CC=gcc CXX=g++ conan profile detect -vquiet >/dev/null
conan create packaging/conan --no-remote -s compiler.cppstd=20 \
  -c tools.cmake.cmaketoolchain:generator=Ninja -c tools.cmake.cmaketoolchain:user_presets= \
  -c "tools.cmake.cmake_layout:test_folder=$CONAN_HOME/test" \
  -c "tools.cmake.cmaketoolchain:extra_variables={'CMAKE_CXX_FLAGS_RELEASE': '-Og -DNDEBUG'}" "$@"

#!/usr/bin/env bash
# Runs `conan create` on the recipe, without remotes and in a temporary Conan home. Compiles the library at -Og.
#   tests/install/conan.sh [CONAN_ARGUMENT...]      for example: -o '*:shared=True' or -o '*:client_only=True'
# The recipes of the dependencies are stand-ins for the system's packages.
# Conan is installed with pip into the cache directory unless it is on the PATH.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
venv=${XDG_CACHE_HOME:-$HOME/.cache}/libdiscovery/conan
PATH=$PATH:$venv/bin
if ! command -v conan >/dev/null; then
  python3 -m venv "$venv"
  "$venv/bin/pip" -q install 'conan>=2.36,<3'
fi

CONAN_HOME=$(mktemp -d)
export CONAN_HOME
trap 'rm -rf "$CONAN_HOME"' EXIT
CC=gcc CXX=g++ conan profile detect -vquiet >/dev/null
for reference in asio/1.22.1 boost/1.74.0 msgpack-cxx/4.1.3 rapidjson/cci.20230929 openssl/3.0.0 zlib/1.2.13 abseil/20220623.1 \
  expat/2.5.0 leveldb/1.23 libdeflate/1.14 libnghttp2/1.52.0 libyaml/0.2.5 nettle/3.8.1 re2/20220601; do
  conan export tests/install/stand_ins --no-remote -vquiet --name "${reference%/*}" --version "${reference#*/}"
done
conan create packaging/conan --build=missing --no-remote -s compiler.cppstd=20 \
  -c tools.cmake.cmaketoolchain:generator=Ninja -c tools.cmake.cmaketoolchain:user_presets= \
  -c "tools.cmake.cmake_layout:test_folder=$CONAN_HOME/test" \
  -c "tools.cmake.cmaketoolchain:extra_variables={'CMAKE_CXX_FLAGS_RELEASE': '-Og -DNDEBUG'}" "$@"

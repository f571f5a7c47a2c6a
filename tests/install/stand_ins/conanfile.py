"""Stands in for a ConanCenter recipe: it has that recipe's CMake names, and the system's library behind them."""

import glob
import pathlib
import sysconfig

from conan import ConanFile

# name: CMake package, CMake target, libraries
PACKAGES = {
    "expat": ("EXPAT", "EXPAT::EXPAT", ["expat"]),
    "leveldb": ("leveldb", "leveldb::leveldb", ["leveldb"]),
    "libdeflate": ("libdeflate", "libdeflate::libdeflate_static", ["deflate"]),
    "libnghttp2": ("libnghttp2", "libnghttp2::libnghttp2", ["nghttp2"]),
    "libyaml": ("yaml", "yaml", ["yaml"]),
    "nettle": ("nettle", "nettle::nettle", ["nettle"]),
    "re2": ("re2", "re2::re2", ["re2"]),
    "zlib": ("ZLIB", "ZLIB::ZLIB", ["z"]),
}
ABSEIL_TARGETS = """any_invocable btree fixed_array flat_hash_map flat_hash_set hash inlined_vector node_hash_map span str_format
                    strings synchronization time""".split()


class StandIn(ConanFile):
    def add_component(self, name, target, libraries):
        self.cpp_info.components[name].set_property("cmake_target_name", target)
        self.cpp_info.components[name].system_libs = libraries
        self.cpp_info.components[name].includedirs = []

    def package_info(self):
        self.cpp_info.includedirs = []
        if self.name in PACKAGES:
            # Files, as in the recipes: CMake would resolve the system library "yaml" to the target of that name.
            package, target, self.cpp_info.libs = PACKAGES[self.name]
            self.cpp_info.libdirs = [f"/usr/lib/{sysconfig.get_config_var('MULTIARCH')}"]
            self.cpp_info.set_property("cmake_file_name", package)
            self.cpp_info.set_property("cmake_target_name", target)
        elif self.name == "openssl":
            self.cpp_info.set_property("cmake_file_name", "OpenSSL")
            self.add_component("ssl", "OpenSSL::SSL", ["ssl"])
            self.add_component("crypto", "OpenSSL::Crypto", ["crypto"])
        elif self.name == "abseil":
            self.cpp_info.set_property("cmake_file_name", "absl")
            libraries = [pathlib.Path(path).stem[3:] for path in glob.glob("/usr/lib/*/libabsl_*.so") if "test" not in path]
            for name in ABSEIL_TARGETS:
                self.add_component(f"absl_{name}", f"absl::{name}", libraries)

"""Conan 2 recipe for the library. Its dependencies are system packages: run `scripts/setup --daemon` first."""

# Conan is not installed for the type checker.
# mypy: disable-error-code="import-not-found", allow-subclassing-any

import re
import shutil
from pathlib import Path

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.build import check_min_cppstd
from conan.tools.cmake import CMake, CMakeToolchain, cmake_layout
from conan.tools.files import copy


class Discovery(ConanFile):
    name = "discovery"
    description = "Embeddable service discovery: registry, health checks, key/value store, locks, Raft"
    license = "Apache-2.0"
    package_type = "library"
    settings = "os", "arch", "compiler", "build_type"
    options = {"shared": [True, False]}
    default_options = {"shared": False}

    @property
    def _repository(self) -> Path:
        return Path(self.recipe_folder).parents[1]

    def set_version(self) -> None:
        project = (self._repository / "CMakeLists.txt").read_text(encoding="utf-8")
        self.version = re.findall(r"^ +VERSION (\S+)$", project, re.MULTILINE)[0]

    def export_sources(self) -> None:
        for name in ("CMakeLists.txt", "LICENSE"):
            shutil.copy(self._repository / name, self.export_sources_folder)
        for name in ("cmake", "include", "lib"):
            shutil.copytree(self._repository / name, Path(self.export_sources_folder, name))

    def validate(self) -> None:
        if self.info.settings.os != "Linux":
            raise ConanInvalidConfiguration("libdiscovery supports only Linux")
        check_min_cppstd(self, 20)

    def layout(self) -> None:
        cmake_layout(self)

    def generate(self) -> None:
        toolchain = CMakeToolchain(self)
        for part in ("DAEMON", "TESTS", "BENCH", "EXAMPLES"):
            toolchain.cache_variables[f"DISCOVERY_BUILD_{part}"] = False
        toolchain.generate()

    def build(self) -> None:
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def package(self) -> None:
        copy(self, "LICENSE", self.source_folder, str(Path(self.package_folder, "licenses")))
        CMake(self).install()

    def package_info(self) -> None:
        # Consumers use the installed CMake package and pkg-config file, which know the system libraries.
        self.cpp_info.libs = ["discovery"]
        self.cpp_info.builddirs = ["lib/cmake/discovery"]
        self.cpp_info.set_property("cmake_find_mode", "none")
        self.cpp_info.set_property("pkg_config_name", "none")
        self.buildenv_info.prepend_path("PKG_CONFIG_PATH", str(Path(self.package_folder, "lib", "pkgconfig")))

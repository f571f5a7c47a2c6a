"""Builds and runs a program that uses the package."""

# Conan is not installed for the type checker.
# mypy: disable-error-code="import-not-found", allow-subclassing-any

from pathlib import Path

from conan import ConanFile
from conan.tools.build import can_run
from conan.tools.cmake import CMake, cmake_layout


class DiscoveryTest(ConanFile):
    settings = "os", "arch", "compiler", "build_type"
    generators = "CMakeDeps", "CMakeToolchain"

    def requirements(self) -> None:
        self.requires(self.tested_reference_str)

    def layout(self) -> None:
        cmake_layout(self)

    def build(self) -> None:
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def test(self) -> None:
        if can_run(self):
            self.run(str(Path(self.build_folder, "client")), env="conanrun")
            if not self.dependencies["discovery"].options.client_only:
                self.run(str(Path(self.build_folder, "consumer")), env="conanrun")

# shellcheck shell=bash

# enter_debian_sources PACKAGE...: enters a temporary directory that has the sources of each package in a
# folder of its name. Call it in a subshell, whose exit removes them. The state of the system's apt does not change.
enter_debian_sources() {
  sources=$(mktemp -d)
  trap 'rm -rf "$sources"' EXIT
  chmod a+rx "$sources" # apt downloads as its own user
  cd "$sources" || exit
  mkdir -p lists/partial parts
  sed 's/^Types:.*/Types: deb-src/' /etc/apt/sources.list.d/debian.sources >parts/debian.sources
  apt=(apt-get -qq -o "Dir::State::lists=$sources/lists" -o "Dir::Cache=$sources"
    -o "Dir::Etc::sourceparts=$sources/parts" -o Dir::Etc::sourcelist=/dev/null)
  "${apt[@]}" update
  "${apt[@]}" source --download-only "$@"
  # With Debian's patches, which add functions that the installed headers declare.
  for package; do dpkg-source --extract "$package"_*.dsc "$package" >/dev/null; done
}

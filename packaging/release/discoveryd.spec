# Packages the tree that scripts/release has staged, which also defines discovery_version, discovery_root and packager.
Name: discoveryd
Version: %{discovery_version}
Release: 1
Summary: Service discovery agent that speaks Consul's HTTP API and DNS
License: Apache-2.0 AND LGPL-2.1-or-later AND LGPL-3.0-or-later AND GPL-3.0-or-later WITH GCC-exception-3.1 AND BSD-3-Clause AND BSL-1.0 AND MIT AND Zlib
AutoReqProv: no
Requires(pre): /usr/sbin/useradd

# The program is stripped already, and may be for another architecture.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none

%description
A server for existing Consul clients, and for programs that use libdiscovery. It is linked statically.

%install
cp -a "%{discovery_root}/." "%{buildroot}"
mkdir -p "%{buildroot}/var/lib/discoveryd"

%pre
getent passwd discoveryd >/dev/null ||
  useradd --system --user-group --no-create-home --home-dir /var/lib/discoveryd --shell /sbin/nologin discoveryd

%post
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi

%preun
if [ "$1" -eq 0 ] && [ -d /run/systemd/system ]; then systemctl disable --now discoveryd.service || :; fi

%postun
if [ "$1" -ge 1 ] && [ -d /run/systemd/system ]; then systemctl try-restart discoveryd.service || :; fi

%files
/usr/bin/discoveryd
/usr/lib/systemd/system/discoveryd.service
/usr/share/bash-completion/completions/discoveryd
/usr/share/fish/vendor_completions.d/discoveryd.fish
/usr/share/zsh/site-functions/_discoveryd
/usr/share/man/man1/discoveryd.1.gz
/usr/share/discoveryd
%license /usr/share/doc/discoveryd
%dir %attr(0750, root, discoveryd) /etc/discoveryd
%config(noreplace) /etc/discoveryd/discoveryd.hcl
%dir %attr(0750, discoveryd, discoveryd) /var/lib/discoveryd

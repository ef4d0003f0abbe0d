# Packages the files that .ci/package has staged, with the maintainer scripts of the Debian package.
#
# The package does not own /etc/cronlatch, which postinst creates. If it did, RPM would reset its modes on every
# upgrade and rename the configuration on removal.

# Leave the staged files as they are.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none

Name: cronlatch
Version: %{cronlatch_version}
Release: 1
Summary: %{cronlatch_summary}
License: MIT OR Apache-2.0
Requires: bash
Requires(pre): coreutils
Requires(post): coreutils, (systemd or /usr/sbin/useradd)
Recommends: ca-certificates

%description
%{cronlatch_description}

%install
mkdir -p %{buildroot}
cp -a %{staged} %{buildroot}/usr
mv %{buildroot}/usr/share/zsh/vendor-completions %{buildroot}/usr/share/zsh/site-functions
install -Dm644 %{_sourcedir}/systemd/needrestart.conf %{buildroot}/etc/needrestart/conf.d/cronlatch.conf

%files
%config(noreplace) /etc/needrestart/conf.d/cronlatch.conf
/usr/bin/*
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/share/bash-completion/completions/*
/usr/share/cronlatch
/usr/share/doc/cronlatch
/usr/share/fish/vendor_completions.d/*
/usr/share/man/man1/*
/usr/share/zsh/site-functions/*

# RPM passes the number of versions that will be installed. Each script first translates it to dpkg's arguments.
%pre
if [ "$1" -gt 1 ]; then set -- upgrade; else set -- install; fi
%include %{_sourcedir}/systemd/debian/preinst

%post
if [ "$1" -gt 1 ]; then set -- configure previous; else set -- configure; fi
%include %{_sourcedir}/systemd/debian/postinst

%preun
if [ "$1" -gt 0 ]; then set -- upgrade; else set -- remove; fi
%include %{_sourcedir}/systemd/debian/prerm

%postun
if [ "$1" -gt 0 ]; then set -- upgrade; else set -- remove; fi
%include %{_sourcedir}/systemd/debian/postrm

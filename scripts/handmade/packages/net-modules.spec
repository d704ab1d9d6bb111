Name: net-modules
Version: 0.1
Release: 1
Summary: A package with the name, the architecture and a path of the one in Calico's Vagrant guide
License: Apache-2.0
AutoReqProv: no

%description
%{summary}.

%install
install -D /dev/null %{buildroot}/opt/net-modules/libmesos_network_isolator.so

%files
/opt/net-modules

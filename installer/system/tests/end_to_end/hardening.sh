# shellcheck shell=sh
# Hardens a host, also for later boots. /etc/site.nft has the site's firewall.
set -eu
command -v nft >/dev/null || dnf -qy install nftables

for scope in all default; do
    for setting in rp_filter=1 arp_announce=2 accept_redirects=0 secure_redirects=0 send_redirects=0 accept_source_route=0 shared_media=1; do
        echo "net.ipv4.conf.$scope.$setting"
    done
    echo "net.ipv6.conf.$scope.disable_ipv6=1"
done >/etc/sysctl.d/60-site.conf
printf 'net.ipv4.%s\n' ip_forward=0 tcp_timestamps=0 tcp_rfc1337=1 icmp_ratelimit=100 >>/etc/sysctl.d/60-site.conf
sysctl -q -p /etc/sysctl.d/60-site.conf

# As with `ufw limit`, an address is rejected from its sixth attempt in 30 s, and rejected attempts count.
new='INPUT -p tcp --dport 22 -m conntrack --ctstate NEW -m recent'
over='--update --seconds 30 --hitcount 6 -j REJECT'
cat >/etc/systemd/system/site-firewall.service <<END
[Unit]
Before=ssh.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=nft -f /etc/site.nft
ExecStart=iptables -I $new $over
ExecStart=iptables -I $new --set
# At boot, sshd starts late, as it does behind cloud-init.
ExecStart=sh -c 'systemctl -q is-active ssh || sleep 5'
# A lab host's network outlasts a reboot.
ExecStop=iptables -D $new $over
ExecStop=iptables -D $new --set
ExecStop=nft delete table inet site
[Install]
WantedBy=multi-user.target
END
systemctl enable -q --now site-firewall

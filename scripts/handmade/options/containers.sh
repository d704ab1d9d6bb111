# shellcheck shell=bash
# Containers outside Mesos: without a restart policy, with one, from a unit, and on a Calico network if there is one.
[[ $HOSTNAME == agent-* ]] || exit 0
serve=(busybox sh -c 'trap exit TERM; httpd -f -h / & wait')
docker run -d --name registry -p 5000:80 "${serve[@]}"
docker run -d --name monitor --restart always "${serve[@]}"
docker run --name finished busybox sh -c :
if docker network inspect backend &>/dev/null; then
    docker run -d --name "cache-$HOSTNAME" --net backend --restart unless-stopped "${serve[@]}"
fi
cat >/etc/systemd/system/site-proxy.service <<'END'
[Unit]
Requires=docker.service
After=docker.service

[Service]
ExecStartPre=-/usr/bin/docker rm -f proxy
ExecStart=/usr/bin/docker run --rm --name proxy -p 8000:80 busybox sh -c 'trap exit TERM; httpd -f -h / & wait'
ExecStop=-/usr/bin/docker stop proxy
END
systemctl start site-proxy
timeout 60 sh -c 'until docker top proxy; do sleep 0.3; done'

#!/bin/bash
# Packs the programs of the stacks as images of one layer, with busybox. Each becomes an archive in the folder $1.
# The tag with `-r1` is a rebuild: a release that changes nothing for visitors.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
cd "$1"

from_debian() {
    apt-get download -qq "$@"
    for package in ./*.deb; do dpkg-deb -x "$package" root && rm "$package"; done
}

from_conda() {
    micromamba create --quiet --yes --always-copy --override-channels --channel conda-forge \
        --prefix "$PWD/root/opt/conda" --relocate-prefix /opt/conda "$@"
    rm -rf root/opt/conda/{include,conda-meta,share/{doc,man}}
}

from_machine() {
    cp --recursive --dereference --parents --no-clobber "$@" root
}

from_pypi() {
    local library
    library=$(/usr/bin/python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')
    from_machine /usr/bin/python3 "$library"
    /usr/bin/python3 -m compileall -q "root$library" >/dev/null
    /usr/bin/python3 -m pip install --quiet --target root/opt/python --requirement "$here/$1"
}

# Copies the libraries of this machine that the programs need.
add_libraries() {
    local own="$PWD/root/usr/lib/$(uname -m)-linux-gnu"
    find root -type f \( -path '*bin/*' -o -name '*.so*' \) -exec env LD_LIBRARY_PATH="$own" ldd {} + >libraries 2>/dev/null || true
    grep -oE '[[:space:]]/(usr/)?lib[^ ]*' libraries | sort -u | xargs -r cp --dereference --parents --no-clobber -t root
}

# image NAME TAG COMMAND...: the command fills the folder `root`.
image() {
    local name="registry.example.com/$1:$2" archive="$1-$2.tar"
    [[ -e $archive ]] && return
    echo "$name"
    rm -rf root && mkdir -p root/{bin,etc,run,tmp,usr/bin} && chmod 1777 root/{run,tmp}
    "${@:3}"
    from_debian busybox
    add_libraries
    for applet in $(root/bin/busybox --list); do [[ -e root/bin/$applet ]] || ln -s busybox "root/bin/$applet"; done
    ln -sf /bin/busybox root/usr/bin/env
    printf 'root:x:0:0::/:/bin/sh\napp:x:1000:1000::/tmp:/bin/sh\n' >root/etc/passwd
    printf 'root:x:0:\napp:x:1000:\n' >root/etc/group
    tar --create --file layer.tar --directory root .
    cat >config.json <<END
{"os": "linux", "architecture": "$(dpkg --print-architecture)",
 "config": {"User": "1000:1000", "Env": ["PATH=/opt/conda/bin:/opt/python/bin:/usr/sbin:/usr/bin:/bin", "PYTHONPATH=/opt/python"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -d' ' -f1)"]}}
END
    echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$name\", \"$name-r1\"], \"Layers\": [\"layer.tar\"]}]" >manifest.json
    tar --create --remove-files --file new manifest.json config.json layer.tar
    mv new "$archive" && rm -rf root libraries
}

gitea() {
    from_conda --no-deps "gitea=$1"
    from_machine /usr/bin/git /bin/bash /usr/share/git-core/templates
    for part in receive-pack upload-pack; do ln -s git "root/usr/bin/git-$part"; done
}

image traefik 3.7 from_conda --no-deps traefik=3.7
image postgresql 17 from_conda postgresql=17
image redis 7 from_conda redis-server=7
image gitea 1.25.4 gitea 1.25.4
image gitea 1.25.5 gitea 1.25.5
image pgbouncer 1.18 from_debian pgbouncer libevent-2.1-7 libc-ares2
image nginx 1.22 from_debian nginx
image redis-exporter 1.45 from_debian prometheus-redis-exporter
image mlflow 3.3.2 from_pypi tracking/requirements.txt
image celery 5.5 from_pypi jobs/requirements.txt
image distribution 2.8 from_debian docker-registry
image haproxy 2.6 from_debian haproxy liblua5.3-0 libopentracing-c-wrapper0 libopentracing1
image caddy 2.6 from_debian caddy
image influxdb 1.6 from_debian influxdb influxdb-client
image etcd 3.4 from_debian etcd-server
image minio 2025.1 from_conda --no-deps minio-server=2025.01 minio-client
image meilisearch 1.5 from_conda meilisearch=1.5
image apache 2.4 from_debian apache2-bin libapr1 libaprutil1
image alertmanager 0.25 from_debian prometheus-alertmanager
image pushgateway 1.5 from_debian prometheus-pushgateway
image lighttpd 1.4 from_debian lighttpd lighttpd-mod-webdav
image victoriametrics 1.79 from_debian victoria-metrics
image webdis 0.1 from_debian webdis libb64-0d libevent-2.1-7 libhiredis0.14 libjansson4
image mariadb 10.11 from_debian mariadb-server-core mariadb-client-core libmariadb3 libaio1 libnuma1 liburing2 libedit2 libncurses6
image jupyterhub 4.1.6 from_pypi notebooks/requirements-4.txt
image jupyterhub 5.2.1 from_pypi notebooks/requirements-5.txt
image configurable-http-proxy 5.2 from_conda configurable-http-proxy=5.2
image kinto 26.5 from_pypi settings/requirements.txt
# Varnish compiles its settings at each start. tcc is enough for that, and far smaller than gcc.
image varnish 7.1 from_debian varnish libvarnishapi3 libjemalloc2 libedit2 tcc libc6-dev prometheus-varnish-exporter

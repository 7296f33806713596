# shellcheck shell=bash
# Installs the parts of the guest that do not depend on the checkout's code, in the working directory.

GUEST_PACKAGES=(
  # The kernel depends on a generator of RAM disks, and tiny-initramfs is the quickest one.
  linux-image-amd64 tiny-initramfs busybox-static kmod udev systemd-sysv dbus
  curl e2fsprogs iproute2 iptables nftables openssl procps
  docker.io docker-cli docker-buildx docker-compose
  containernetworking-plugins etcd-server
)

# Runs `install_PART DIRECTORY`, unless an earlier run has completed it.
install_once() {
  local part=$1
  if [ -f "$part.complete" ]; then return; fi
  rm -rf "$part"
  "install_$part" "$PWD/$part"
  touch "$part.complete"
}

install_nodejs() {
  micromamba create --quiet --yes --channel conda-forge --prefix "$1" \
    --relocate-prefix /opt/nodejs nodejs=26
  rm -rf "$1/include"
}

install_kubernetes() {
  micromamba create --quiet --yes --channel conda-forge --prefix "$1" \
    kubernetes-{client,node,server}=1.34 kubernetes-helm coredns
}

install_release() {
  local build
  build=$(node "$CHECKOUT/test/released/build-release.mjs" "$RELEASE_COMMIT")
  # The script asks for declarations, which this build lacks and the image does not need. Other tests
  # share the build, so it is not changed.
  rm -rf release-build
  cp --archive --reflink=auto "$build" release-build
  touch release-build/apps/node/dist/index.d.ts
  node release-build/scripts/build/image-files.mjs "$1/files"
  cp --archive --dereference release-build/deploy "$1"
  rm -rf release-build
}

debian_with_nodejs() {
  local release=$1 directory=$2
  shift 2
  mmdebstrap --variant=apt --dpkgopt=force-unsafe-io "$@" "$release" "$directory"
  cp --archive --link nodejs "$directory/opt/"
  ln --symbolic --target-directory="$directory/usr/local/bin" /opt/nodejs/bin/{node,npm,npx}
}

# The files of the image that stands in for the Dockerfile's base.
install_base() {
  debian_with_nodejs bookworm "$1"
  useradd --root "$1" --create-home --uid 1000 node
}

install_debian() {
  debian_with_nodejs trixie "$1" --include="${GUEST_PACKAGES[*]}"
}

# Debian's kernel has the drivers for the disk and the exchange directory only as modules.
install_ramdisk() {
  local drivers=(virtio_pci virtio_blk crc32c_generic ext4 9pnet_virtio 9p) action module
  mkdir -p "$1"/{dev,disk}
  install debian/usr/bin/busybox "$SUITE/inside/init" "$1"
  chroot debian modprobe --set-version "$(ls debian/lib/modules)" --show-depends --all "${drivers[@]}" |
    while read -r action module _; do
      local name=${module##*/}
      if [ "$action" != insmod ] || [ -f "$1/${name%.xz}" ]; then continue; fi
      xz --decompress <"debian/$module" >"$1/${name%.xz}"
      echo "${name%.xz}" >>"$1/modules"
    done
  env --chdir="$1" sh -c 'find . | ./busybox cpio -o -H newc' >ramdisk.cpio
}

# shellcheck shell=bash
# Assembles the guest's disk from the installed system and the checkout's build.

# build_disk PART...: runs `add_PART` for each part.
build_disk() {
  local part
  for part in nodejs debian ramdisk; do
    install_once "$part"
  done
  rm -rf --one-file-system root
  # Existing files are changed only in /etc, so the others can be hard links.
  cp --archive --link debian root
  cp --archive --remove-destination debian/etc root/
  configure_system
  for part in "$@"; do
    "add_$part"
  done
  # A running guest keeps the disk that it has opened.
  rm -f disk.partial
  mke2fs -q -t ext4 -d root disk.partial 20G
  mv disk.partial disk
  rm -rf --one-file-system root
}

configure_system() {
  cp --recursive "$SUITE/etc" root/
  mkdir root/exchange
  # A system without an ID counts as new, and enables all its services.
  tr -d - </proc/sys/kernel/random/uuid >root/etc/machine-id
  chroot root systemctl --quiet disable containerd.service docker.service etcd.service
  chroot root systemctl --quiet mask getty.target timers.target ldconfig.service
  chroot root systemctl --quiet enable scenario.service
}

add_kubernetes() {
  install_once kubernetes
  cp --link --dereference kubernetes/bin/{kube*,helm,coredns} root/usr/local/bin/
}

# The programs and deployment files of the last release.
add_release() {
  install_once release
  cp --archive --link release root/opt/
}

add_images() {
  install_once base
  install_once images
  export_images root/images
  install "$SUITE/host/import-images.sh" root/images/
  unshare --mount --net --pid --kill-child sh -ec '
    mount --bind root root
    mount -t proc proc root/proc
    mount -t tmpfs tmpfs root/run
    mount --rbind /sys root/sys
    exec chroot root env -i PATH=/usr/sbin:/usr/bin /images/import-images.sh'
  rm -r root/images
}

# Installs the SDK for the writer. That leaves a cache and a lockfile, with which the systemd guide's
# `npm install` needs no registry.
add_packages() {
  node "$CHECKOUT/scripts/pack.mjs"
  cp --recursive "$CHECKOUT/tarballs" root/opt/client
  env --chdir=root/opt/client npm install --ignore-scripts --no-audit --cache "$PWD/root/root/.npm" \
    --omit-lockfile-registry-resolved=false
  cp --recursive "$CHECKOUT/tarballs" root/root/
  cp root/opt/client/package-lock.json root/root/tarballs/
}

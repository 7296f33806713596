# shellcheck shell=bash
# Builds the container images outside the guest, where that takes seconds.

DOCKERFILE=$CHECKOUT/deploy/docker/Dockerfile
BASE_IMAGE=$(grep '^ARG BASE=' "$DOCKERFILE" | cut -d= -f2)

builder() {
  BUILDAH_FORMAT=docker BUILDAH_ISOLATION=chroot \
    buildah --storage-driver=overlay --root="$PWD/images/layers" --runroot="$PWD/images/run" "$@"
}

# image_of NAME PATH [OPTIONS OF `buildah config`]
image_of() {
  local container
  container=$(builder from scratch)
  builder copy --quiet "$container" "$2" /
  builder config "${@:3}" "$container"
  builder commit --quiet --rm "$container" "$1"
}

install_images() {
  image_of "$BASE_IMAGE" base --env PATH=/usr/local/bin:/usr/sbin:/usr/bin
  image_of localhost/pause:latest debian/usr/bin/busybox \
    --user 65535 --entrypoint '["/busybox", "sleep", "365d"]'
}

# Saves the images for Docker and for Kubernetes in two subdirectories of the given one.
export_images() {
  local directory=$1 version image released=registry.example.com/titan:$RELEASE_VERSION
  version=$(node --print 'require(process.argv[1]).version' "$CHECKOUT/package.json")
  # This is the name in the Kubernetes guide.
  image=registry.example.com/titan:$version
  rm -rf image-files
  node "$CHECKOUT/scripts/build/image-files.mjs" image-files
  image_of localhost/titan-files:latest image-files
  builder build --pull-never --build-context "files=$PWD/image-files" --tag "$image" \
    "$CHECKOUT/deploy/docker"
  builder build --pull-never --build-context "files=$PWD/release/files" --tag "$released" \
    release/deploy/docker
  mkdir -p "$directory"/{docker,kubernetes}
  save_image "$BASE_IMAGE" "$directory/docker/base.tar"
  save_image localhost/titan-files:latest "$directory/docker/files.tar"
  save_image localhost/pause:latest "$directory/kubernetes/pause.tar"
  save_image "$image" "$directory/kubernetes/titan.tar"
  save_image "$released" "$directory/kubernetes/released.tar"
  ln "$directory"/{kubernetes,docker}/released.tar
  builder rmi "$image" "$released" localhost/titan-files:latest
}

save_image() {
  builder push --quiet "$1" "docker-archive:$2:$1"
}

# The Dockerfile's first stage needs the npm registry, so no scenario can run it.
build_whole_dockerfile() {
  local container certificates=/etc/ssl/certs/ca-certificates.crt
  {
    echo "registry=$(npm config get registry)"
    echo "cafile=$certificates"
  } >npmrc
  builder build --pull-never --file "$DOCKERFILE" --tag localhost/whole \
    --volume "$certificates:$certificates:ro" --volume "$PWD/npmrc:/root/.npmrc:ro" "$CHECKOUT"
  container=$(builder from --pull-never localhost/whole)
  builder run "$container" titan-node --version
  builder rm "$container"
  builder rmi localhost/whole
  echo "dockerfile: passed"
}

# titan-node and the `titan` command. Build it at the root of the repository:
#
#   docker build -f deploy/docker/Dockerfile -t titan .
#
ARG BASE=docker.io/library/node:26-bookworm-slim
# Docker's legacy builder does not set BUILDPLATFORM, and needs a default. Buildah 1.28 rejects that
# default inside FROM, but not here.
ARG NATIVE_PLATFORM=${BUILDPLATFORM:-linux}

# The result is plain JavaScript, so one build serves all architectures.
FROM --platform=$NATIVE_PLATFORM $BASE AS build
WORKDIR /src
ENV CI=true
COPY . .
RUN pnpm="npx --yes $(node -p 'require("./package.json").packageManager')" \
  && $pnpm install --frozen-lockfile \
  && $pnpm exec turbo run build --filter=@titan/node --filter=@titan/cli \
  && node scripts/build/image-files.mjs /out

# `--build-context files=DIR` replaces this stage with the output of scripts/build/image-files.mjs.
FROM scratch AS files
COPY --from=build /out /

FROM $BASE
COPY --from=files / /usr/local/lib/titan/
# distkv's manifests run ./distkv-server and ./distkv-client, and the working directory is /.
# A new volume inherits the mode of /data, so any user can write to it.
RUN ln -s ../lib/titan/node_modules/@titan/node/bin/titan-node.js /usr/local/bin/titan-node \
  && ln -s ../lib/titan/node_modules/@titan/cli/bin/titan.js /usr/local/bin/titan \
  && for name in server client; do install -m 0755 /dev/null /distkv-$name; done \
  && printf '#!/bin/sh\nexec /usr/local/lib/titan/entrypoint.sh --compat distkv "$@"\n' >/distkv-server \
  && printf '#!/bin/sh\nexec titan --compat distkv "$@"\n' >/distkv-client \
  && install -d -o 1000 -g 1000 -m 0777 /data
# The `titan` command adapts its advice to this. `docker exec` bypasses the entrypoint.
ENV TITAN_IN_CONTAINER=true
# Kubernetes can verify runAsNonRoot only for a numeric user.
USER 1000:1000
VOLUME /data
# Clients, peers.
EXPOSE 7420 7421
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s --retries=3 \
  CMD ["node", "/usr/local/lib/titan/healthy.mjs"]
ENTRYPOINT ["/usr/local/lib/titan/entrypoint.sh"]

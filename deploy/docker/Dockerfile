# titan-node and the command line `titan`, on Node. Build it at the root of the repository:
#
#   docker build -f deploy/docker/Dockerfile -t titan .
#
FROM node:22-bookworm-slim AS build
WORKDIR /src
ENV CI=true
COPY . .
# The version of pnpm that package.json pins; the lockfile decides the rest.
RUN pnpm="npx --yes $(node -p 'JSON.parse(require("node:fs").readFileSync("package.json")).packageManager')" \
  && $pnpm install --frozen-lockfile \
  && $pnpm exec turbo run build --filter=@titan/node --filter=@titan/cli \
  && $pnpm --filter=@titan/node --prod --legacy deploy /out/node \
  && $pnpm --filter=@titan/cli --prod --legacy deploy /out/cli \
  # Type declarations, maps and sources are for those who build.
  && find /out -type f \( -name '*.map' -o -name '*.d.ts' -o -name '*.d.cts' -o -name '*.d.mts' \) -delete

FROM node:22-bookworm-slim
COPY --from=build /out /usr/local/lib/titan
COPY deploy/docker/entrypoint.sh deploy/docker/healthy.mjs /usr/local/lib/titan/
RUN ln -s ../lib/titan/node/bin/titan-node.js /usr/local/bin/titan-node \
  && ln -s ../lib/titan/cli/bin/titan.js /usr/local/bin/titan \
  && mkdir /data && chown node:node /data
USER node
VOLUME /data
# Clients, peers.
EXPOSE 7420 7421
STOPSIGNAL SIGTERM
# Serving, not just alive.
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s --retries=3 \
  CMD ["node", "/usr/local/lib/titan/healthy.mjs"]
ENTRYPOINT ["/usr/local/lib/titan/entrypoint.sh"]

import { defineConfig } from "vite";

export default defineConfig({
  appType: "custom",
  // The store's files are not source code.
  server: { watch: { ignored: ["**/data/**"] } },
  plugins: [
    {
      name: "visits",
      configureServer(server): void {
        server.middlewares.use("/visits", (_request, response) => {
          server
            .ssrLoadModule("/src/visits.ts")
            .then(async ({ countVisit }) => response.end(await countVisit()))
            .catch((error: unknown) => response.writeHead(500).end(String(error)));
        });
      },
    },
  ],
});

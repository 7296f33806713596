import { createServer } from "node:http";
import { openShared } from "@titan/bitcask/shared";

const db = await openShared("./data", { values: "json" });

const server = createServer((_request, response) => {
  db.increment("visits").then(
    ({ value }) => response.end(JSON.stringify({ visits: value, pid: process.pid })),
    (error) => response.writeHead(503).end(String(error)),
  );
});
server.listen(Number(process.env.PORT ?? 3000), "127.0.0.1", () => process.send?.("ready"));

// pm2 stops a worker with SIGINT. If this one owns the store, closing hands it to another.
process.once("SIGINT", () => server.close(() => void db.close().then(() => process.exit())));

/** `npm run demo -- [NAME]`: installs, builds and runs the demos of apps/node/test/demos. */
import { ensureInstalled, turbo } from "./toolchain.mjs";

await ensureInstalled();
const built = await turbo("build", "--filter=@titan/node", "--output-logs=errors-only");
if (built !== 0) process.exit(built);

process.argv.splice(2, 0, "demos");
await import("../apps/node/scripts/suite.mjs");

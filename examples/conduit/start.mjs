/** Installs and builds what a fresh clone lacks, and runs Conduit. */
import { ensureInstalled, runNode } from "../../scripts/toolchain.mjs";

await ensureInstalled();
const code = await runNode(["scripts/build/light-build.mjs"]);
if (code !== 0) process.exit(code);
await import("./main.ts");

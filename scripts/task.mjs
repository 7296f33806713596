/** Runs tasks of turbo.json through the pinned pnpm, which turbo needs and nobody has to install. */
import { ensureInstalled, turbo } from "./toolchain.mjs";

await ensureInstalled();
process.exit(await turbo(...process.argv.slice(2), "--output-logs=new-only"));

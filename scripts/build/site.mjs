/**
 * `npm run site`: installs the site's tools and builds it into site/dist, from built packages.
 * With `--serve`, it then serves the result on loopback.
 */
import { parseArgs } from "node:util";
import { pnpm } from "../toolchain.mjs";

const { values } = parseArgs({ options: { serve: { type: "boolean" } } });
const steps = [
  ["install", "--frozen-lockfile", "--prefer-offline"],
  ["run", "build"],
];
if (values.serve) steps.push(["run", "serve"]);
for (const step of steps) {
  const code = await pnpm("--dir=site", ...step);
  if (code !== 0) process.exit(code);
}

/** Packs the built packages into tarballs/, from which they install without being published. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { pack } from "./published.mjs";
import { ROOT } from "./toolchain.mjs";

const destination = join(ROOT, "tarballs");
// Tarballs of another version would be installed along with these.
rmSync(destination, { recursive: true, force: true });
console.log(pack(destination).join("\n"));

/** Packs the built packages into tarballs/, with a package.json that installs them all. */
import { rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { manifestFor, pack } from "./release/tarballs.mjs";
import { ROOT } from "./toolchain.mjs";

const destination = join(ROOT, "tarballs");
rmSync(destination, { recursive: true, force: true });
const files = pack(destination).map((file) => basename(file));
writeFileSync(join(destination, "package.json"), manifestFor(files));
console.log(`Packed ${files.length} packages into ${destination}`);

/** Installs a release that `write-packages.mjs` has packed. Its dependencies are this checkout's. */
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { brotliDecompressSync } from "node:zlib";

const ROOT = join(import.meta.dirname, "..", "..", "..", "..");

/** @returns the paths of its server, its SDK and its store */
export function installRelease(release, folder) {
  const packed = readFileSync(join(import.meta.dirname, `${release}-packages.json.br`));
  const modules = join(folder, "node_modules");
  const place = (path) => {
    mkdirSync(dirname(join(modules, path)), { recursive: true });
    return join(modules, path);
  };
  for (const [path, text] of Object.entries(JSON.parse(brotliDecompressSync(packed)))) {
    writeFileSync(place(path), text, { mode: 0o755 });
    if (!path.endsWith("/package.json")) continue;
    const { dependencies = {}, repository } = JSON.parse(text);
    for (const name of Object.keys(dependencies)) {
      if (name.startsWith("@titan/") || existsSync(join(modules, name))) continue;
      symlinkSync(join(ROOT, repository.directory, "node_modules", name), place(name), "junction");
    }
  }
  return {
    server: join(modules, "@titan/node/bin/titan-node.js"),
    sdk: join(modules, "@titan/client/dist/index.js"),
    store: join(modules, "@titan/bitcask/dist/index.js"),
  };
}

/**
 * Build options for a command's program: one CommonJS file that includes its dependencies, which
 * `loadProgram` of `@titan/platform/code-cache` runs. Their licences are written beside it.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { licenseNotices } from "./license-notices.js";

/** The part of esbuild's plugin API that is used here. */
interface Build {
  readonly initialOptions: { metafile?: boolean };
  onEnd(callback: (result: { metafile?: { inputs: object } | undefined }) => void): void;
  onLoad(options: { filter: RegExp }, callback: () => { contents: string }): void;
}

/**
 * Defines `import.meta.url` in CommonJS output. tsup's shim does not escape the path, so it fails in
 * a directory with `#`, `?` or `%` in its name.
 */
export function defineModuleUrl(
  options: { define?: object },
  { format }: { format: string },
): void {
  if (format !== "cjs") return;
  const js = '"use strict";const moduleFileUrl=require("node:url").pathToFileURL(__filename).href;';
  const define = { ...options.define, "import.meta.url": "moduleFileUrl" };
  Object.assign(options, { banner: { js }, define });
}

/** @param external packages that are loaded on demand, or shared with the user's code */
export function programBundle(entry: string, external: readonly string[]) {
  // grpc-js loads its proto loader only for channelz and ORCA, and the server only for --compat.
  const excluded = [...external, "@grpc/proto-loader"];
  return {
    entry: { program: entry },
    format: ["cjs" as const],
    // Names are kept, for stack traces and profiles.
    minifyWhitespace: true,
    external: excluded,
    noExternal: [new RegExp(`^(?!(${excluded.join("|")})($|/))`)],
    esbuildOptions(options: object): void {
      defineModuleUrl(options, { format: "cjs" });
      const supported = { "dynamic-import": false };
      Object.assign(options, { mainFields: ["module", "main"], lineLimit: 120, supported });
    },
    esbuildPlugins: [{ name: "program-bundle", setup }],
  };
}

function setup(build: Build): void {
  // zod's default messages are in English. Its other languages would be a tenth of the bundle.
  build.onLoad({ filter: /zod[\\/]v4[\\/]locales[\\/]index\.js$/ }, () => ({
    contents: 'export { default as en } from "./en.js";',
  }));
  build.initialOptions.metafile = true;
  build.onEnd(({ metafile }) => {
    const inputs = Object.keys(metafile?.inputs ?? {});
    // Both programs include @titan/proto, which includes protobuf.js.
    const notices = licenseNotices("program.cjs", inputs, ["../../packages/proto"]);
    mkdirSync("dist", { recursive: true });
    writeFileSync("dist/THIRD-PARTY-LICENSES", notices);
  });
}

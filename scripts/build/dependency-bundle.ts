/**
 * Build steps that bundle a library's dependency into one CommonJS file, which its ES modules and
 * its CommonJS modules share. They must come before `sharedCommonJs`, which changes the format.
 */
import { writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, resolve } from "node:path";
import type { Options } from "tsup";
import { licenseNotices } from "./license-notices.js";

type Plugin = NonNullable<Options["esbuildPlugins"]>[number];

interface DependencyBundle {
  /** The imports that the file replaces. */
  readonly filter: RegExp;
  /** The source of its entry point. */
  readonly source: string;
  /** It must be in the folder of the built modules that import it. */
  readonly outfile: string;
  readonly external?: string[];
  /** Expressions to replace, as for esbuild. */
  readonly define?: Record<string, string>;
  /** Whether names are shortened, which makes stack traces harder to read. */
  readonly minify?: boolean;
}

/** A program that is bundled as an ES module has no `require` for Node's own modules. */
const builtIns: Plugin = {
  name: "built-ins",
  setup(build) {
    build.onResolve({ filter: /^node:/ }, ({ path, namespace }) =>
      namespace === "built-in" ? { path, external: true } : { path, namespace: "built-in" },
    );
    build.onLoad({ filter: /./, namespace: "built-in" }, ({ path }) => ({
      contents: `try { module.exports = require("${path}"); }
        catch { module.exports = process.getBuiltinModule("${path}"); }`,
    }));
  },
};

export function dependencyBundle(bundle: DependencyBundle): Plugin {
  const { filter, source, outfile, external = [], define = {}, minify = false } = bundle;
  const name = basename(outfile);
  return {
    name,
    setup(build) {
      const root = build.initialOptions.absWorkingDir ?? process.cwd();
      const target = resolve(root, outfile);
      build.onResolve({ filter }, () => ({ path: `./${name}`, external: true }));
      build.onEnd(({ outputFiles = [] }) => {
        for (const { path, text } of outputFiles) {
          if (text.includes(`"./${name}"`) && dirname(path) !== dirname(target))
            throw new Error(`${path} imports ${name}, which is not in its folder`);
        }
      });
      if (build.initialOptions.format !== "esm") return;
      build.onEnd(async () => {
        const { metafile } = await build.esbuild.build({
          absWorkingDir: root,
          stdin: { contents: source, resolveDir: root },
          outfile: target,
          bundle: true,
          format: "cjs",
          platform: "node",
          target: "node26",
          mainFields: ["module", "main"],
          external,
          define,
          plugins: [builtIns],
          // Jest has no `import()` in CommonJS.
          supported: { "dynamic-import": false },
          ...(minify ? { minify } : { minifyWhitespace: true }),
          lineLimit: 120,
          metafile: true,
        });
        writeFileSync(`${target}.LICENSE.txt`, licenseNotices(name, Object.keys(metafile.inputs)));
      });
    },
  };
}

/**
 * Bundles nice-grpc, so that it loads the pinned version of grpc-js. It accepts any recent version,
 * so an installer could otherwise give it another one. Packages whose objects reach the user's
 * program, such as errors and metadata, are not bundled. A build that uses this needs `noExternal:
 * [NICE_GRPC]`.
 */
export function niceGrpcBundle(): Plugin {
  const names = Object.keys(createRequire(resolve("package.json"))("nice-grpc") as object);
  return dependencyBundle({
    filter: NICE_GRPC,
    // Node.js finds the exports of a CommonJS file only if they are named in it.
    source: `export { ${names.join(", ")} } from "nice-grpc";`,
    outfile: "dist/nice-grpc.cjs",
    external: ["@grpc/grpc-js", "nice-grpc-common"],
  });
}

export const NICE_GRPC = /^nice-grpc$/;

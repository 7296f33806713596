/** Build steps that keep the CommonJS copy of a library small. */
import type { Options } from "tsup";

type Plugin = NonNullable<Options["esbuildPlugins"]>[number];

/** Names stay for stack traces, and lines are short because Node.js prints the one that threw. */
export const COMPACT = { minifyWhitespace: true, lineLimit: 120 };

/** Removes whitespace and comments, including the annotations that help a bundler drop code. */
export const compact: Plugin = {
  name: "compact",
  setup(build) {
    Object.assign(build.initialOptions, COMPACT);
  },
};

/**
 * Makes CommonJS output compact, and lets its entry points share chunks. esbuild splits only ES
 * modules, so these are built and then converted. Plugins after this one see the format "esm".
 */
export const sharedCommonJs: Plugin = {
  name: "shared-commonjs",
  setup(build) {
    if (build.initialOptions.format !== "cjs") return;
    Object.assign(build.initialOptions, { format: "esm", splitting: true });
    build.onEnd(async ({ outputFiles = [] }) => {
      for (const file of outputFiles) {
        const { code } = await build.esbuild.transform(file.text, {
          // Tools such as are-the-types-wrong find a default export only in esbuild's usual layout.
          ...(/ as default\b/.test(file.text) ? {} : COMPACT),
          format: "cjs",
          platform: "node",
          // With this extension, a default import means what it does in Node.js.
          sourcefile: "chunk.mjs",
          banner: '"use strict";',
          // Jest has no `import()` in CommonJS.
          supported: { "dynamic-import": false },
        });
        file.contents = Buffer.from(code);
      }
    });
  },
};

/**
 * A build step that lets `--log-caller` name source files in the bundled program. It appends the
 * source position of each logging call as `LOG_SITES`, which is far smaller than a source map.
 */
import { SourceMap, type SourceMapPayload } from "node:module";
import { basename } from "node:path";
import type { Options } from "tsup";

type Plugin = NonNullable<Options["esbuildPlugins"]>[number];

/**
 * V8 reports a call at the method's name, or at the parenthesis after a computed name. The bundler may
 * break a line after the dot or the parenthesis.
 */
const LOG_CALL = /(?<=^|\.)(?:debug|info|warn|error)\(|(?<=\])\((?:\{|$)|(?<=\[level\])\(/g;

export const logSites: Plugin = {
  name: "log-sites",
  setup(build) {
    Object.assign(build.initialOptions, { sourcemap: "external", sourcesContent: false });
    build.onEnd(({ outputFiles = [] }) => {
      const at = outputFiles.findIndex(({ path }) => path.endsWith(".map"));
      if (at === -1) return;
      const [map] = outputFiles.splice(at, 1);
      const [program] = outputFiles;
      if (map === undefined || program === undefined) return;
      const sites = sitesOf(program.text, new SourceMap(JSON.parse(map.text) as SourceMapPayload));
      program.contents = Buffer.from(`${program.text}var LOG_SITES=${JSON.stringify(sites)};\n`);
    });
  },
};

function sitesOf(program: string, map: SourceMap): Record<string, string> {
  const sites: Record<string, string> = {};
  for (const [line, text] of program.split("\n").entries()) {
    for (const { index } of text.matchAll(LOG_CALL)) {
      const entry = map.findEntry(line, index);
      if (!("originalSource" in entry) || !entry.originalSource.endsWith(".ts")) continue;
      const position = `${basename(entry.originalSource)}:${entry.originalLine + 1}`;
      sites[`program.cjs:${line + 1}:${index + 1}`] = position;
    }
  }
  return sites;
}

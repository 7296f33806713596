/**
 * A build step that declares top-level constants with `const` again. esbuild's bundler turns them
 * into `var`, which V8 has to load and check at each use instead of compiling the value in.
 */
import type { Options } from "tsup";

type Plugin = NonNullable<Options["esbuildPlugins"]>[number];
type Esbuild = Parameters<Plugin["setup"]>[0]["esbuild"];
type TransformOptions = Parameters<Esbuild["transform"]>[1];

/** In unminified output, only top-level declarations are not indented. */
const TOP_LEVEL_VARIABLE = /^var ([\w$]+) = /gm;

function withConstants(code: string, except: ReadonlySet<string>): string {
  return code.replace(TOP_LEVEL_VARIABLE, (declaration, name: string) =>
    except.has(name) ? declaration : `const ${name} = `,
  );
}

/** The top-level variables that `code` assigns. esbuild reports each when all are constants. */
async function assignedIn(code: string, esbuild: Esbuild): Promise<Set<string>> {
  const { warnings } = await esbuild.transform(withConstants(code, new Set()));
  const assignments = warnings.filter(({ id }) => id === "assign-to-constant");
  return new Set(assignments.map(({ text }) => text.split('"')[1] ?? ""));
}

/** @param finish a transformation to apply afterwards, such as one that removes whitespace */
export function constants(finish?: TransformOptions): Plugin {
  return {
    name: "constants",
    setup(build) {
      const { esbuild } = build;
      build.onEnd(async ({ outputFiles = [] }) => {
        for (const file of outputFiles) {
          const code = withConstants(file.text, await assignedIn(file.text, esbuild));
          // With this setting, an assignment that was missed fails the build.
          const checked = await esbuild.transform(code, {
            ...finish,
            logOverride: { "assign-to-constant": "error" },
          });
          file.contents = Buffer.from(finish === undefined ? code : checked.code);
        }
      });
    },
  };
}

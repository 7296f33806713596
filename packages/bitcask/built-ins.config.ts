/**
 * A build step that makes the store load fewer of Node's built-in modules, which otherwise take a
 * quarter of a short program's time. The source keeps its plain imports.
 *
 * - Importing a built-in module as ESM runs all its lazy getters: `node:fs` loads its streams,
 *   watchers and `readline`. `process.getBuiltinModule` does not.
 * - A module that only some features need is loaded by the first call of one of its functions.
 */
import type { Options } from "tsup";

type Plugin = NonNullable<Options["esbuildPlugins"]>[number];

/** Only plain functions may be imported from these; anything else fails the build. */
const ON_FIRST_CALL = new Set(["node:child_process", "node:crypto"]);
const NAMESPACE = "built-in";
const LOADER = "built-in-loader";

const LOADER_SOURCE = `
  export function builtInModule(id) {
    return process.getBuiltinModule(id);
  }
  export function builtInValue(id, name) {
    return builtInModule(id)[name];
  }
  export function builtInFunction(id, name) {
    let loaded;
    return (...args) => (loaded ??= builtInValue(id, name))(...args);
  }`;

/** A module with the exports of `id`. Those that nothing imports are left out of the bundle. */
function sourceOf(id: string): string {
  const isLazy = ON_FIRST_CALL.has(id);
  const members = Object.entries(
    Object.getOwnPropertyDescriptors(process.getBuiltinModule(id)),
  ).filter(([name, { enumerable, value }]) =>
    isLazy ? typeof value === "function" && /^[a-z]/.test(name) : enumerable,
  );
  const getter = isLazy ? "builtInFunction" : "builtInValue";
  return [
    `import { builtInModule, ${getter} } from "${LOADER}";`,
    isLazy ? "" : `export default /* @__PURE__ */ builtInModule("${id}");`,
    ...members.map(
      ([name]) => `export const ${name} = /* @__PURE__ */ ${getter}("${id}", "${name}");`,
    ),
  ].join("\n");
}

/** In CommonJS, `require` is already cheap, and test runners replace modules through it. */
export function builtIns(format: "esm" | "cjs", ...otherPlugins: Plugin[]): Options {
  const plugin: Plugin = {
    name: NAMESPACE,
    setup(build) {
      build.onResolve({ filter: new RegExp(`^(node:|${LOADER}$)`) }, (found) => {
        const { path, namespace, importer } = found;
        // What only the command or the memory ports import would otherwise affect the shared chunks.
        const isExempt =
          namespace === NAMESPACE || /[\\/]src[\\/](cli|testing)[\\/][^\\/]+$/.test(importer);
        const isReplaced = !isExempt && (format === "esm" || ON_FIRST_CALL.has(path));
        if (isReplaced || path === LOADER) return { path, namespace: NAMESPACE };
        return { path, external: true, sideEffects: false };
      });
      build.onLoad({ filter: /./, namespace: NAMESPACE }, ({ path }) => ({
        contents: path === LOADER ? LOADER_SOURCE : sourceOf(path),
      }));
    },
  };
  return { esbuildPlugins: [plugin, ...otherPlugins], removeNodeProtocol: false };
}

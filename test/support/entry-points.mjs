/** The entry points of the published packages, as the compiler sees them. */
import { join } from "node:path";
import ts from "typescript";
import { readPackages } from "../../scripts/release/published.mjs";

/**
 * The published libraries of a checkout. Each entry point has the name by which programs import it,
 * its source file, and its built declarations.
 *
 * @param {string} root
 * @returns {{ name: string, entries: { name: string, source: string, types: string }[] }[]}
 */
export function readLibraries(root) {
  return readPackages(root)
    .filter(({ manifest }) => manifest.private !== true && manifest.exports !== undefined)
    .map(({ folder, manifest }) => ({
      name: manifest.name,
      entries: Object.entries(manifest.exports)
        .filter(([, target]) => target.require !== undefined)
        .map(([subpath, target]) => ({
          name: manifest.name + subpath.slice(1),
          source: join(folder, "src", subpath, "index.ts"),
          types: join(folder, target.require.types),
        })),
    }));
}

/** Loads only the packages' own files. Other packages are responsible for their own types. */
export function loadProgram(entryFiles) {
  const options = { module: ts.ModuleKind.NodeNext, noLib: true, types: [] };
  const host = ts.createCompilerHost(options);
  host.resolveModuleNameLiterals = (names, file) =>
    names.map(({ text }) =>
      text.startsWith(".") ? ts.resolveModuleName(text, file, options, host) : {},
    );
  return ts.createProgram(entryFiles, options, host);
}

/**
 * @param {ts.Program} program
 * @param {string} path
 */
export function exportsOf(program, path) {
  const file = program.getSourceFile(path);
  if (file === undefined) throw new Error(`${path} is missing: run \`npm run build\``);
  const checker = program.getTypeChecker();
  return checker.getExportsOfModule(checker.getSymbolAtLocation(file));
}

/** @param {ts.Node} node */
export function isInternal(node) {
  return (
    ts.isClassElement(node) && ts.getJSDocTags(node).some((tag) => tag.tagName.text === "internal")
  );
}

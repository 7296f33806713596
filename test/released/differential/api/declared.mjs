/**
 * Reads the public API from the built declarations: the exported values, and every handle that a
 * program can get from them, as a result, a property or an argument of its callback. A *handle* is
 * an object with methods. Types that only programs implement, such as ports, are never reached.
 *
 * @typedef {object} Member
 * @property {boolean} isMethod
 * @property {string[]} gives the handles that its result or value can be
 * @property {string[]} lends the handles that its callback can receive
 *
 * @typedef {Record<string, Record<string, Member>>} Api the members of each handle. The member "*"
 *   stands for any name, "new" for the constructor, and "@NAME" for `Symbol.NAME`.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { importEntry } from "../execute/libraries.mjs";
import { ENTRY_POINTS } from "./entry-points.mjs";

// Use `require`, because `import` would first scan the whole compiler for its exports.
const ts = createRequire(import.meta.url)("typescript");

const OPTIONS = {
  strict: true,
  module: ts.ModuleKind.NodeNext,
  lib: ["lib.esnext.d.ts"],
  types: [],
};
const HIDDEN = ts.ModifierFlags.Private | ts.ModifierFlags.Protected;

class ApiReader {
  /** @type {Api} */
  api = {};
  #program;
  #checker;

  constructor(files) {
    this.#program = ts.createProgram(files, OPTIONS);
    this.#checker = this.#program.getTypeChecker();
  }

  addExports(area, file, values) {
    const module = this.#checker.getSymbolAtLocation(this.#program.getSourceFile(file));
    const members = (this.api[area] ??= {});
    for (const exported of this.#checker.getExportsOfModule(module)) {
      if (!values.includes(exported.name)) continue;
      const isAlias = exported.flags & ts.SymbolFlags.Alias;
      const symbol = isAlias ? this.#checker.getAliasedSymbol(exported) : exported;
      members[exported.name] = this.#memberOf(area, symbol, exported.name);
    }
  }

  #isOwn(symbol) {
    const isOfLanguage = (node) => this.#program.isSourceFileDefaultLibrary(node.getSourceFile());
    return !symbol.declarations?.every(isOfLanguage);
  }

  #typeOf(symbol) {
    return this.#checker.getNonNullableType(this.#checker.getTypeOfSymbol(symbol));
  }

  /** The object types that a value can have, after awaiting it. */
  #alternativesOf(type) {
    const checker = this.#checker;
    if (type.isUnion()) return type.types.flatMap((one) => this.#alternativesOf(one));
    if (type.symbol?.name === "Promise") {
      return this.#alternativesOf(checker.getTypeArguments(type)[0]);
    }
    if (type.flags & ts.TypeFlags.Conditional) {
      const { trueType, falseType } = type.root.node;
      return [trueType, falseType].flatMap((node) => this.#alternativesOfNode(node));
    }
    if (type.flags & ts.TypeFlags.IndexedAccess) {
      const constraint = checker.getBaseConstraintOfType(type);
      return constraint ? this.#alternativesOf(constraint) : [];
    }
    const isOwnObject = type.flags & ts.TypeFlags.Object && type.symbol && this.#isOwn(type.symbol);
    return isOwnObject || type.isIntersection() ? [type] : [];
  }

  #alternativesOfNode(node) {
    return this.#alternativesOf(this.#checker.getTypeFromTypeNode(node));
  }

  /** Of what a type inherits from the language, static and optional members are left out. */
  #publicPropertiesOf(type) {
    const isClass = type.getConstructSignatures().length > 0;
    return this.#checker.getPropertiesOfType(type).filter((symbol) => {
      const declaration = symbol.declarations?.[0];
      if (declaration === undefined || symbol.name.startsWith("#")) return false;
      if (ts.getCombinedModifierFlags(declaration) & HIDDEN) return false;
      if (this.#isOwn(symbol)) return true;
      return !isClass && !(symbol.flags & ts.SymbolFlags.Optional);
    });
  }

  /** @param {string} place names a type that has no name of its own */
  #handlesOf(area, type, place) {
    const names = this.#alternativesOf(type).map((one) => this.#addHandle(area, one, place));
    return [...new Set(names)].filter(Boolean);
  }

  /** @returns the name of the handle, or nothing if the type is plain data */
  #addHandle(area, type, place) {
    const constructors = type.getConstructSignatures();
    const ownName = (type.isIntersection() ? type.types[0] : type).symbol?.name ?? "__";
    const isNamed = !ownName.startsWith("__") && constructors.length === 0;
    const classMark = constructors.length > 0 ? "class " : "";
    const title = isNamed ? ownName.replace(/\$\d+$/, "") : classMark + place;
    const name = `${area} ${title}`;

    const declaration = type.symbol?.declarations?.[0];
    if (declaration && ts.isMappedTypeNode(declaration) && type.getProperties().length === 0) {
      const gives = this.#handlesOf(
        area,
        this.#checker.getTypeFromTypeNode(declaration.type),
        place,
      );
      if (gives.length === 0) return undefined;
      this.api[name] = { "*": { isMethod: false, gives, lends: [] } };
      return name;
    }

    const properties = this.#publicPropertiesOf(type);
    const isMethod = (symbol) =>
      this.#isOwn(symbol) && this.#typeOf(symbol).getCallSignatures().length > 0;
    const isIterator = properties.some((symbol) => symbol.name === "next");
    if (constructors.length === 0 && !isIterator && !properties.some(isMethod)) return undefined;

    // Several types can have one name, such as a transaction and its view.
    const members = (this.api[name] ??= {});
    for (const symbol of properties) {
      const member = symbol.name.replace(/^__(@\w+)@\d+$/, "$1");
      if (Object.hasOwn(members, member)) continue;
      members[member] = undefined; // Ends the recursion of a method that returns its own type.
      members[member] = this.#memberOf(area, symbol, `${title}.${member}`);
    }
    const callable = constructors.filter(
      ({ declaration }) => !(declaration && ts.getCombinedModifierFlags(declaration) & HIDDEN),
    );
    if (callable.length > 0) members.new = this.#methodOf(area, callable, place);
    return name;
  }

  /** @returns {Member} */
  #memberOf(area, symbol, place) {
    const type = this.#typeOf(symbol);
    const signatures = type.getCallSignatures();
    if (signatures.length > 0) return this.#methodOf(area, signatures, `${place}()`);
    return { isMethod: false, gives: this.#handlesOf(area, type, place), lends: [] };
  }

  /** @returns {Member} */
  #methodOf(area, signatures, place) {
    const parametersOf = (signature) => signature.parameters.map((one) => this.#typeOf(one));
    const results = signatures.map((signature) => signature.getReturnType());
    const lent = signatures
      .flatMap(parametersOf)
      .flatMap((type) => type.getCallSignatures())
      .flatMap(parametersOf);
    const handlesOf = (types) => [
      ...new Set(types.flatMap((type) => this.#handlesOf(area, type, place))),
    ];
    return { isMethod: true, gives: handlesOf(results), lends: handlesOf(lent) };
  }
}

/**
 * @param {[area: string, file: string, values: string[]][]} entries declaration files, with the
 *   exports that exist at run time. Those become the members of a handle with the name of the area.
 * @returns {Api}
 */
export function readApi(entries) {
  const reader = new ApiReader(entries.map(([, file]) => file));
  for (const entry of entries) reader.addExports(...entry);
  return reader.api;
}

/** @param {string} folder a checkout that was built with its declarations */
export async function declaredApi(folder) {
  const entries = Object.values(ENTRY_POINTS).map(async ({ area, path, entry }) => {
    const { exports } = JSON.parse(readFileSync(join(folder, path, "package.json"), "utf8"));
    const values = Object.keys(await importEntry(folder, path, entry));
    return [area, join(folder, path, exports[entry].import.types), values];
  });
  return readApi(await Promise.all(entries));
}

/** Writes one page for each entry point of the published packages, from their declarations. */
import { existsSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { Application, Converter, ReflectionKind, TSConfigReader } from "typedoc";
import { MarkdownPageEvent } from "typedoc-plugin-markdown";
import { PUBLISHED } from "../scripts/release/published.mjs";
import { ROOT } from "../scripts/toolchain.mjs";
import { PAGES } from "./pages.mjs";

/** The import specifier of each declaration file. The gRPC reference covers the generated package. */
const ENTRIES = new Map(
  [...PUBLISHED.values()]
    .filter(({ name }) => name !== "@titan/proto")
    .flatMap(({ name, exports = {}, repository }) =>
      Object.entries(exports)
        .filter(([, target]) => target.import !== undefined)
        .map(([subpath, target]) => [
          join(ROOT, repository.directory, target.import.types).replaceAll("\\", "/"),
          posix.join(name, subpath),
        ]),
    ),
);

/** Headings that every declaration repeats. As plain text, they do not become search results. */
const LABEL =
  /^#{4,6} ((?:Type )?Parameters|Returns|Throws|Properties|Extends|Extended by|Implements|Implementation of|Inherited from|Overrides|Type Literal|Type Declaration|\w+ Signature)$/gm;
const DEFAULT_BUFFER = /\\?<`?ArrayBufferLike`?\\?>/g;

const OPTIONS = {
  name: "TypeScript API",
  plugin: ["typedoc-plugin-markdown"],
  out: join(PAGES, "api"),
  router: "module",
  entryFileName: "index",
  excludeScopesInPaths: true,
  readme: "none",
  skipErrorChecking: true,
  disableSources: true,
  excludeExternals: true,
  excludeInternal: true,
  hidePageHeader: true,
  hideBreadcrumbs: true,
  useCodeBlocks: true,
  expandParameters: true,
  // TypeDoc and VitePress number repeated names differently, so links get anchors of their own.
  useHTMLAnchors: true,
  anchorPrefix: "api-",
  sanitizeComments: true,
  parametersFormat: "table",
  interfacePropertiesFormat: "table",
  classPropertiesFormat: "table",
  typeDeclarationFormat: "table",
  tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true },
  validation: { notExported: false },
};

export async function writeApiPages() {
  const files = [...ENTRIES.keys()];
  const missing = files.find((file) => !existsSync(file));
  if (missing !== undefined) throw new Error(`${missing} is missing: run \`npm run build\``);
  const tsconfig = join(PAGES, "api.tsconfig.json");
  writeFileSync(tsconfig, JSON.stringify({ extends: "../../tsconfig.base.json", files }));
  const options = { ...OPTIONS, tsconfig, entryPoints: files };
  const app = await Application.bootstrapWithPlugins(options, [new TSConfigReader()]);
  app.converter.on(Converter.EVENT_CREATE_DECLARATION, (context, reflection) => {
    if (!reflection.kindOf(ReflectionKind.Module)) return;
    const { fileName } = context.getSymbolFromReflection(reflection).valueDeclaration;
    reflection.name = ENTRIES.get(fileName);
  });
  app.renderer.on(MarkdownPageEvent.END, (page) => {
    page.contents = page.contents.replaceAll(LABEL, "**$1**").replaceAll(DEFAULT_BUFFER, "");
  });
  const project = await app.convert();
  if (project !== undefined) await app.generateOutputs(project);
  if (project === undefined || app.logger.hasErrors()) throw new Error("TypeDoc failed");
}

/** The licence notices of the packages that a bundle includes. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const PACKAGE_FOLDER = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/;
const LEGAL_FILE = /^(licen[cs]e|notice|third-party)/i;
const COPYRIGHT_HEADER = /^\/\/ Copyright.*(?:\n\/\/.*)*/m;

type Manifest = Record<"name" | "version" | "license", string> & { repository?: { url?: string } };
type Package = Record<"title" | "project" | "notice", string>;

/**
 * @param inputs the paths of the bundle's source files
 * @param otherFolders included packages that are not in `node_modules`
 */
export function licenseNotices(
  bundle: string,
  inputs: readonly string[],
  otherFolders: readonly string[] = [],
): string {
  const folders = new Set(inputs.flatMap((path) => PACKAGE_FOLDER.exec(path) ?? []));
  const packages = [...folders, ...otherFolders].map((folder) => readPackage(folder, inputs));
  // Packages with the same notice share one copy of it.
  const titles = new Map<string, string[]>();
  for (const { title, project, notice: own } of packages) {
    // Some of AWS's packages omit the licence file that others from their repository have.
    const notice = own || packages.find((one) => one.project === project && one.notice)?.notice;
    if (!notice) throw new Error(`${title} is bundled, but has no licence notice`);
    titles.set(notice, [...(titles.get(notice) ?? []), title]);
  }
  const sections = Array.from(
    titles,
    ([notice, own]) => `${own.toSorted().join("\n")}\n\n${notice}`,
  );
  const separator = `\n\n${"=".repeat(72)}\n`;
  return `${[`${bundle} includes these packages.`, ...sections.toSorted()].join(separator)}\n`;
}

/** A package without a licence file has its notices at the top of its source files. */
function readPackage(folder: string, inputs: readonly string[]): Package {
  const read = (name: string): string => readFileSync(join(folder, name), "utf8").trim();
  const { name, version, license, repository } = JSON.parse(read("package.json")) as Manifest;
  const files = readdirSync(folder).filter((file) => LEGAL_FILE.test(file));
  const notices =
    files.length > 0
      ? files.map(read)
      : inputs
          .filter((path) => path.startsWith(`${folder}/`))
          .flatMap((path) => COPYRIGHT_HEADER.exec(readFileSync(path, "utf8")) ?? []);
  return {
    title: `${name} ${version} (${license})`,
    project: `${repository?.url ?? name} ${license}`,
    notice: [...new Set(notices)].join("\n\n"),
  };
}

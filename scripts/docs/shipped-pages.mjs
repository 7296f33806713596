/** The files of docs/ that each published package includes, as patterns below that folder. */

/** The READMEs and changelogs link to these. */
const EVERY_PACKAGE = ["install.md", "operate/upgrade.md"];
const CONCEPTS = ["concepts.md", "guide/troubleshooting.md", "reference/{glossary,limits}.md"];
/** For all programs that store data, whether in a directory or in a cluster. */
const PROGRAMS = [
  ...CONCEPTS,
  "recipes.md",
  "guide/{basics,coming-from,import-export,portable,snapshots,testing,transactions,values,watches}.md",
  "reference/{api,errors,guarantees,schemas,warnings}.md",
];
const STORES = [...PROGRAMS, "guide/{adapters,frameworks}.md", "reference/platforms.md"];
const OPERATORS = [
  ...CONCEPTS,
  "operate/*",
  "guide/{cli,import-export,quorum,records}.md",
  "reference/{addresses,cli,compatibility,errors,guarantees,metrics,settings,status}.md",
];

/** @type {Record<string, string[]>} */
const OWN = {
  "@titan/bitcask": [
    ...STORES,
    "guide/{collections,disk-index,embedded,shared}.md",
    "operate/sizing.md",
  ],
  "@titan/client": [
    ...STORES,
    "guide/{client,fetch-client,locks,quorum}.md",
    "operate/{access-control,backup,continuous-backup,monitoring,object-storage}.md",
    "operate/{restore,runbooks,standby,tls}.md",
    "reference/{fetch-failures,round-trips,status}.md",
  ],
  "@titan/collections": [
    ...PROGRAMS,
    "guide/{collections,live-queries,queue,records,schema-changes}.md",
    "operate/sizing.md",
    "reference/{collections,round-trips}.md",
  ],
  "@titan/cli": [...OPERATORS, "start.md", "recipes.md", "guide/coming-from.md"],
  "@titan/node": [...OPERATORS, "guide/{http,testing}.md", "reference/grpc.md"],
  "@titan/proto": ["reference/grpc.md"],
  "@titan/raft": ["raft/*"],
  "@titan/ring": ["reference/ring.md"],
  "@titan/versions": ["reference/versions.md"],
};

/** @param {string} name */
export function shippedPatterns(name) {
  if (OWN[name] === undefined) throw new Error(`${import.meta.filename} has no pages for ${name}`);
  return [...EVERY_PACKAGE, ...OWN[name]];
}

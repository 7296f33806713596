/** The notices that the packages are unpublished, each with the text that takes its place. */
const NOTICES = [
  // The packages' READMEs
  [/^The package is not on npm yet, so .*\n\n/gm, ""],
  // README.md
  [
    /The packages are not on npm yet,\s+so\s+a\s+script/g,
    "Install the packages with npm, as in `npm install @titan/bitcask`. Alternatively, a script",
  ],
  // docs/install.md
  [
    /\*\*The (\[packages\]\S+) are not published on npm\*\*, so do not[^.]*\.\s+Use/g,
    "Install the $1 with npm, as in `npm install @titan/bitcask`. You can also use",
  ],
];

/** @param {string} markdown */
export function withoutNotices(markdown) {
  return NOTICES.reduce((text, [notice, instead]) => text.replaceAll(notice, instead), markdown);
}

/** Changelog entries for changesets: the summaries, without commit hashes. */
exports.getReleaseLine = async ({ summary }) =>
  `- ${summary.trim().replaceAll(/\n(?=.)/g, "\n  ")}`;
exports.getDependencyReleaseLine = async (_changesets, dependencies) => {
  const versions = dependencies.map(({ name, newVersion }) => `\`${name}\` ${newVersion}`);
  return versions.length === 0
    ? ""
    : `- Requires ${new Intl.ListFormat("en-GB").format(versions)}.`;
};

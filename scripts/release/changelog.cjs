/** Changelog entries for changesets: the summaries, without commit hashes or dependency updates. */
exports.getReleaseLine = async ({ summary }) =>
  `- ${summary.trim().replaceAll(/\n(?=.)/g, "\n  ")}`;
exports.getDependencyReleaseLine = async () => "";

/** The examples of the last release's manual that this build breaks on purpose. */

export interface Exception {
  /** The page, and the line of the example's opening fence, in the release's commit. */
  readonly place: string;
  /** The upgrade step, quoted from its changeset, which the next release moves to a changelog. */
  readonly step: string;
  /** How the unchanged example fails. */
  readonly error: RegExp;
  /** The step, as replacements in the example's code and output. With them, it has to pass. */
  readonly edits: readonly (readonly [before: string, after: string])[];
}

export const EXCEPTIONS: readonly Exception[] = [];

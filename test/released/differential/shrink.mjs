/** Reduces a program until no single removal or simplification keeps its difference. */
import { simplerForms } from "./code.mjs";

/** A bound in runs rather than in time, so that every machine prints the same program. */
const MAX_ATTEMPTS = 1_000;
/** Each run of such a program starts a node. */
const MAX_ATTEMPTS_WITH_OWN_NODE = 60;

/**
 * @param {import("./code.mjs").Program} program
 * @param {(candidate: import("./code.mjs").Program) => Promise<boolean>} stillDiffers
 */
export async function shrink(program, stillDiffers) {
  let { steps } = program;
  let attemptsLeft = program.hasOwnNode ? MAX_ATTEMPTS_WITH_OWN_NODE : MAX_ATTEMPTS;
  async function adopt(candidate) {
    if (attemptsLeft-- <= 0) return false;
    if (!(await stillDiffers({ ...program, steps: candidate }))) return false;
    steps = candidate;
    return true;
  }

  for (let previous; previous !== steps; ) {
    previous = steps;
    for (const length of [4, 1]) {
      for (let at = steps.length - length; at >= 0; at -= length) {
        await adopt(steps.toSpliced(at, length));
      }
    }
    for (const [at, step] of steps.entries()) {
      let forms = [...simplerForms(step.code)];
      // After a success, continue at the same position, since the forms before it have just failed.
      for (let next = 0; next < forms.length; ) {
        const code = forms[next];
        if (await adopt(steps.with(at, { ...step, code }))) forms = [...simplerForms(code)];
        else next += 1;
      }
    }
  }
  return { ...program, steps };
}

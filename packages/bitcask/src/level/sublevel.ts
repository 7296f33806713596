import { type AbstractClearOptions, AbstractSublevel } from "abstract-level";
import { checkClearOptions, checkSublevelOptions } from "./level-options.js";

/**
 * A sublevel whose `clear()` checks its options, as the database's does. It has to do
 * this itself, because it encodes its bounds before it passes them on.
 */
export class Sublevel extends AbstractSublevel<object, unknown, unknown, unknown> {
  override async clear(options?: AbstractClearOptions<unknown>): Promise<void> {
    checkClearOptions(options);
    return super.clear(options ?? {});
  }

  protected _sublevel(name: string, options?: object): object {
    checkSublevelOptions(options);
    return new Sublevel(this, name, options);
  }
}

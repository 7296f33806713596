/** `settings` shows the effective global options of this command line. */
import { table } from "../output/format.js";
import type { CliCommand } from "../parse/command.js";
import { settingSources } from "../parse/setting-sources.js";

export function registerSettings(program: CliCommand): void {
  program
    .define("settings", "[options]", "show the CLI's settings and their sources")
    .description(
      "Shows the effective value of each global option, and the option, environment variable or " +
        "default that it comes from. It contacts no server and prints no secret.",
    )
    .run(({ settings, ports, print }) => {
      const sources = settingSources(settings, ports.env);
      const rows = sources.map(({ name, value, source, overrides }) => [
        name,
        value ?? "-",
        overrides === undefined ? source : `${source} (overrides ${overrides})`,
      ]);
      return print.answer({ settings: sources }, (colors) =>
        table(["SETTING", "VALUE", "SOURCE"], rows, colors),
      );
    });
}

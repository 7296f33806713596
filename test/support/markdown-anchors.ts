export function withoutCodeBlocks(markdown: string): string {
  return markdown.replaceAll(/^ *```.*?^ *```/gms, "");
}

/** The anchors that GitHub gives the headings. It numbers those that repeat. */
export function anchorsIn(markdown: string): Set<string> {
  const anchors = new Set<string>();
  for (const [, heading = ""] of withoutCodeBlocks(markdown).matchAll(/^#+ +(.*)$/gm)) {
    const slug = heading
      .replaceAll(/\]\([^)]*\)/g, "")
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-");
    let anchor = slug;
    for (let count = 1; anchors.has(anchor); count += 1) anchor = `${slug}-${count}`;
    anchors.add(anchor);
  }
  return anchors;
}

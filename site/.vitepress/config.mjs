import { slug } from "github-slugger";
import { defineConfig } from "vitepress";
import { sidebar } from "../navigation.mjs";
import { BASE, DIST, PAGES, PROJECT } from "../pages.mjs";

/** The pages are written for GitHub, where `{{ }}` is text and Mermaid blocks are diagrams. */
function likeGitHub({ renderer: { rules }, utils }) {
  const { fence } = rules;
  rules.fence = (tokens, index, ...rest) =>
    tokens[index].info === "mermaid"
      ? `<MermaidDiagram source="${utils.escapeHtml(tokens[index].content)}" />`
      : fence(tokens, index, ...rest);
  for (const name of ["text", "code_inline"]) {
    const render = rules[name];
    rules[name] = (...args) => render(...args).replaceAll("{{", "&#123;&#123;");
  }
}

/** API pages have no components, so Vue gets each as one string instead of compiling its elements. */
function skipCompilation(md) {
  const render = md.renderer.render.bind(md.renderer);
  md.renderer.render = (tokens, options, env) => {
    if (env.isForSearch) return render(tokens, { ...options, highlight: null }, env);
    const html = render(tokens, options, env);
    if (!env.relativePath?.startsWith("api/")) return html;
    return `<div class="api" v-html="${md.utils.escapeHtml(JSON.stringify(html))}" />`;
  };
}

export default defineConfig({
  title: "Titan",
  description: "A durable key-value store for TypeScript, embedded or as a cluster.",
  srcDir: PAGES,
  outDir: DIST,
  base: BASE,
  metaChunk: true,
  head: [["link", { rel: "icon", href: `${BASE}logo.svg` }]],
  ignoreDeadLinks: "localhostLinks",
  markdown: {
    anchor: { slugify: slug },
    attrs: { disable: true },
    config: (md) => md.use(likeGitHub).use(skipCompilation),
  },
  vite: { build: { chunkSizeWarningLimit: 4000, reportCompressedSize: false } },
  themeConfig: {
    logo: "/logo.svg",
    nav: [
      { text: "Manual", link: "/contents" },
      { text: "API", link: "/api/", activeMatch: "^/api/" },
      { text: PROJECT.version, link: `${PROJECT.url}/releases` },
      { text: "GitHub", link: PROJECT.url },
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: "local",
      options: {
        _render: (source, env, md) => md.render(source, { ...env, isForSearch: true }),
        miniSearch: {
          searchOptions: {
            combineWith: "AND",
            // The manual's explanations rank above declarations and internals.
            boostDocument: (id) => (/\/(api|formats|internals)\//.test(id) ? 0.3 : 1),
          },
        },
      },
    },
  },
});

/** Draws a diagram in the current theme. Mermaid is copied as it is, since bundling it is slow. */
import src from "@mermaid-js/tiny/dist/mermaid.tiny.js?url";
import { useData } from "vitepress";
import { h, onMounted, ref, watch } from "vue";

let loading;
let count = 0;

function loadMermaid() {
  loading ??= new Promise((onload, onerror) => {
    document.head.append(Object.assign(document.createElement("script"), { src, onload, onerror }));
  });
  return loading;
}

export const MermaidDiagram = {
  props: ["source"],
  setup(props) {
    const { isDark } = useData();
    const svg = ref("");
    async function draw() {
      await loadMermaid();
      const { mermaid } = globalThis;
      mermaid.initialize({
        startOnLoad: false,
        theme: isDark.value ? "dark" : "neutral",
        htmlLabels: false,
      });
      count += 1;
      svg.value = (await mermaid.render(`diagram-${count}`, props.source)).svg;
    }
    onMounted(draw);
    watch(isDark, draw);
    return () => (svg.value === "" ? h("pre", props.source) : h("div", { innerHTML: svg.value }));
  },
};

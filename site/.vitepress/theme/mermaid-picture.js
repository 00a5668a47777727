/** Draws a mermaid block in the current theme. The site serves Mermaid itself, and only to pages with a picture. */
import src from '@mermaid-js/tiny/dist/mermaid.tiny.js?url'
import { useData } from 'vitepress'
import { h, onMounted, ref, watch } from 'vue'

let loading
let drawings = 0

async function draw (source, isDark) {
  loading ??= new Promise((resolve, reject) => {
    document.head.append(Object.assign(document.createElement('script'), { src, onload: resolve, onerror: reject }))
  })
  await loading
  window.mermaid.initialize({
    startOnLoad: false,
    theme: isDark ? 'dark' : 'neutral',
    themeVariables: { edgeLabelBackground: isDark ? '#1b1b1f' : '#ffffff' },
    flowchart: { nodeSpacing: 24, padding: 10 },
    sequence: { width: 90, actorMargin: 20, diagramMarginX: 8, mirrorActors: false }
  })
  return (await window.mermaid.render(`picture-${drawings++}`, source)).svg
}

export const MermaidPicture = {
  props: ['source'],
  setup (props) {
    const { isDark } = useData()
    const source = decodeURIComponent(props.source)
    const svg = ref()
    const redraw = async () => {
      svg.value = await draw(source, isDark.value)
    }
    onMounted(redraw)
    watch(isDark, redraw)
    return () => h('figure', { class: 'picture' }, svg.value ? h('div', { innerHTML: svg.value }) : h('pre', source))
  }
}

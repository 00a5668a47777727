/** Draws bar charts as text for a terminal, and as SVG. */
export interface Bar {
  readonly label: string
  readonly value: number
  /** The text that is printed to the right of the bar. */
  readonly text: string
  /** Whether the bar shows the broker given with --compare. Such bars are drawn paler. */
  readonly isCompared: boolean
}

/** Bars with a common scale, which starts at zero. */
export interface Panel {
  readonly title: string
  readonly bars: readonly Bar[]
}

const lengthOf = ({ value }: Bar, { bars }: Panel, lengthMax: number): number =>
  value === 0 ? 0 : Math.max(1, Math.round(lengthMax * value / Math.max(...bars.map(bar => bar.value))))

const widest = (panels: readonly Panel[], part: 'label' | 'text'): number =>
  Math.max(...panels.flatMap(({ bars }) => bars.map(bar => bar[part].length)))

export function textChart (panels: readonly Panel[], columns: number): string {
  const labelWidth = widest(panels, 'label')
  const lengthMax = Math.max(10, columns - labelWidth - widest(panels, 'text') - 5)
  const line = (bar: Bar, panel: Panel): string => {
    const blocks = (bar.isCompared ? '░' : '▇').repeat(lengthOf(bar, panel, lengthMax))
    return `  ${bar.label.padEnd(labelWidth)} ${blocks} ${bar.text}`
  }
  return panels.map(panel => [panel.title, ...panel.bars.map(bar => line(bar, panel))].join('\n')).join('\n\n')
}

const pixels = { margin: 20, line: 22, character: 8, bar: 480 }

/** @param caption  lines to print below the panels */
export function svgChart (panels: readonly Panel[], caption: readonly string[]): string {
  const { margin, line, character } = pixels
  const text = (x: number, content: string, attributes = ''): string =>
    `<text x="${x}" y="13"${attributes}>${content.replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</text>`
  const barX = (widest(panels, 'label') + 1) * character
  const rows = [
    ...panels.flatMap(panel => [
      text(0, panel.title, ' font-weight="bold"'),
      ...panel.bars.map(bar => {
        const length = lengthOf(bar, panel, pixels.bar)
        const shape = `<rect x="${barX}" width="${length}" height="17" fill="${
          bar.isCompared ? '#95a5a6' : '#c0392b'
        }"/>`
        return text(0, bar.label) + shape + text(barX + length + character, bar.text)
      }),
      ''
    ]),
    ...caption.map(content => text(0, content, ' fill="#555" xml:space="preserve"'))
  ]
  const barsWidth = barX + pixels.bar + (widest(panels, 'text') + 1) * character
  const width = 2 * margin + Math.max(barsWidth, ...caption.map(({ length }) => length * character))
  const height = 2 * margin + rows.length * line
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" style="font: 13px monospace">`,
    '<rect width="100%" height="100%" fill="white"/>',
    ...rows.map((row, index) => `<g transform="translate(${margin} ${margin + index * line})">${row}</g>`),
    '</svg>\n'
  ].join('\n')
}

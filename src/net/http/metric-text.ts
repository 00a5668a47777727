/** Formats metrics that have thousands of lines by hand, because prom-client would block the thread for too long. */
import type { Gauge } from '../../protocol/domain/series.ts'

export const metricHead = (name: string, help: string, type: 'gauge' | 'counter' | 'histogram' = 'gauge'): string =>
  `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`

/** Escapes a label value for the Prometheus text format. */
export const escapedLabel = (text: string): string => text.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n')

export function gaugeLines ({ name, help, label, values }: Gauge): string {
  const lines = values.map(([key, value, others]) => {
    const labels = Object.entries({ [label]: key, ...others }).map(([name, text]) => `${name}="${escapedLabel(text)}"`)
    return `ringmq_${name}${label === '' ? '' : `{${labels.join(',')}}`} ${value}\n`
  })
  return metricHead(`ringmq_${name}`, help) + lines.join('')
}

/** Lines of the metrics page that are written by hand, as there can be thousands: prom-client would occupy the thread for too long. */
export const metricHead = (name: string, help: string, type: 'gauge' | 'counter' = 'gauge'): string =>
  `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`

/** A label's value as the text format wants it. */
export const escapedLabel = (text: string): string => text.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n')

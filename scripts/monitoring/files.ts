/** `npm run docs monitoring [-- BROKER.yaml]` writes the Prometheus rules and the Grafana dashboard in deploy/. */
import { readFileSync, writeFileSync } from 'node:fs'
import { loadConfig } from '../../src/config/config.ts'
import { dashboardFile } from './dashboard.ts'
import { rulesFile } from './rules-file.ts'

/** Returns the text of each file by its path. */
export function monitoringFiles (settings?: string): Map<string, string> {
  const sources = settings === undefined ? {} : { file: { name: settings, text: readFileSync(settings, 'utf8') } }
  return new Map([
    ['deploy/prometheus/rules.yaml', rulesFile(loadConfig(sources).config)],
    ['deploy/grafana/dashboard.json', dashboardFile()]
  ])
}

if (import.meta.main) {
  for (const [path, text] of monitoringFiles(process.argv[2])) {
    writeFileSync(path, text)
    console.log(`wrote ${path}`)
  }
}

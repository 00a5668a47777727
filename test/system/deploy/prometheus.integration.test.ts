/** The rules and the dashboard work in a real Prometheus that scrapes every second. */
import t from 'tap'
import { testPrometheus } from './prometheus.ts'
import { needs } from './tools.ts'

t.test('Prometheus', needs('prometheus', 'promtool'), async t => {
  await testPrometheus(t, { scrape_interval: '1s', evaluation_interval: '1s' }, 500)
})

/** The rules and the dashboard work in a real Prometheus at its default interval of a minute. */
import t from 'tap'
import { testPrometheus } from './prometheus.ts'
import { needs } from './tools.ts'

t.test('Prometheus', needs('prometheus', 'promtool'), async t => {
  await testPrometheus(t, {}, 5000)
})

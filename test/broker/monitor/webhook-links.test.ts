import t from 'tap'
import type { Alert } from '../../../src/protocol/domain/alert.ts'
import { bodyOf } from '../../../src/broker/monitor/webhook-formats.ts'

t.test('alerts link to the console under its public URL', async t => {
  const alerts = [{ summary: 'down', remedy: 'start it', startsAtMs: 0, endsAtMs: -1 } as Alert]
  const sender = { clusterId: 'c', clusterName: 'shop', broker: 'b', publicUrl: 'https://console.test/mq' }
  const webhook = { name: 'ops', url: 'https://hook.test' }
  t.match(bodyOf(webhook, alerts, sender), { alerts: [{ generatorURL: 'https://console.test/mq/ui/alerts' }] })
  t.match(bodyOf({ ...webhook, format: 'slack' }, alerts, sender), { text: '\nhttps://console.test/mq/ui/alerts' })
})

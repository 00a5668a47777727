/** The trial's own comparison notices a difference in every field that the Java client reports. */
import t from 'tap'
import { assertEqualClusters } from './verdict.ts'
import type { Survey } from './witness.ts'

const message = { offset: 4, key: 'k', value: 'v', headers: ['name', 'text'], time: 9, timeType: 'CreateTime' }
const topic = (policy: string) => ({
  id: policy,
  settings: { 'cleanup.policy': { value: policy, isDefault: true } },
  partitions: [{ start: 3, end: 6, replicas: 3, messages: [message] }]
})
const kafka: Survey = {
  topics: { log: topic('delete'), table: topic('compact') },
  positions: { 'billing log-0': { offset: 5, metadata: '', lag: 1 } },
  acls: ['an ACL'],
  quotas: { shop: { producer_byte_rate: 1000 } }
}

t.test('each changed text, number or length of a list fails', async t => {
  t.match(assertEqualClusters(kafka, kafka, ''), /1 messages, 1 table rows/)
  const json = JSON.stringify(kafka)
  for (const { index } of json.matchAll(/["\d][,}\]]/g)) {
    const changed = JSON.parse(`${json.slice(0, index)}1${json.slice(index)}`) as Survey
    t.throws(() => assertEqualClusters(kafka, changed, ''), { code: 'ERR_ASSERTION' }, json.slice(index - 20, index))
  }
  const shorter = JSON.parse(json.replace(JSON.stringify(message), '')) as Survey
  t.throws(() => assertEqualClusters(kafka, shorter, ''), { code: 'ERR_ASSERTION' })
  t.throws(() => assertEqualClusters(shorter, kafka, ''), { code: 'ERR_ASSERTION' })
})

/** The validation of job messages from other brokers. */
import t from 'tap'
import { isRepeatable, jobRequests } from '../../../../src/actors/partition/jobs/messages.ts'
import { remoteKinds } from '../../../../src/broker/reactor/remote-kinds.ts'
import { jobBounds } from '../../../../src/protocol/domain/job-bounds.ts'
import { finishRequest, jobOf } from './kit.ts'

const text = (bytes: number): string => 'x'.repeat(bytes)
const put = (more: object): object => ({ kind: 'put-jobs', jobs: [jobOf('x', more)] })
const retry = { sender: text(32), sequence: 0, ageMs: 0, timeoutMs: 0 }

t.test('each field takes the values within its bounds, and no others', async t => {
  const fields: Array<[messageWith: (value: any) => object, valid: unknown[], invalid: unknown[]]> = [
    [tube => put({ tube }), ['a', text(200)], ['', text(201), 5]],
    [ownId => put({ ownId }), ['', text(255)], [text(256), 5]],
    [key => put({ key }), [undefined, text(200)], ['', text(201), Buffer.from('k')]],
    [parent => put({ parent }), [undefined], [0, -1]],
    [tube => ({ kind: 'list-tubes', tube, limit: 0 }), ['', 'a'], [text(201), 5]],
    [
      result => finishRequest({ id: 1 }, 'deleted', { result }),
      [Buffer.alloc(jobBounds.resultBytesMax)],
      [Buffer.alloc(jobBounds.resultBytesMax + 1), 'text']
    ],
    [
      more => ({ kind: 'cancel-job', id: 1, retry: { ...retry, ...more } }),
      [{}],
      [{ sender: '' }, { sender: text(33) }, { sender: 'a b' }, { sequence: -1 }, { ageMs: 0.5 }, { timeoutMs: -1 }]
    ],
    [
      use => ({ kind: 'use-tubes', from: 1, tubes: [use] }),
      [['a', 0, 0]],
      [['', 0, 0], ['a', -1, 0], ['a', 0, -1], ['a', 0, 0, 0], { 0: 'a', 1: 0, 2: 0, length: 3 }]
    ],
    [
      state => ({ kind: 'job-statuses', errorCode: 0, hasMore: false, jobs: [{ id: 1, state, tube: '' }] }),
      ['unknown', 'done'],
      ['lost']
    ],
    [errorCode => ({ kind: 'jobs-kicked', errorCode, count: 0 }), [-1, 2 ** 15 - 1], [-2, 2 ** 15]],
    [ttrMs => put({ ttrMs }), [1, 4_294_967_295_000], [0, 4_294_967_295_001]],
    [priority => put({ priority }), [0, 4_294_967_295], [-1, 4_294_967_296]],
    [priority => finishRequest({ id: 1 }, 'ready', { priority }), [-1, 4_294_967_295], [-2, 4_294_967_296]]
  ]
  for (const [messageWith, valid, invalid] of fields) {
    const messages: any[] = [...valid, ...invalid].map(messageWith)
    const found = messages.map(message => remoteKinds.get(message.kind)!.isValid(message))
    t.same(found, messages.map((_, index) => index < valid.length), String(messageWith))
  }
})

t.test('only puts and kicks are unsafe to send again', async t => {
  t.same(Object.keys(jobRequests).filter(kind => !isRepeatable({ kind })), ['put-jobs', 'kick-jobs'])
})

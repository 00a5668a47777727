/** A broker responds to stand-ins at once, and is slow with their originals. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { allowanceFactor, SlowRequests } from '../../../src/client/cluster/slow-requests.ts'
import { formatAddress } from '../../../src/base/address.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { serveApis } from '../kit.ts'

const silenceMs = 1000
const topics = [{ name: 'orders', partitions: [] }]
const writes = {
  offsetCommit: (to: Connection) => to.request(apis.offsetCommit, 8, { groupId: 'g', memberId: '', topics }),
  produce: (to: Connection) => to.request(apis.produce, 9, { acks: -1, timeoutMs: 0, topics })
}

t.jobs = 2
for (const name of ['offsetCommit', 'produce'] as const) {
  t.test(`a request that was cut off gets more time, until one is quick (${name})`, async t => {
    let store = (): Promise<unknown> => new Promise(() => {})
    const address = await serveApis(t, async (_api, request) => {
      if (request.topics?.length > 0) await store()
      return { errorCode: 0, topics: [] }
    })
    const slowRequests = new SlowRequests()
    const allowedMs = (dialedAtMs = Infinity): number =>
      slowRequests.allowedMs(formatAddress(address), apis[name], dialedAtMs)
    const write = async (): Promise<unknown> => {
      const connection = new Connection(address, { silenceMs, patienceMs: 600_000, slowRequests })
      return await writes[name](connection).finally(() => connection.close())
    }
    await t.rejects(write(), { code: 'TIMEOUT' })
    t.equal(allowedMs(0), 0, 'an older connection may be dead too')
    store = () => sleep(1.5 * silenceMs)
    await t.resolves(write(), 'the retry succeeds')
    t.equal(allowedMs(), allowanceFactor * silenceMs, 'the next request gets as much time')
    store = async () => {}
    await write()
    t.equal(allowedMs(), 0, 'after a quick response, a dead connection is left early again')
  })
}

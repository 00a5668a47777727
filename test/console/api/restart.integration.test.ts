/** What /api/v1 shows after a broker's restart, which resets the counters that are only in memory. */
import t from 'tap'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { apiOf, okOf } from './kit.ts'

t.test("the count on a tube's tab is that of its list", async t => {
  const options = { dataDir: await temporaryFolder(t), threads: 1, httpConsole: 'auto' } as const
  const first = await openBroker(t, options)
  const ok = okOf(apiOf(first.address))
  for (const query of ['?keep=1h', '?keep=1h', '']) {
    await ok(`POST /tubes/mail/jobs${query}`, 'x')
    const [{ id, token }] = (await ok('POST /tubes/mail/reserve')).items
    await ok(`POST /jobs/${id}/finish?token=${token}`)
  }
  await ok(`POST /jobs/${(await ok('POST /tubes/mail/jobs?keep=1h', 'x')).id}/cancel`)
  const check = async (address: string, when: string): Promise<void> => {
    const api = apiOf(address)
    await until(async () => (await api('GET /tubes/mail')).status === 200)
    const tube = (await api('GET /tubes/mail')).json
    for (const [state, count] of Object.entries({ done: 2, cancelled: 1 })) {
      const { items } = (await api(`GET /tubes/mail/jobs?state=${state}`)).json
      t.same([tube[state], items.length], [count, count], `${state} ${when}`)
    }
  }
  await check(first.address, 'before the restart')
  await first.close()
  await check((await openBroker(t, options)).address, 'after the restart')
})

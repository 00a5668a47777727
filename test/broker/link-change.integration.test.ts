import t from 'tap'
import { openSecuredCluster, securityFolder } from '../security/kit.ts'

const timeout = 180_000

t.test('with security on, mixed links work beside plaintext ones and beside encrypted ones', { timeout }, async t => {
  const brokers = await openSecuredCluster(t, await securityFolder(t), { securityLinks: 'plain' })
  for (const [index, securityLinks] of [[0, 'mixed'], [1, 'mixed'], [2, 'tls']] as const) {
    await brokers.stop(index)
    await brokers.start(index, undefined, { securityLinks })
    await t.resolves(brokers.live(), `broker ${index} has joined with ${securityLinks} links`)
  }
})

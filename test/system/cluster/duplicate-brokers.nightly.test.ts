/** A copy of a data folder beside real brokers, of which one runs the last release. */
import { cpSync } from 'node:fs'
import { basename, join } from 'node:path'
import t from 'tap'
import { BrokerProcess } from '../../support/broker-process.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { freePort } from '../../support/ports.ts'
import { openRelease, withoutRelease } from '../../trials/last-release.ts'

const flags = ['--threads', '1', '--jobs-port', '0']

t.test('a copy stops beside its original of either version', { skip: withoutRelease }, async t => {
  const [folder, network] = [t.testdir(), await openNetwork('plain', 2)]
  await using stack = new AsyncDisposableStack()
  stack.defer(async () => await network.close())
  const { root } = openRelease()
  const each = (index: number) => index === 0 ? { root } : {}
  const cluster = await Cluster.start({ network, folder, flags, each, foundedBy: root })
  stack.defer(async () => await cluster.close())
  for (const { index, name, dataDir, place } of cluster.nodes) {
    const copy = join(folder, `copy-${name}`)
    cluster.pause(index)
    cpSync(dataDir, copy, { recursive: true, filter: path => !/^(lock|reserve)|\.new$/.test(basename(path)) })
    cluster.resume(index)
    const address = `127.0.0.1:${await freePort()}`
    const duplicate = BrokerProcess.spawn({
      dataDir: copy,
      flags: [...flags, '--node-id', name, '--raft-addr', address, '--discovery-endpoints', address]
    })
    stack.defer(async () => await duplicate.kill())
    t.equal((await duplicate.exited).code, 1)
    t.match(duplicate.errors, new RegExp(`cannot start: .* copy of .* ${name} .* running at ${place.toldRaftAddress}`))
  }
  await cluster.isWhole()
  const { brokers } = await cluster.check([])
  t.same(brokers.map(({ host, port }) => `${host}:${port}`).sort(), cluster.addresses.sort())
})

import { once } from 'node:events'
import { createServer } from 'node:net'
import t from 'tap'
import { freePort, freePorts } from './ports.ts'

t.test('no port is handed out twice, also beside another owner of blocks', async t => {
  // A second instance of the module competes for blocks as another process does.
  const other = await import(`./ports.ts?${'other'}`) as typeof import('./ports.ts')
  const ports = await Promise.all(
    Array.from({ length: 600 }, async (_, i) => await [freePort, other.freePort][i % 2]!())
  )
  t.equal(new Set(ports).size, ports.length)
  t.ok(ports.every(port => port < 32_768), 'all are below the ephemeral range')
})

t.test('consecutive ports leave out one that is in use', async t => {
  // More than half a block: the second call begins a new block, which then has ports left.
  await freePorts(100)
  const next = await freePorts(100) + 100
  const server = createServer().listen(next + 1, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => {
    server.close()
  })
  t.equal(await freePorts(3), next + 2)
})

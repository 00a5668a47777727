/** Brokers on a machine with many cores: they start every time, and stay within a container's memory limit. */
import { mkdtempDisposable, readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RingMQ } from '../../../src/client/index.ts'
import { initSecurity } from '../../../src/cli/security/security-folder.ts'
import { SecurityFolder } from '../../security/kit.ts'
import { BrokerProcess } from '../../support/broker-process.ts'

type Say = (line: string) => void

const topic = 'events'
const partitions = 64
/** As in small-container.cjs. */
const limitMib = 512

/** Each start must accept a message, log no error and stop cleanly. */
export async function startAgainAndAgain (
  { threads, starts }: { threads: number, starts: number },
  say: Say
): Promise<void> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'ringmq-starts-'))
  for (let start = 1; start <= starts; start++) {
    const startMs = performance.now()
    const flags = ['--threads', String(threads), '--min-threads', String(threads)]
    const broker = await BrokerProcess.start({ dataDir: folder.path, flags })
    try {
      const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
      say(`start ${start} with ${threads} threads: ${seconds} s, ${await peakMib(broker)} MiB`)
      await using client = new RingMQ({ brokers: broker.address, timeout: '1m' })
      if (start === 1) await client.admin().createTopic({ name: topic })
      await client.producer().send({ topic, value: String(start) })
      await stopCleanly(broker)
    } finally {
      await broker.kill()
    }
  }
}

/** Up to 128 producers write `mib` over TLS, evenly to all partitions, with 4 MiB in flight. */
export async function loadWithinLimit (mib: number, say: Say): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'ringmq-memory-')))
  await initSecurity(path, ['127.0.0.1'])
  const { ca, adminPassword: password } = new SecurityFolder(path)
  const broker = await BrokerProcess.start({
    dataDir: join(path, 'data'),
    nodeFlags: ['-r', join(import.meta.dirname, 'small-container.cjs')],
    flags: ['--log-flush', 'os', '--security', 'on', '--security-dir', join(path, 'broker')]
  })
  stack.defer(async () => await broker.kill())
  const options = { brokers: broker.address, tls: { ca }, sasl: { username: 'admin', password }, timeout: 60_000 }
  const clients = Array.from({ length: Math.min(128, Math.ceil(mib / 8)) }, () => stack.use(new RingMQ(options)))
  await clients[0]!.admin().createTopic({ name: topic, partitions })
  const value = Buffer.alloc(2 ** 20 / partitions, 'x')
  const messages = Array.from({ length: partitions }, (_, partition) => ({ topic, partition, value }))
  const producers = clients.map(client => client.producer())
  let sent = 0
  await Promise.all(Array.from({ length: 4 }, async () => {
    while (sent < mib) await producers[sent++ % producers.length]!.sendBatch(messages)
  }))
  const peak = await peakMib(broker)
  const choice = /using up to 3 threads, [^"]*memory limit of 512 MiB \(32 cores\)/.exec(broker.output)
  if (choice === null) throw new Error(`the log does not explain the threads: ${broker.output.slice(0, 2000)}`)
  if (peak >= limitMib) throw new Error(`the broker took ${peak} MiB`)
  say(`${choice[0]}: at most ${peak} MiB while ${mib} MiB were written`)
}

async function stopCleanly (broker: BrokerProcess): Promise<void> {
  const { code } = await broker.signal('SIGTERM')
  if (code === 0 && !/"level":"(error|fatal)"/.test(broker.errors)) return
  throw new Error(`the broker logged an error or failed (exit code ${code}): ${broker.errors.slice(-2000)}`)
}

async function peakMib ({ pid }: BrokerProcess): Promise<number> {
  return Math.ceil(Number(/^VmHWM:\s+(\d+)/m.exec(await readFile(`/proc/${pid}/status`, 'latin1'))![1]) / 1024)
}

/**
 * `npm run bench interfaces`: what a job and a message cost through the SDK, beanstalkd's protocol, HTTP and the CLI,
 * with the default settings. The references are a bare `node:http` server, which only reads each body, and kcat.
 *
 * `--rows` chooses ways such as `http`, or rows such as `http-put`. `--servers` chooses among `ringmq`, `three` and
 * `bare`, and the names `single`, `many` and `large` choose the loads. The servers' CPU is that of all brokers and
 * their consoles. The client's includes the programs that it starts.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { RingMQ } from '../src/index.ts'
import { BrokerStorage, JobQueue } from '../src/jobs/index.ts'
import { Cluster } from '../test/support/cluster.ts'
import { openNetwork } from '../test/support/network.ts'
import { freePort, freePorts } from '../test/support/ports.ts'
import { type Cpu, cpuSince, Server } from '../test/support/process-stats.ts'
import { dataFolder, startRingmq } from '../test/support/programs/subjects.ts'
import { benchOptions, Checksum, figure, median, type Result, Results, total, wants } from './harness.ts'
import { type Load, ways, type Work } from './loads/interfaces.ts'

const options = benchOptions()
/** `read` is the number of messages in a backlog. It is read as one stream, so a single caller has no such row. */
const loads = {
  single: { callers: 1, bytes: 100, count: 2000, read: 0 },
  many: { callers: 8, bytes: 100, count: 8000, read: 1_000_000 },
  large: { callers: 8, bytes: 60_000, count: 500, read: 3000 }
}

interface Started extends Pick<Load, 'port' | 'jobsPort'> {
  readonly pids: readonly number[]
  stop(): Promise<void>
}

const starters: Record<string, () => Promise<Started>> = {
  bare: async () => {
    const port = await freePort()
    const script = `http.createServer((request, response) => request.resume().on('end', () =>
      response.setHeader('content-type', 'application/json').end('{"id":1}'))).listen(${port}, '127.0.0.1')`
    const command = { name: 'bare', command: process.execPath, args: ['-e', script], logFile: dataFolder('bare.log') }
    const server = await Server.start(command, async () => (await fetch(`http://127.0.0.1:${port}`)).ok)
    return { port, jobsPort: 0, pids: [server.pid], stop: async () => await server.stop() }
  },
  ringmq: async () => {
    const jobsPort = await freePort()
    const { port, server, stop } = await startRingmq({ flush: 'always', flags: ['--jobs-port', String(jobsPort)] })
    return { port, jobsPort, pids: [server.pid], stop }
  },
  three: async () => {
    const [network, jobsPort] = [await openNetwork('plain', 3), await freePorts(3)]
    const each = (index: number) => ({ env: { RINGMQ_JOBS_PORT: String(jobsPort + index) } })
    const cluster = await Cluster.start({ network, folder: dataFolder('three'), each })
    const pids = cluster.nodes.map(node => node.process!.pid)
    return { port: network.places[0]!.clientPort, jobsPort, pids, stop: async () => await cluster.close() }
  }
}

/** Returns the CPU of processes and of their children, whether those still run or have ended. */
function cpuOfFamilies (pids: readonly number[], withLiving = true): Cpu {
  let [user, system] = [0, 0]
  for (const pid of readdirSync('/proc').map(Number).filter(Boolean)) {
    try {
      const fields = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)!.split(' ').map(Number)
      if (!pids.includes(pid) && !(withLiving && pids.includes(fields[1]!))) continue
      user += (fields[11]! + fields[13]!) / 100
      system += (fields[12]! + fields[14]!) / 100
    } catch { /* The process has ended meanwhile. */ }
  }
  return { user, system }
}

let turns = 0

async function measure ({ way, work, server }: typeof rows[number], shape: Pick<Load, 'callers' | 'count' | 'body'>) {
  const { pids, ...subject } = started.get(server)!
  const load = { ...subject, ...shape, name: `turn-${turns++}` }
  const { client, queue, name, count, body } = load
  // The topic's creation is not measured.
  if (work === 'send' && server !== 'bare') await client.producer().send({ topic: name, value: body })
  const step = Math.min(1000, Math.floor(1e6 / body.length))
  for (let left = work === 'take' || work === 'read' ? count : 0; left > 0; left -= step) {
    const batch = Array.from({ length: Math.min(left, step) }, () => ({ topic: name }))
    if (work === 'take') await queue.putBatch(batch.map(job => ({ ...job, body })))
    else await client.producer().sendBatch(batch.map(message => ({ ...message, value: body })))
  }
  const [servers, own, startMs] = [cpuOfFamilies(pids), cpuOfFamilies([process.pid], false), performance.now()]
  const bytes = await ways[way]![work]!(load)
  const seconds = (performance.now() - startMs) / 1000
  if (bytes !== count * body.length) throw new Error(`${way} has moved ${bytes} bytes, not ${count * body.length}`)
  const clientCpu = total(cpuSince(own, cpuOfFamilies([process.pid], false)))!
  const cpu = cpuSince(servers, cpuOfFamilies(pids))
  return { messages: count, bytes, seconds, cpu, clientCpu, checksum: new Checksum().add(bytes).toString() }
}

const started = new Map<string, Started & Pick<Load, 'client' | 'queue'>>()
for (const server of Object.keys(starters).filter(name => wants(options.servers, name))) {
  const subject = await starters[server]!()
  const brokers = `127.0.0.1:${subject.port}`
  const queue = new JobQueue({ storage: new BrokerStorage({ brokers }) })
  started.set(server, { ...subject, client: new RingMQ({ brokers }), queue })
  if (server !== 'bare') await queue.start()
}

const rows = Object.entries(ways).flatMap(([way, works]) =>
  (Object.keys(works) as Work[]).filter(work => wants(options.rows, way) || wants(options.rows, `${way}-${work}`))
    .flatMap(work => Array.from(started.keys(), server => ({ way, work, server })))
).filter(({ way, work, server }) => server !== 'bare' || (way === 'http' && work === 'send'))

const results = new Results('interfaces', options)
console.log('| load | way | work | server | per second | µs of the servers | µs of the client |')
console.log('|---|---|---|---|---|---|---|')
for (const [name, { callers, bytes, ...counts }] of Object.entries(loads)) {
  const chosen = rows.filter(({ work }) => wants(options.names, name) && (work !== 'read' || counts.read > 0))
  const lines = chosen.map((): Array<Result & { readonly clientCpu?: number }> => [])
  // One row after the other in each round: what else the machine does concerns all of them.
  for (let round = 0; round < options.rounds; round++) {
    for (const [index, { way, work, server }] of chosen.entries()) {
      const whole = work === 'read' ? counts.read : way === 'cli' && callers === 1 ? 5 : counts.count
      const load = { callers, count: options.smoke ? 2 : whole, body: Buffer.alloc(bytes, 'x') }
      lines[index]!.push(
        await results.measure(`${way}-${work}`, { server, callers, bytes }, async () => {
          if (!options.smoke && round === 0) await measure({ way, work, server }, load)
          return await measure({ way, work, server }, load)
        }, round)
      )
    }
  }
  for (const [index, { way, work, server }] of chosen.entries()) {
    const figures = [
      lines[index]!.map(line => line.messagesPerSecond),
      lines[index]!.map(line => total(line.cpuPerMillion)!),
      lines[index]!.map(line => 1e6 * line.clientCpu! / line.messages)
    ]
    console.log(`| ${[name, way, work, server, ...figures.map(all => figure(median(all)))].join(' | ')} |`)
  }
}
for (const { stop } of started.values()) await stop()
process.exit(0)

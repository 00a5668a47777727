/**
 * One connection of jackd, for connection.ts: it reads commands of beanstalkd's protocol as JSON lines, and writes
 * their answers.
 *
 *   node with-jackd.mjs HOST PORT   ends with its connection
 */
import { createInterface } from 'node:readline'
import Jackd from 'jackd'

const [host, port] = process.argv.slice(2)
const client = new Jackd()
await client.connect({ host, port: Number(port) })
// Its calls would wait for ever.
client.socket.on('close', () => process.exit(1))

const pair = ({ id, payload }) => [Number(id), payload.toString('base64')]
/** jackd leaves the YAML of the server to its users. */
const list = yaml => [...yaml.matchAll(/^- (.*)$/gm)].map(([, item]) => item)
const table = yaml =>
  Object.fromEntries([...yaml.matchAll(/^([\w-]+): (.*)$/gm)].map(([, name, value]) => [name, value]))

const commands = {
  // It sends a Buffer as JSON.
  put: async (priority, delay, ttr, body) =>
    Number(await client.put(Buffer.from(body, 'base64').toString(), { priority, delay, ttr })),
  reserve: async () => pair(await client.reserve()),
  'reserve-with-timeout': async seconds => pair(await client.reserveWithTimeout(seconds)),
  'reserve-job': async id => pair(await client.reserveJob(id)),
  delete: async id => await client.delete(id),
  release: async (id, priority, delay) => await client.release(id, { priority, delay }),
  bury: async (id, priority) => await client.bury(id, priority),
  touch: async id => await client.touch(id),
  kick: async count => await client.kick(count),
  'kick-job': async id => await client.kickJob(id),
  peek: async id => pair(await client.peek(id)),
  'peek-ready': async () => pair(await client.peekReady()),
  'peek-delayed': async () => pair(await client.peekDelayed()),
  'peek-buried': async () => pair(await client.peekBuried()),
  use: async tube => {
    await client.use(tube)
  },
  watch: async tube => await client.watch(tube),
  ignore: async tube => await client.ignore(tube),
  'list-tubes': async () => list(await client.listTubes()),
  'list-tube-used': async () => await client.listTubeUsed(),
  'list-tubes-watched': async () => list(await client.listTubesWatched()),
  stats: async () => table(await client.stats()),
  'stats-tube': async tube => table(await client.statsTube(tube)),
  'stats-job': async id => table(await client.statsJob(id))
}

for await (const line of createInterface(process.stdin)) {
  const [command, ...args] = JSON.parse(line)
  const answer = await commands[command](...args).then(
    answer => ({ answer }),
    error => ({ refusal: error.response ?? error.message })
  )
  console.log(JSON.stringify(answer))
}
process.exit()

/** Declares each beanstalkd command: its text, its arguments, its request to the leader and its response. */
import type * as Leader from '../../actors/partition/jobs/messages.ts'
import { assert } from '../../base/assert.ts'
import { metrics } from '../../runtime/metrics/metrics.ts'
import { Operation } from '../../protocol/domain/acl.ts'
import type { Client } from './client.ts'
import type { Command } from './command.ts'
import type { JobRequestBody } from './jobs-io.ts'
import type { Line } from './line.ts'
import { responses, type ResponseText, words } from './response-text.ts'
import { jobStats, serverStats, tubeStats, yamlTubes } from './stats.ts'

interface Declaration extends Omit<Command, 'name' | 'index'> {
  /** Parses the arguments and starts the command. Returns false if it must wait for earlier commands to finish. */
  readonly start: (client: Client, command: Command, line: Line) => boolean
}

/** The most tubes in the response to `list-tubes`. */
const tubesMax = 1_000_000

/**
 * The commands, keyed by the text that their lines begin with. `stats` shows a counter for each command above
 * `reserve-job`, in this order, and must match beanstalkd's output. So add new commands below `reserve-job`.
 */
const declarations: Readonly<Record<string, Declaration>> = {
  'put ': {
    start: (client, command, line) => client.put(command, line),
    respond: (text, { ids }: Leader.JobsPut, host) => {
      host.metrics.add(metrics.jobsPut)
      text.bytes(words.inserted).number(ids[0]!).end()
    }
  },
  'peek ': { start: findById(true), respond: foundJob },
  'peek-ready': { start: findFirst('ready'), respond: foundJob },
  'peek-delayed': { start: findFirst('delayed'), respond: foundJob },
  'peek-buried': { start: findFirst('buried'), respond: foundJob },
  reserve: { start: (client, command, line) => line.isOver ? client.reserve(command, -1) : client.badFormat() },
  'reserve-with-timeout ': { start: (client, command, line) => client.reserve(command, line.looseInteger(63) ?? 0) },
  'delete ': { start: (client, command, line) => client.delete(command, line.lastId()), respond: ifDone('DELETED') },
  'release ': {
    start: (client, command, line) => client.releaseOrBury(command, line.id(), line.uint32(), line.lastUint32()),
    respond: ifDone('RELEASED')
  },
  'use ': { start: (client, command, line) => client.use(command, line.lastTube()), right: Operation.Describe },
  'watch ': { start: (client, command, line) => client.watch(command, line.lastTube()), right: Operation.Read },
  'ignore ': { start: (client, command, line) => client.ignore(command, line.lastTube()) },
  'bury ': {
    start: (client, command, line) => client.releaseOrBury(command, line.id(), line.lastUint32(), 0),
    respond: ifDone('BURIED')
  },
  'kick ': {
    start: asks((line, tube) => {
      const limit = line.looseInteger(64) ?? NaN
      return Number.isNaN(limit) ? undefined : { kind: 'kick-jobs', tube, limit: limit >>> 0 }
    }),
    respond: (text, { count }: Leader.JobsKicked) => text.bytes(words.kicked).number(count).end(),
    change: ({ limit }: Leader.KickJobs) => `kick up to ${limit} jobs`
  },
  'touch ': { start: (client, command, line) => client.touch(command, line.lastId()), respond: ifDone('TOUCHED') },
  stats: {
    start: asks(allTubes),
    right: 'cluster',
    respond: (text, { tubes }: Leader.TubesListed, host) => text.bytes(yaml(serverStats(tubes, host.stats())))
  },
  'stats-job ': {
    start: findById(false),
    respond: (text, { jobs: [job] }: Leader.JobFound, host) =>
      text.bytes(isShown(job) ? yaml(jobStats(job, host.wallMs())) : responses.notFound)
  },
  'stats-tube ': {
    start: asks(line => {
      const tube = line.lastTube()
      return tube === undefined ? undefined : { kind: 'list-tubes', tube, limit: tubesMax, sinceCreation: true }
    }),
    respond: (text, { tubes: [tube] }: Leader.TubesListed) =>
      text.bytes(tube === undefined ? responses.notFound : yaml(tubeStats(tube)))
  },
  'list-tubes': {
    start: asks(allTubes),
    respond: (text, { tubes }: Leader.TubesListed) => text.bytes(yaml(yamlTubes(tubes.map(tube => tube.name))))
  },
  'list-tube-used': { start: shows(client => Buffer.from(`USING ${client.used}\r\n`)) },
  'list-tubes-watched': { start: shows(client => yaml(yamlTubes(client.watched))) },
  'pause-tube': {
    start: asks(line => {
      line.skipSpaces()
      const tube = line.tube()
      const seconds = line.lastUint32()
      return tube === undefined || seconds === -1 ? undefined : { kind: 'pause-tube', tube, pauseMs: seconds * 1000 }
    }),
    respond: ifDone('PAUSED'),
    change: ({ pauseMs }: Leader.PauseTube) => `pause for ${pauseMs} ms`
  },
  'reserve-job ': { start: asksById((id, client) => ({ kind: 'claim-job', id, token: client.nextToken() })) },
  'kick-job ': {
    start: asksById((id, client) => {
      return { kind: 'finish-job', id, token: 0, to: 'ready', delayMs: 0, priority: -1, retry: client.retryToken() }
    }),
    respond: ifDone('KICKED')
  },
  quit: { start: client => client.quit() }
}

/** The label values of the metric `jobCommands`. */
export const countedCommands = Object.keys(declarations).map(text => text.trim()).filter(name => name !== 'quit')
assert(countedCommands.length <= metrics.jobCommands.width, 'the metric has a counter for each command')

const commands = Object.entries(declarations).map(([text, { start, right, respond, change }]) => {
  const name = text.trim()
  return { name, text: Buffer.from(text), index: countedCommands.indexOf(name), start, right, respond, change }
})
// Commands are matched by prefix, so `reserve` would also match the line `reserve-job 1`. To prevent that, sort each
// command after the longer ones that start with its text.
const extensions = ({ text }: { text: Buffer }): number =>
  Object.keys(declarations).filter(other => other.startsWith(text.toString())).length
commands.sort((a, b) => extensions(a) - extensions(b))
const byFirstByte = Array.from({ length: 256 }, (_, byte) => commands.filter(({ text }) => text[0] === byte))

/** Starts the command of a line. @returns false if the command must wait for the responses to earlier commands */
export function startCommand (client: Client, line: Line): boolean {
  if (line.hasZero) return client.badFormat()
  const candidates = byFirstByte[line.next]!
  for (let i = 0; i < candidates.length; i++) {
    const command = candidates[i]!
    if (line.take(command.text)) return command.start(client, command, line)
  }
  return client.respondNow(responses.unknownCommand)
}

/** Builds a handler that sends one request to the leader. `requestOf` returns undefined for malformed arguments. */
function asks (requestOf: (line: Line, usedTube: string) => JobRequestBody | undefined): Declaration['start'] {
  return (client, command, line) => client.ask(command, requestOf(line, client.used))
}

/** Builds a handler that sends one request to the leader, for a command whose only argument is a job id. */
function asksById (requestOf: (id: number, client: Client) => JobRequestBody): Declaration['start'] {
  return (client, command, line) => client.askById(command, line.lastId(), requestOf)
}

/** Builds a handler for a command without arguments that is answered locally, without asking the leader. */
function shows (responseOf: (client: Client) => Uint8Array): Declaration['start'] {
  return (client, command, line) => line.isOver ? client.show(command, responseOf) : client.badFormat()
}

function findById (withBody: boolean): Declaration['start'] {
  return asksById(id => ({ kind: 'find-job', id, tube: '', state: 'ready', limit: 1, withBody }))
}

function findFirst (state: Leader.JobState): Declaration['start'] {
  return asks((line, tube) =>
    line.isOver ? { kind: 'find-job', id: 0, tube, state, limit: 1, withBody: true } : undefined
  )
}

function allTubes (line: Line): JobRequestBody | undefined {
  return line.isOver ? { kind: 'list-tubes', tube: '', limit: tubesMax } : undefined
}

/** Responds with `word` if the leader has made the change, and otherwise with `NOT_FOUND`. */
function ifDone (word: string): Command['respond'] {
  const done = Buffer.from(`${word}\r\n`)
  return (text, { isDone }: Leader.JobDone) => text.bytes(isDone ? done : responses.notFound)
}

function foundJob (text: ResponseText, { jobs: [job] }: Leader.JobFound): void {
  if (isShown(job)) text.job(words.found, job.id, job.body)
  else text.bytes(responses.notFound)
}

/** beanstalkd has no job results, so its clients do not see a finished job that is kept only for its result. */
const isShown = (job: Leader.SeenJob | undefined): job is Leader.SeenJob => job !== undefined && job.state !== 'done'
const yaml = (text: string): Uint8Array => Buffer.from(`OK ${Buffer.byteLength(text)}\r\n${text}\r\n`)

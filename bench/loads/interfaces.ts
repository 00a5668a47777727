/** How a program puts and takes jobs, and sends and reads messages, through each of the broker's interfaces. */
import { spawn } from 'node:child_process'
import { on, once } from 'node:events'
import http from 'node:http'
import { connect } from 'node:net'
import { buffer } from 'node:stream/consumers'
import type { RingMQ } from '../../src/index.ts'
import type { JobQueue } from '../../src/jobs/index.ts'
import { adopt } from '../../test/support/process-stats.ts'
import { builtCommand } from '../../test/support/start-command.ts'

export interface Load {
  readonly port: number
  readonly jobsPort: number
  readonly client: RingMQ
  readonly queue: JobQueue
  /** Of the tube or the topic. It has `count` bodies before they are taken or read. */
  readonly name: string
  readonly callers: number
  readonly count: number
  readonly body: Buffer
}

/** To take a job is to reserve and finish it. */
export type Work = 'put' | 'take' | 'send' | 'read'
/** Each function returns the bytes of the bodies that it has moved. */
type Way = Partial<Record<Work, (load: Load) => Promise<number>>>

/** Lets the callers make `count` calls together, each of them one after the other. */
async function repeat ({ callers, count, body }: Load, call: (caller: number) => Promise<unknown>): Promise<number> {
  let left = count
  await Promise.all(Array.from({ length: callers }, async (_, caller) => {
    while (left-- > 0) await call(caller)
  }))
  return count * body.length
}

const agent = new http.Agent({ keepAlive: true })

async function ask ({ port }: Load, method: string, path: string, body?: Buffer): Promise<string> {
  const request = http.request({ agent, host: '127.0.0.1', port, method, path: `/api/v1/${path}` }).end(body)
  const [response] = await once(request, 'response') as [http.IncomingMessage]
  const chunks: Buffer[] = []
  await once(response.on('data', (chunk: Buffer) => chunks.push(chunk)), 'end')
  const text = Buffer.concat(chunks).toString()
  if (response.statusCode! >= 300) throw new Error(`${method} ${path}: ${text}`)
  return text
}

type Command = (line: string, expected: RegExp, bodyBytes?: number) => Promise<string[]>

async function overBeanstalkd (load: Load, call: (command: Command) => Promise<unknown>): Promise<number> {
  const sockets = Array.from({ length: load.callers }, () => connect(load.jobsPort, '127.0.0.1').setNoDelay())
  const commands = sockets.map((socket): Command => {
    const chunks = on(socket.setEncoding('latin1'), 'data', { close: ['close'] })
    const next = async (): Promise<string> => (await chunks.next()).value![0]
    return async (line, expected, bodyBytes = 0) => {
      socket.write(`${line}\r\n`, 'latin1')
      let text = await next()
      const words = expected.exec(text)
      if (words === null) throw new Error(`unexpected response: ${text.slice(0, 100)}`)
      while (text.length < bodyBytes || !text.endsWith('\r\n')) text += await next()
      return words
    }
  })
  for (const command of commands) {
    await command(`use ${load.name}`, /^USING/)
    await command(`watch ${load.name}`, /^WATCHING/)
  }
  const bytes = await repeat(load, async caller => await call(commands[caller]!))
  for (const socket of sockets) socket.destroy()
  return bytes
}

/** Returns the number of bytes that a program has written into its pipe. */
async function piped (command: string, args: readonly string[], input?: Buffer): Promise<number> {
  const child = adopt(spawn(command, args, { timeout: 120_000 }))
  let bytes = 0
  child.stdout!.on('data', (chunk: Buffer) => {
    bytes += chunk.length
  })
  child.stdin!.on('error', () => {}).end(input)
  const [errors, [code]] = await Promise.all([buffer(child.stderr!), once(child, 'close')])
  if (code !== 0) throw new Error(`${command} ${args.join(' ')} ended with ${code}: ${errors.toString()}`)
  return bytes
}

const cli = async ({ port }: Load, words: readonly string[], input?: Buffer): Promise<number> =>
  await piped(process.execPath, [builtCommand(), ...words, '--broker', `127.0.0.1:${port}`], input)

/** One caller starts a process for each body. Many are one process for all of them. */
async function inProcesses (load: Load, run: (count: number) => Promise<unknown>): Promise<number> {
  if (load.callers === 1) return await repeat(load, async () => await run(1))
  await run(load.count)
  return load.count * load.body.length
}

const linesOf = ({ body }: Load, count: number): Buffer =>
  Buffer.alloc(count * (body.length + 1), `${body.toString()}\n`)

export const ways: Readonly<Record<string, Way>> = {
  sdk: {
    put: async load => await repeat(load, async () => await load.queue.put(load.name, load.body)),
    take: async load => await repeat(load, async () => await load.queue.delete((await load.queue.reserve(load.name))!)),
    send: async load =>
      await repeat(load, async () => await load.client.producer().send({ topic: load.name, value: load.body })),
    read: async ({ client, name, count }) => {
      let bytes = 0
      for await (const { value } of client.reader({ topic: name })) {
        bytes += value!.length
        if (--count === 0) break
      }
      return bytes
    }
  },
  beanstalkd: {
    put: async load => {
      const line = `put 1024 0 600 ${load.body.length}\r\n${load.body.toString()}`
      return await overBeanstalkd(load, async command => await command(line, /^INSERTED/))
    },
    take: async load =>
      await overBeanstalkd(load, async command => {
        const [, id] = await command('reserve-with-timeout 10', /^RESERVED (\d+)/, load.body.length)
        await command(`delete ${id}`, /^DELETED/)
      })
  },
  http: {
    put: async load => await repeat(load, async () => await ask(load, 'POST', `tubes/${load.name}/jobs`, load.body)),
    take: async load =>
      await repeat(load, async () => {
        const { items: [{ id, token }] } = JSON.parse(await ask(load, 'POST', `tubes/${load.name}/reserve?wait=10s`))
        await ask(load, 'POST', `jobs/${id}/finish?token=${token}`)
      }),
    send: async load =>
      await repeat(load, async () => await ask(load, 'POST', `topics/${load.name}/messages`, load.body)),
    read: async load => {
      const lines = (await ask(load, 'GET', `topics/${load.name}/messages/export`)).trim().split('\n')
      return lines.length * load.body.length
    }
  },
  cli: {
    put: async load =>
      await inProcesses(load, async count => await cli(load, ['jobs', 'put', load.name], linesOf(load, count))),
    take: async load =>
      await inProcesses(load, async count => await cli(load, ['jobs', 'reserve', load.name, '--count', `${count}`])),
    send: async load =>
      await inProcesses(load, async count => await cli(load, ['produce', load.name], linesOf(load, count))),
    read: async load => await cli(load, ['consume', load.name]) - load.count
  },
  kcat: {
    read: async ({ port, name, count }) =>
      await piped('kcat', ['-C', '-e', '-q', '-b', `127.0.0.1:${port}`, '-t', name]) - count
  }
}

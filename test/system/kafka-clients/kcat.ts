/** kcat, the command line of librdkafka, from the system's packages. */
import { runProgram } from '../../support/process-stats.ts'
import type { Client, Member, ProduceOptions, Sample, Target } from './client.ts'
import { memberProcess, runOnFiles } from './line-process.ts'
import { librdkafkaSettings } from './login-settings.ts'
import { type Login, mechanisms } from './login.ts'

const withinMs = 120_000

export const kcat: Client = {
  name: 'kcat',
  codecs: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
  // Debian builds librdkafka without OIDC, and kcat has no other way to get a signed token.
  mechanisms: mechanisms.filter(mechanism => mechanism !== 'OAUTHBEARER'),
  // Headers are given for a whole call and need a value.
  canSend: ({ headers }) => headers.every(([, value]) => value !== null),

  async prepare () {
    const isThere = await runProgram('kcat', ['-V'], { withinMs }).then(() => true, () => false)
    if (isThere) return
    await runProgram('apt-get', ['install', '-y', 'kcat'], {
      withinMs: 600_000,
      env: { DEBIAN_FRONTEND: 'noninteractive' }
    })
      .catch(async () => {
        await runProgram('apt-get', ['update'], { withinMs: 600_000 })
        await runProgram('apt-get', ['install', '-y', 'kcat'], {
          withinMs: 600_000,
          env: { DEBIAN_FRONTEND: 'noninteractive' }
        })
      })
  },

  async produce ({ broker, topic, login }, samples, options = {}) {
    // One call for each run of records that need the same flags.
    const runs: { flags: string[], input: string }[] = []
    for (const { key, value, headers } of samples) {
      const flags = [
        ...(key === null ? [] : ['-K', '\t']),
        ...(value === null ? ['-Z'] : []),
        ...headers.flatMap(([name, value]) => ['-H', `${name}=${value}`])
      ]
      const line = `${key === null ? '' : `${key}\t`}${value ?? ''}\n`
      const last = runs.at(-1)
      if (last !== undefined && last.flags.join() === flags.join()) last.input += line
      else runs.push({ flags, input: line })
    }
    for (const { flags, input } of runs) {
      const args = ['-P', ...connection(broker, login), '-t', topic, '-p', '0', ...settings(options), ...flags]
      await runProgram('kcat', args, { withinMs, input })
    }
  },

  async consume ({ broker, topic }, count, isolation = 'read_committed') {
    const args = [
      '-C',
      '-b',
      broker,
      '-t',
      topic,
      '-p',
      '0',
      '-o',
      'beginning',
      '-c',
      String(count),
      '-q',
      '-J',
      '-X',
      `isolation.level=${isolation}`
    ]
    const { stdout } = await runProgram('kcat', args, { withinMs })
    return stdout.split('\n').filter(Boolean).map(readRecord)
  },

  async join ({ broker, topic, login }, group): Promise<Member> {
    const flags = ['-G', group, '-X', 'auto.offset.reset=earliest', '-E', '-f', 'record %p %o\\n', '-u']
    return memberProcess({
      command: 'kcat',
      args: [...connection(broker, login), ...flags, topic],
      leave: 'SIGTERM',
      read: (line, member) => {
        const record = /^record (\d+) (\d+)$/.exec(line)
        if (record !== null) return member.take(Number(record[1]), Number(record[2]))
        if (line.includes('revoked:')) return member.assign([])
        const [, assigned] = line.split('assigned:')
        if (assigned !== undefined) {
          member.assign(Array.from(assigned.matchAll(/\[(\d+)\]/g), match => Number(match[1])))
        }
      }
    })
  },

  async produceFile ({ broker, topic }, path) {
    await runOnFiles('kcat', ['-P', '-b', broker, '-t', topic, '-p', '0'], { input: path, withinMs })
  },

  async consumeFile ({ broker, topic }: Target, path, count) {
    await runOnFiles(
      'kcat',
      ['-C', '-b', broker, '-t', topic, '-p', '0', '-o', 'beginning', '-c', String(count), '-q'],
      { output: path, withinMs }
    )
  }
}

function connection (broker: string, login: Login | undefined): string[] {
  const security = login === undefined ? [] : Object.entries(librdkafkaSettings(login))
  return ['-b', broker, ...security.flatMap(([name, value]) => ['-X', `${name}=${value}`])]
}

function settings ({ codec, idempotent }: ProduceOptions): string[] {
  return [
    ...(codec === undefined ? [] : ['-z', codec]),
    ...(idempotent === true ? ['-X', 'enable.idempotence=true', '-X', 'batch.num.messages=100'] : [])
  ]
}

function readRecord (line: string): Sample {
  const { key, payload, headers = [] } = JSON.parse(line) as {
    key: string | null
    payload: string | null
    headers?: string[]
  }
  const pairs = Array.from(
    { length: headers.length / 2 },
    (_, index) => [headers[index * 2]!, headers[index * 2 + 1]!] as const
  )
  return { key, value: payload, headers: pairs }
}

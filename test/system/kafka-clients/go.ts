/** franz-go and sarama, as Go programs in ./go that are built here. */
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { peersRoot } from '../../support/folders.ts'
import { installMsMax, installOnce, textOf } from '../../support/programs/install-once.ts'
import { runProgram } from '../../support/process-stats.ts'
import { ProcessProducer } from './client-process.ts'
import type { Client } from './client.ts'
import { fromJsonLines, memberProcess, readEvents, readingVariables, runOnFiles, toJsonLines } from './line-process.ts'
import { loginVariable, mechanisms } from './login.ts'

const source = join(import.meta.dirname, 'go')
const withinMs = 180_000

export const goClients: readonly Client[] = [
  goClient('franz-go', 'franz'),
  goClient('sarama', 'sarama')
]

export function goProgram (folder: string): string {
  return join(peersRoot, 'go-clients', folder)
}

/** Builds all programs in ./go, which share most of their packages. */
export async function buildGoPrograms (): Promise<void> {
  // The tests measure no speed, and optimization and debug information take much of the compiler's time.
  const flags = ['-gcflags=all=-N -l -dwarf=false', '-ldflags=-s -w', '-buildvcs=false']
  const env = { CGO_ENABLED: '0', GOGC: '400' }
  const texts = globSync(['go.*', '*/*.go'], { cwd: source }).sort().map(path => textOf(join(source, path)))
  await installOnce('go-clients', [...flags, ...texts], async folder => {
    await runProgram('go', ['build', ...flags, '-o', folder, './...'], { cwd: source, env, withinMs: installMsMax })
  })
}

function goClient (name: string, folder: string): Client {
  const program = goProgram(folder)
  return {
    name,
    codecs: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
    mechanisms,

    prepare: buildGoPrograms,

    // They are idempotent always; the codec is all there is to choose.
    async produce ({ broker, topic, login }, samples, { codec = 'none' } = {}) {
      await runProgram(program, ['produce', broker, topic, codec], {
        withinMs,
        env: loginVariable(login),
        input: toJsonLines(samples)
      })
    },

    async consume ({ broker, topic }, count, isolation = 'read_uncommitted') {
      const { stdout } = await runProgram(program, ['consume', broker, topic, String(count), isolation], { withinMs })
      return fromJsonLines(stdout)
    },

    async join ({ broker, topic, login }, group, reading) {
      return memberProcess({
        command: program,
        args: ['member', broker, topic, group],
        env: { ...loginVariable(login), ...readingVariables(reading) },
        leave: 'end-of-input',
        read: readEvents
      })
    },

    transact: async (broker, id, timeoutMs) =>
      new ProcessProducer([program, 'transact', broker, id, String(timeoutMs)]),

    chain: {
      command: async ({ broker, input, output, group, id }) => [program, 'chain', broker, input, output, group, id]
    },

    async produceFile ({ broker, topic }, path) {
      await runOnFiles(program, ['produce-file', broker, topic, path], { withinMs })
    },

    async consumeFile ({ broker, topic }, path, count) {
      await runOnFiles(program, ['consume-file', broker, topic, path, String(count)], { withinMs })
    }
  }
}

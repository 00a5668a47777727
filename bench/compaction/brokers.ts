/** The brokers whose compaction is measured, with their default settings. */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { RealDisk } from '../../src/storage/disk/real-disk.ts'
import { cleanedName, readCleaned } from '../../src/storage/log/compaction/cleaned-file.ts'
import { startKafka } from '../../test/support/programs/kafka.ts'
import type { Server } from '../../test/support/process-stats.ts'
import { answersKafka, dataFolder, startRingmq } from '../../test/support/programs/subjects.ts'

export interface CompactingBroker extends AsyncDisposable {
  readonly port: number
  readonly server: Server
  /** The settings that spare a topic the syncs while it is filled. They do not affect compaction. */
  readonly unsynced: Readonly<Record<string, string>>
  /** Returns the offset up to which the only compacted partition is clean, as the broker has saved it. */
  cleanEnd(): Promise<number>
}

/** Each function takes the memory for the key map, or undefined for the default of 128 MiB. */
export const brokers: Record<string, (mapBytes?: number) => Promise<CompactingBroker>> = {
  async ringmq (mapBytes) {
    const dataDir = dataFolder('ringmq')
    const flags = mapBytes === undefined ? [] : ['--log-cleaner-memory', String(mapBytes)]
    const { port, server } = await startRingmq({ flush: 'always', dataDir, flags })
    const topics = join(dataDir, 'topics')
    return {
      port,
      server,
      unsynced: { 'ringmq.flush': 'os' },
      async cleanEnd () {
        const folder = readdirSync(topics).find(name => existsSync(join(topics, name, cleanedName)))
        return folder === undefined ? 0 : (await readCleaned(new RealDisk(), join(topics, folder))).cleanEnd
      },
      [Symbol.asyncDispose]: () => discard(server, dataDir)
    }
  },

  async kafka (mapBytes) {
    const dataDir = dataFolder('kafka')
    // Kafka removes the replaced segments a minute later by default, which would leave that work out of the figures.
    const settings = ['log.segment.delete.delay.ms=1000']
    // With a small map, Kafka would otherwise stop once half of the log is clean.
    if (mapBytes !== undefined) {
      settings.push(`log.cleaner.dedupe.buffer.size=${mapBytes}`, 'log.cleaner.min.cleanable.ratio=0')
    }
    const { port, server } = await startKafka(dataDir, { answers: answersKafka, settings })
    const checkpoint = join(dataDir, 'log', 'cleaner-offset-checkpoint')
    return {
      port,
      server,
      unsynced: {},
      cleanEnd: async () => Number(/^\S+ 0 (\d+)$/m.exec(readFileSync(checkpoint, 'utf8'))?.[1] ?? 0),
      [Symbol.asyncDispose]: () => discard(server, dataDir)
    }
  }
}

async function discard (server: Server, dataDir: string): Promise<void> {
  await server.stop('SIGKILL')
  rmSync(dataDir, { recursive: true })
}

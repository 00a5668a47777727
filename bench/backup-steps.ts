/** The steps that the measurements of a backup and of an import share. */
import assert from 'node:assert/strict'
import { until } from '../test/support/until.ts'
import { figure } from './harness.ts'
import { Client } from '../test/support/wire/client.ts'
import { runProgram } from '../test/support/process-stats.ts'
import { startCommand } from '../test/support/start-command.ts'
import { startRingmq, type Subject } from '../test/support/programs/subjects.ts'

export const limits = { withinMs: 3_600_000 }

/** Makes a process print its status as it exits, because the kernel forgets its peak memory afterwards. */
const statusAtExit = '--import=data:text/javascript,process.on("exit", () => ' +
  'console.error(process.getBuiltinModule("fs").readFileSync("/proc/self/status", "latin1")))'

export async function withClient<Result> (
  { port }: Pick<Subject, 'port'>,
  use: (client: Client) => Promise<Result>
): Promise<Result> {
  const client = await Client.connect(port)
  return await use(client).finally(() => client.close())
}

/** Runs the command in a process of its own. Its time includes the start of that process. */
export async function backUp (
  { port }: Pick<Subject, 'port'>,
  store: string,
  more: readonly string[] = [],
  nodeFlags: readonly string[] = []
) {
  const [node, ...words] = startCommand(undefined, [statusAtExit, ...nodeFlags]).slice(0, -1)
  const flags = ['--store', store, '--broker', `127.0.0.1:${port}`, '--json', ...more]
  const { stdout, stderr, seconds } = await runProgram(node!, [...words, 'backup', 'create', ...flags], limits)
  const { id, uploadedBytes } = JSON.parse(stdout) as { id: string, uploadedBytes: number }
  return { id, uploadedBytes, seconds, peakBytes: 1024 * Number(/^VmHWM:\s+(\d+)/m.exec(stderr)![1]) }
}

export const row = (what: string, value: number): void => console.log(`| ${what} | ${figure(value)} |`)
export const memoryRow = (what: string, bytes: number): void => row(`${what}, MiB`, bytes / 2 ** 20)

/** Restores a backup, checks the ends of a topic, and prints the time and the memory. */
export async function restore (
  dataDir: string,
  store: string,
  id: string,
  topic: string,
  ends: readonly number[]
): Promise<Subject> {
  const startMs = performance.now()
  const flags = ['--restore-from', store, '--restore-backup', id]
  const restored = await startRingmq({ flush: 'os', dataDir, flags, ...limits })
  await withClient(restored, async client => {
    let found: number[] = []
    await until(async () => (found = await client.offsets(topic, ends.length, -1).catch(() => [])).length > 0)
    assert.deepEqual(found, ends, 'each restored partition ends where the original did')
  })
  row('restore until all partitions serve, s', (performance.now() - startMs) / 1000)
  memoryRow('peak memory of the restoring broker', restored.server.memory.peakRssBytes)
  return restored
}

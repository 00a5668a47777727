/** The broker of this checkout, in a process of its own, as its users start it. */
import { join } from 'node:path'
import { Server } from '../../support/process-stats.ts'
import { startCommand } from '../../support/start-command.ts'
import { answersKafka } from '../../support/programs/subjects.ts'
import { freePort } from '../../support/ports.ts'

/** On a machine that does much else. */
const startsWithinMs = 300_000

export interface OwnBroker {
  /** HOST:PORT */
  readonly address: string
  /** HOST:PORT for clients of beanstalkd. */
  readonly jobsAddress: string
  readonly pid: number
  stop(): Promise<void>
}

/** Starts it with its data in `directory` and more `flags`, and returns when it answers. */
export async function startOwnBroker (
  directory: string,
  flags: readonly string[] = [],
  nodeFlags: readonly string[] = []
): Promise<OwnBroker> {
  const port = await freePort()
  const jobsPort = await freePort()
  const [command, ...words] = startCommand(undefined, nodeFlags)
  const server = await Server.start(
    {
      name: 'ringmq',
      command: command!,
      args: [
        ...words,
        '--bind-port',
        String(port),
        '--jobs-port',
        String(jobsPort),
        '--data-dir',
        join(directory, 'data'),
        ...flags
      ],
      logFile: join(directory, 'broker.log')
    },
    async () => await answersKafka(port),
    startsWithinMs
  )
  return {
    address: `127.0.0.1:${port}`,
    jobsAddress: `127.0.0.1:${jobsPort}`,
    pid: server.pid,
    stop: async () => await server.stop()
  }
}

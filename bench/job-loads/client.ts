/** One library's program, in a process of its own so that no other library has shaped its compiler or its heap. */
import { ranSeconds } from '../../test/support/process-stats.ts'
import { type Client, connect, type Target } from './libraries.ts'
import { loads } from './loads.ts'

export interface TurnRequest {
  readonly target: Target
  readonly serverPids: readonly number[]
  readonly row: string
  readonly count: number
}

export interface TurnResult {
  readonly jobs: number
  readonly seconds: number
  readonly clientSeconds: number
  readonly serverSeconds: number
}

let turns = 0

process.on('message', async ({ target, serverPids, row, count }: TurnRequest) => {
  const clients: Client[] = []
  const times = (): number[] => [
    performance.now() / 1000,
    ranSeconds(process.pid),
    serverPids.reduce((sum, pid) => sum + ranSeconds(pid), 0)
  ]
  let result: TurnResult | undefined
  await loads[row]!.run({
    count,
    tube: `t${++turns}`,
    connect: async () => {
      const client = await connect(target)
      clients.push(client)
      return client
    },
    measure: async work => {
      const before = times()
      const jobs = await work() ?? count
      const [seconds = 0, clientSeconds = 0, serverSeconds = 0] = times().map((time, index) => time - before[index]!)
      result = { jobs, seconds, clientSeconds, serverSeconds }
    }
  })
  await Promise.all(clients.map(async client => await client.close()))
  process.send!(result!)
})
process.on('disconnect', () => process.exit())

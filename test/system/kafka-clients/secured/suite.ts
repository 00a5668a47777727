/** Runs third-party clients and Kafka's tools on three secured brokers. */
import { Rig } from '../../stream-processors/rig.ts'
import type { Client } from '../client.ts'
import { clients } from '../clients.ts'
import type { Mechanism } from '../login.ts'
import type { Results } from '../results.ts'
import { Logins } from './logins.ts'
import { toolChecks } from './tools.ts'

export interface Round {
  readonly client: Client
  readonly mechanisms: readonly Mechanism[]
}

export const fullRounds: readonly Round[] = clients.flatMap(client =>
  client.mechanisms === undefined ? [] : [{ client, mechanisms: client.mechanisms }]
)

/** Each client has one mechanism, and each mechanism has a client. */
export const shortRounds: readonly Round[] = fullRounds
  .map(({ client, mechanisms }, index) => ({ client, mechanisms: [mechanisms[index % mechanisms.length]!] }))

export async function runSecuredSuite (rounds: readonly Round[], withTools: boolean, results: Results): Promise<void> {
  await results.run('secured: the cluster', async () => {
    await Rig.run({ kills: 0, workers: 0, seed: 1, isSecured: true }, async rig => {
      const failedBefore = results.failed
      for (const round of rounds) await runRound(rig, round, results)
      for (const [name, check] of withTools ? Object.entries(toolChecks) : []) {
        await results.run(`secured: ${name}`, async () => await check(rig))
      }
      // The rig then keeps its logs.
      if (results.failed > failedBefore) throw new Error('a check failed')
    })
  })
}

async function runRound (rig: Rig, { client, mechanisms }: Round, results: Results): Promise<void> {
  if (!await results.run(`${client.name}: can be had`, async () => await client.prepare())) return
  for (const mechanism of mechanisms) {
    const logins = new Logins(rig, client, mechanism)
    const run = async (name: string, check: () => Promise<string | void>): Promise<void> => {
      let error: unknown
      await results.run(`${client.name}: ${mechanism}, ${name}`, async () => {
        error = await check()
      })
      if (typeof error === 'string') results.note(error.slice(-200))
    }
    await run('produce and consume', async () => await logins.roundTrip())
    if (mechanism !== 'certificate') await run('wrong secret', async () => await logins.wrongSecret())
    // A denial does not depend on the mechanism, so one is enough.
    else await run('denial', async () => await logins.denial())
  }
}

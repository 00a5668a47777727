/**
 * One producer's transactions at a partition's leader, whose coordinator is a counter. The coordinator's responses to
 * the partition and its markers arrive late and in any order. A transaction that no marker will end must not begin.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { done, setUp } from '../../actors/partition/transactions-kit.ts'
import { Draws } from './draws.ts'

const steps = 40

/** A batch of the transaction with this number. */
interface Write {
  readonly correlation: number
  readonly number: number
}

/** @returns what is wrong, and the steps before it; undefined: nothing */
export async function runJoinsModel (seed: number): Promise<string | undefined> {
  const draws = new Draws(seed)
  const { cluster, leader } = await setUp()
  const deeds: string[] = []
  /** The number of the coordinator's open transaction. The producer takes a new epoch for each. */
  let number = 1
  let sequence = 0
  /** The highest transaction whose marker the partition has stored. */
  let marked = 0
  let heard = 0
  let writes: Write[] = []
  const responses: Array<() => void> = []

  const errorCodeOf = ({ correlation }: Write): number | undefined => cluster.respond(leader, correlation)?.errorCode
  const coordinate = (): void => {
    for (const { correlation, body } of cluster.requests(leader).slice(heard)) {
      heard++
      const isOpen = (body as { readonly epoch?: number }).epoch === number - 1
      const errorCode = isOpen ? ErrorCode.NONE : ErrorCode.PRODUCER_FENCED
      const response = { kind: 'transaction-joined', correlation, errorCode, number, missing: [] }
      responses.push(() => {
        deeds.push(`response ${response.errorCode} for transaction ${response.number}`)
        leader.tell(response)
      })
    }
  }
  /** The marker has the transaction's own epoch, so the epoch alone does not fence a late batch. */
  const end = async (): Promise<void> => {
    deeds.push(`marker of transaction ${number}`)
    const correlation = cluster.mark(leader, number, { epoch: number - 1, isCommit: false })
    const errorCode = await cluster.errorOf(leader, correlation)
    if (errorCode !== ErrorCode.NONE) throw new Error(`the marker is refused with ${errorCode}`)
    // What is acknowledged from here on was appended behind the marker.
    writes = writes.filter(write => errorCodeOf(write) === undefined)
    marked = number++
    sequence = 0
  }

  try {
    for (let step = 0; step < steps; step++) {
      const kind = draws.below(5)
      if (kind < 2) {
        deeds.push(`batch ${sequence} of transaction ${number}`)
        const correlation = cluster.write(leader, { epoch: number - 1, sequence: sequence++, adds: true })
        writes.push({ correlation, number })
      } else if (kind < 4) responses.splice(draws.below(responses.length), 1)[0]?.()
      else await end()
      await cluster.run(20)
      coordinate()
      const late = writes.find(write => write.number <= marked && errorCodeOf(write) === ErrorCode.NONE)
      if (late !== undefined) throw new Error(`a batch of transaction ${late.number} is stored behind its marker`)
    }
    await done(cluster)
    return undefined
  } catch (error) {
    await cluster.close()
    return `${(error as Error).stack}\n    after ${deeds.join('\n      ')}`
  }
}

/** The ways in which a clock jump begins and ends. */
import type { PartitionCluster, PartitionClusterOptions } from '../replicated-kit.ts'

export interface JumpCase {
  readonly title: string
  readonly options: PartitionClusterOptions
  readonly begin: (cluster: PartitionCluster) => void
  /** Sets the right date. The brokers may doubt that for another minute. */
  readonly end: (cluster: PartitionCluster) => void
}

export const hourMs = 3_600_000

export const jump = (hours: number, rightHours: number): JumpCase => ({
  title: `the clocks jump by ${hours} h, of which ${rightHours} h are right`,
  options: { guardsClock: true },
  begin: cluster => {
    cluster.aheadMs = hours * hourMs
  },
  end: cluster => {
    cluster.aheadMs = rightHours * hourMs
  }
})

export function estimate (hours: number): JumpCase {
  let estimating: PartitionCluster | undefined
  const clockJump = (now: number) => {
    if (estimating === undefined) return undefined
    const dateMs = Math.floor(estimating.scheduler.clock.wallMs() + estimating.aheadMs)
    return { dateMs, latestMs: dateMs, offsetMs: dateMs - now, leftMs: Infinity }
  }
  return {
    title: `an estimated date is corrected by ${hours} h`,
    options: { partition: { clockJump } },
    begin: cluster => {
      estimating = cluster
    },
    end: cluster => {
      estimating = undefined
      cluster.aheadMs = hours * hourMs
    }
  }
}

export const jumpCases = (): JumpCase[] => [
  jump(15, 15),
  jump(720, 0),
  jump(2, 0),
  jump(17, 15),
  estimate(15),
  estimate(-15)
]

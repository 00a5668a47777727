/** Decides on changes to the broker settings that the metadata stores. */
import { allBrokers, isRate, rateRange } from '../../../config/replication-rates.ts'
import { readValue } from '../../../config/setting-value.ts'
import { ErrorCode } from '../../../domain/error-code.ts'
import type { NodeId } from '../../../base/ids.ts'
import { brokerConfigLevel } from '../../../base/versions.ts'
import type { BrokerConfigRequest, NamedResult } from '../messages.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import type { MetadataState } from '../metadata/state.ts'
import { problem, type Problem } from './draft.ts'

type Config = Readonly<Record<string, string>>

export function decideBrokerConfigs (
  requests: readonly BrokerConfigRequest[],
  state: MetadataState
): { readonly records: readonly MetadataRecord[], readonly results: readonly NamedResult[] } {
  const changed = new Map<string, Config>()
  const results = requests.map((request): NamedResult => {
    const { broker } = request
    const before = changed.get(broker) ?? state.brokerConfigs[broker] ?? {}
    const altered = brokerProblem(broker, state) ?? alter(before, request)
    if ('errorCode' in altered) return { name: broker, ...altered }
    if (JSON.stringify(altered.config) !== JSON.stringify(before)) changed.set(broker, altered.config)
    return { name: broker, errorCode: ErrorCode.NONE, errorMessage: null }
  })
  return {
    records: Array.from(changed, ([broker, config]) => ({ kind: 'broker-config-changed', broker, config })),
    results
  }
}

function brokerProblem (broker: string, { featureLevel, brokers }: MetadataState): Problem | undefined {
  if (featureLevel < brokerConfigLevel) {
    return problem(ErrorCode.INVALID_CONFIG, `replication throttles need feature level ${brokerConfigLevel}`)
  }
  return broker === allBrokers || brokers.has(Number(broker) as NodeId)
    ? undefined
    : problem(ErrorCode.BROKER_ID_NOT_REGISTERED, `there is no broker ${broker}`)
}

/** Returns a broker's settings with all requested changes applied, or an error if any change is invalid. */
function alter (before: Config, { replace, changes }: BrokerConfigRequest): { readonly config: Config } | Problem {
  const config = new Map(replace ? [] : Object.entries(before))
  for (const { name, operation, value } of changes) {
    if (operation === 'delete') {
      config.delete(name)
      continue
    }
    if (!isRate(name)) return problem(ErrorCode.INVALID_REQUEST, `${name} cannot change while the broker runs`)
    if (operation !== 'set') {
      return problem(ErrorCode.INVALID_CONFIG, `${name} is not a list: it can only be set or deleted`)
    }
    const read = readValue(value ?? '', rateRange)
    if (read.problem !== undefined) return problem(ErrorCode.INVALID_CONFIG, `${name} allows ${read.problem}`)
    config.set(name, read.value)
  }
  return { config: Object.fromEntries(config) }
}

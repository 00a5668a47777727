/**
 * The sentences of refusals that programs read, each with the function that recognizes it. Their error codes have other
 * causes too, so only the text tells them apart.
 *
 * The last release's SDK and brokers search for the same words, which `test/protocol/refusal-texts.test.ts` therefore
 * pins. A sentence becomes free in the release after the one that first sends and reads a code for it in a tagged
 * field. Give a new kind of refusal such a code at once, instead of a sentence here.
 */
import { tubeResource } from './acl.ts'

type Text = string | null | undefined

const has = (text: Text, words: string): boolean => text?.includes(words) === true

// ---- capacity

const shortage = 'is short of memory'

export const memoryShortageText = (broker: string): string =>
  `broker ${broker} ${shortage}; let workers and consumers catch up, delete what is unused, or raise its memory limit`

export const isMemoryShortage = (text: Text): boolean => has(text, shortage)

/** Ends the refusal by a quota for names. */
export const quotaRemedy = 'or raise it with "ringmq quota set"'

export const isQuotaRefusal = (text: Text): boolean => has(text, quotaRemedy)

// ---- the controller

/**
 * The beginnings of NOT_CONTROLLER's text for a request that has certainly changed nothing. After any other text, it
 * may have taken effect.
 */
export const controllerRefusals = {
  unknown: 'no active controller is known at this moment',
  moved: 'the controller has moved',
  noRequests: 'the controller is not accepting requests at the moment',
  noChanges: 'the controller is not accepting changes at the moment',
  tooMany: 'too many requests wait for the controller'
} as const

export const isControllerRefusal = (text: Text): boolean =>
  Object.values(controllerRefusals).some(refusal => text?.startsWith(refusal))

/** Stands in every error that a lost majority may have caused. */
export const majority = 'a majority of the brokers'

/** Neither a broker nor a client can tell an outage from lost disks, so every report of one gives this advice. */
export const lostMajorityAdvice = "if most brokers' disks are lost, see docs/operations/disasters.md"

export const withMajorityAdvice = (text: string): string =>
  has(text, majority) && !has(text, lostMajorityAdvice) ? `${text}; ${lostMajorityAdvice}` : text

// ---- logins and rights

/** Begins the error that a listener with mandatory logins returns if a client skips the SASL handshake. */
export const loginRequired = 'this listener requires a login'

export const isLoginRequired = (text: Text): boolean => text?.startsWith(loginRequired) === true

export const denialText = (operation: string, resource: string): string =>
  `denied: an ACL must allow ${operation} on ${resource}`

export const lacksRight = (text: Text, operation: string): boolean => has(text, `allow ${operation}`)

/** The resources in a denial that concerns a schedule's other tubes, and not the one that the request names. */
export const scheduleTubes = {
  owner: 'the tube of the schedule that has this name',
  flow: "each tube of the schedule's flow"
} as const

export const deniesOtherTube = (text: Text): boolean => Object.values(scheduleTubes).some(words => has(text, words))

/** Ends a denial with its tube, because a request can name several. */
export const withDeniedTube = (beginning: string, tube: string): string => `${beginning} ${tubeResource(tube)}`

const deniedTube = new RegExp(`${tubeResource('')}(.*)$`, 's')

export const deniedTubeIn = (text: Text): string | undefined => deniedTube.exec(text ?? '')?.[1]

// ---- settings

export const unknownTopicSetting = (name: string): string => `unknown topic setting ${name}`
export const unknownGroupSetting = (name: string): string => `Unknown group config name: ${name}`

/** It also recognizes Apache Kafka's sentences. */
export const isUnknownSetting = (text: string, name: string): boolean => /^unknown/i.test(text) && text.endsWith(name)

export const fixedSettingText = (name: string): string => `${name} cannot change while the broker runs`
/** Follows {@link fixedSettingText} if the name means nothing. */
export const noSuchSetting = '; RingMQ has no such setting'

export const unknownBrokerSettingIn = (text: string): string | undefined =>
  text.endsWith(fixedSettingText('') + noSuchSetting) ? text.split(' ')[0] : undefined

/** @param others  the number of further topics that the defaults do not suit */
export const unsuitedTopicText = (name: string, others: number, reason: string): string =>
  `the defaults do not suit topic ${name}${others === 0 ? '' : ` and ${others} more`}: ${reason}`

export function unsuitedTopicIn (text: Text): { name: string, others: number } | undefined {
  const [, name, others = 0] = /^the defaults do not suit topic ([^ :]+)(?: and (\d+) more)?:/.exec(text ?? '') ?? []
  return name === undefined ? undefined : { name, others: Number(others) }
}

export const otherValueText = (tube: string, idempotencyKey: string): string =>
  `a job of ${JSON.stringify(tube)} has the idempotency key ${JSON.stringify(idempotencyKey)} and another value, so ` +
  'nothing was stored; use another key, add to keep the first value, or debounceId to keep the last'

/** Explains the refusal of something that 0.7.0 cannot do. */
export const needsUpgradeText = (what: string): string => `upgrade all brokers to use ${what}`
export const scheduleExistsText = 'a schedule with this name exists; edit that one, or choose another name'
export const ownRetriesFeature = "a job's own retries and backOff"

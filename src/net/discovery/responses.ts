/**
 * Validates the discovery messages of other brokers before they are used. Every known field is checked, and unknown
 * fields are dropped.
 */
import { type Founder, hostPattern, type PeerAddress } from '../../base/address.ts'
import { ErrorCode, errorName, isRetriable } from '../../protocol/domain/error-code.ts'
import type { MemberId, NodeId } from '../../base/ids.ts'
import type { Discovered, JoinResponse, JoinRequest } from './peer-calls.ts'

const namePattern = /^[\w.-]{1,128}$/
const idPattern = /^[\w-]{1,64}$/
/** The maximum length of a list. It exceeds the size of any cluster, so a longer list is malformed. */
const listMax = 10_000
const reasonMax = 1000

type Fields = Readonly<Record<string, unknown>>

/** @throws Error  if the value is not a response to `discover` */
export function readDiscovered (value: unknown): Discovered {
  const fields = object(value)
  const clusterId = fields.clusterId === undefined || fields.clusterId === null
    ? undefined
    : text(fields, 'clusterId', idPattern)
  return {
    nodeName: text(fields, 'nodeName', namePattern),
    directoryId: text(fields, 'directoryId', idPattern),
    host: text(fields, 'host'),
    port: number(fields, 'port', 1, 65535),
    endpoints: list(fields, 'endpoints', endpoint => {
      if (typeof endpoint !== 'string' || endpoint.length > 300) throw malformed('endpoints')
      return endpoint
    }),
    clusterId,
    member: clusterId === undefined ? 0 : number(fields, 'member', 0),
    nodeId: clusterId === undefined ? 0 : number(fields, 'nodeId', 0),
    founders: clusterId === undefined ? [] : list(fields, 'founders', readFounder),
    ...readIncarnation(fields),
    ...fields.backupId !== undefined && { backupId: text(fields, 'backupId', idPattern) },
    ...readRack(fields),
    ...readDefaults(fields)
  }
}

/**
 * Parses the controller's `joined` reply, and classifies its error if it has one.
 *
 * @throws Error  if the value is not a response to `join`
 */
export function readJoinResponse (value: unknown): JoinResponse {
  const fields = object(value)
  if (fields.kind !== 'joined') throw malformed('kind')
  const errorCode = number(fields, 'errorCode', -1, 2 ** 15 - 1)
  if (errorCode !== ErrorCode.NONE) {
    const reason = typeof fields.errorMessage === 'string'
      ? fields.errorMessage.slice(0, reasonMax)
      : errorName(errorCode)
    // A broker with this name is registered. It may be this very broker from before its disk was erased, in which case
    // the name becomes free when the old session expires.
    if (errorCode === ErrorCode.DUPLICATE_RESOURCE) return { kind: 'taken', reason }
    if (errorCode === ErrorCode.BROKER_ID_NOT_REGISTERED) return { kind: 'removed', reason }
    if (errorCode === ErrorCode.UNSUPPORTED_VERSION) {
      const advice = "run the cluster's version here, or upgrade the cluster first; a new one needs all its founders"
      return { kind: 'refused', reason: `${reason}: ${advice}` }
    }
    return { kind: isRetriable(errorCode) ? 'later' : 'refused', reason }
  }
  return {
    kind: 'registered',
    clusterId: text(fields, 'clusterId', idPattern),
    nodeId: number(fields, 'nodeId', 1),
    member: number(fields, 'member', 1),
    peers: list(fields, 'peers', readPeer)
  }
}

/**
 * Validates a join request on the receiving broker, before the controller sees it.
 * @throws Error  if the value is not a join request
 */
export function readJoinRequest (value: unknown): JoinRequest {
  const fields = object(value)
  const features = object(fields.features)
  return {
    name: text(fields, 'name', namePattern),
    directoryId: text(fields, 'directoryId', idPattern),
    host: text(fields, 'host'),
    port: number(fields, 'port', 1, 65535),
    raftHost: text(fields, 'raftHost'),
    raftPort: number(fields, 'raftPort', 1, 65535),
    rack: readRack(fields).rack ?? null,
    features: { min: number(features, 'min', 0), max: number(features, 'max', 0) },
    ...readIncarnation(fields),
    ...fields.yields === true && { yields: true }
  }
}

function readPeer (value: unknown): PeerAddress {
  const fields = object(value)
  return {
    member: number(fields, 'member', 1) as MemberId,
    nodeId: number(fields, 'nodeId', 1) as NodeId,
    host: text(fields, 'host', hostPattern),
    port: number(fields, 'port', 0, 65535)
  }
}

function readFounder (value: unknown): Founder {
  const fields = object(value)
  return {
    ...readPeer(fields),
    nodeName: text(fields, 'nodeName', namePattern),
    directoryId: text(fields, 'directoryId', idPattern),
    ...readRack(fields),
    ...readDefaults(fields)
  }
}

function readIncarnation (fields: Fields): { incarnation?: number } {
  return fields.incarnation === undefined ? {} : { incarnation: number(fields, 'incarnation', 0, 2 ** 32 - 1) }
}

function readRack (fields: Fields): { rack?: string } {
  return fields.rack === null || fields.rack === undefined ? {} : { rack: text(fields, 'rack', /^[^\n]{1,4096}$/) }
}

function readDefaults (fields: Fields): Pick<Founder, 'topicDefaults'> {
  if (fields.topicDefaults === undefined) return {}
  const values = object(fields.topicDefaults)
  const names = Object.keys(values)
  if (names.length > listMax || !names.every(name => namePattern.test(name))) throw malformed('topicDefaults')
  return { topicDefaults: Object.fromEntries(names.map(name => [name, text(values, name, namePattern)])) }
}

const malformed = (field: string): Error => new Error(`not understood: its field ${field} is wrong`)

function object (value: unknown): Fields {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw malformed('kind')
  return value as Fields
}

function text (fields: Fields, name: string, pattern = /^[^\s\0]{1,255}$/): string {
  const value = fields[name]
  if (typeof value !== 'string' || !pattern.test(value)) throw malformed(name)
  return value
}

function number (fields: Fields, name: string, min: number, max = 2 ** 31 - 1): number {
  const value = fields[name]
  if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max) throw malformed(name)
  return value
}

function list<T> (fields: Fields, name: string, read: (item: unknown) => T): T[] {
  const value = fields[name]
  if (!Array.isArray(value) || value.length > listMax) throw malformed(name)
  return value.map(read)
}

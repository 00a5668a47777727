/** Reads a flow from JSON: a job with `children`, whose fields are named after the flags of `jobs put`. */
import { digitsOf } from '../../base/text/exact-json.ts'
import { JsonText, parseKeeping } from '../../base/text/json-text.ts'
import { suggestion } from '../../base/text/nearest.ts'
import { decodeText } from '../../base/text/text-encoding.ts'
import { flattenFlow, type FlowNode } from '../../client/jobs/flow-tree.ts'
import type { NewJob } from '../../client/jobs/job-client.ts'
import { usageError } from '../failure.ts'
import { reject } from '../terminal/times.ts'
import { parseJobShape, shapeFlags } from './job-arguments.ts'

const fields = ['tube', 'body', 'children', ...shapeFlags]

export function parseFlow (bytes: Uint8Array): NewJob[] {
  let tree: unknown
  try {
    tree = parseKeeping(decodeText(bytes), path => path.at(-1) === 'body')
  } catch (error) {
    throw usageError(`the flow is not JSON: ${(error as Error).message}`)
  }
  const { onChildFailure = 'fail', ...root } = objectAt(tree, '')
  if (onChildFailure !== 'fail' && onChildFailure !== 'run') {
    reject('onChildFailure', digitsOf(onChildFailure) ?? String(onChildFailure), 'fail, run')
  }
  return flattenFlow(root, { read: readJob, errorOf: usageError }).map(job => ({ ...job, onChildFailure }))
}

/** Checks that a node is an object and drops its null fields, since many serializers write null for "not set". */
function objectAt (node: unknown, path: string): Record<string, unknown> {
  if (typeof node === 'object' && node !== null && !Array.isArray(node) && digitsOf(node) === undefined) {
    return Object.fromEntries(Object.entries(node).filter(([, value]) => value !== null))
  }
  throw usageError(`${path.slice(0, -1) || 'the flow'} must be an object such as {"tube": "emails", "body": "hello"}`)
}

function readJob (node: unknown, path: string): FlowNode<Omit<NewJob, 'priority'> & Partial<Pick<NewJob, 'priority'>>> {
  const { tube, body, children = [], ...options } = objectAt(node, path)
  const flags: Record<string, string> = {}
  for (const [name, value] of Object.entries(options)) {
    if (name === 'onChildFailure') throw usageError(`${path}${name}: only the root sets the policy of a flow`)
    if (!fields.includes(name)) {
      const advice = suggestion(name, fields) || `; the fields are ${fields.join(', ')}`
      throw usageError(`${path}${name} is not a field of a job${advice}`)
    }
    const text = typeof value === 'string' || typeof value === 'number' ? String(value) : digitsOf(value)
    if (text === undefined) throw usageError(`${path}${name} must be a text or a number`)
    flags[name] = text
  }
  if (typeof tube !== 'string') throw usageError(`${path}tube must be the name of a tube`)
  if (!Array.isArray(children)) throw usageError(`${path}children must be a list of jobs`)
  const json = body instanceof JsonText ? body.text : ''
  const text = json.startsWith('"') ? JSON.parse(json) as string : json
  const { priority, ...shape } = parseJobShape(tube, flags, name => path + name)
  // A job without a priority of its own gets its parent's.
  return { job: { ...shape, ...'priority' in flags && { priority }, body: Buffer.from(text) }, children }
}

/** Parses the flag `--header NAME=VALUE` of the commands that send messages. */
import { reject } from './times.ts'

/** Groups header values by name, which is the form that the SDK's producers take. */
export function groupHeaders<Value> (headers: ReadonlyArray<[name: string, value: Value]>): Record<string, Value[]> {
  const byName = Map.groupBy(headers, ([name]) => name)
  return Object.fromEntries(Array.from(byName, ([name, same]) => [name, same.map(([, value]) => value)]))
}

export function parseHeader (text: string): [name: string, value: string] {
  const at = text.indexOf('=')
  return at < 1 ? reject('--header', text, 'NAME=VALUE') : [text.slice(0, at), text.slice(at + 1)]
}

/** Parses the flag `--header NAME=VALUE` of the commands that send one message. */
import { reject } from './times.ts'

export function parseHeader (text: string): [name: string, value: string] {
  const at = text.indexOf('=')
  return at < 1 ? reject('--header', text, 'NAME=VALUE') : [text.slice(0, at), text.slice(at + 1)]
}

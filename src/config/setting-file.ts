/** Reads a file that a setting names, such as a password or a certificate. An error never quotes its content. */
import { readFile } from 'node:fs/promises'
import { decodeText } from '../base/text/text-encoding.ts'

export class SettingFileError extends Error {}

/**
 * @param name  what an error calls the file
 * @throws SettingFileError  also if the file is empty, because Node.js trusts the public authorities if a CA is empty
 */
export async function readSettingFile (name: string, path: string, decode = decodeText): Promise<string> {
  const text = await readFile(path).then(decode).catch(({ code, message }: NodeJS.ErrnoException) => {
    throw new SettingFileError(code === undefined ? `${name} is ${message}` : `${name} cannot be read (${code})`)
  })
  if (text.trim() === '') throw new SettingFileError(`${name} is empty`)
  return text
}

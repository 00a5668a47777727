/** Quotes text for a shell, in the commands that the CLI and the console suggest. */
import { unprintable } from './printable.ts'

/** Returns one shell word. Unprintable characters become escapes, so what a user reads is what the shell runs. */
export function quotedForShell (word: string): string {
  if (/^[\w@%+:,./-]+$/.test(word)) return word
  if (word.search(unprintable) < 0) return `'${word.replaceAll("'", "'\\''")}'`
  return `$'${word.replace(/['\\]/g, '\\$&').replace(unprintable, octal)}'`
}

export function octal (character: string): string {
  return [...new TextEncoder().encode(character)].map(byte => `\\${byte.toString(8).padStart(3, '0')}`).join('')
}

/** Matches the characters that a terminal does not print or treats as control codes, including line breaks. */
export const unprintable = /[\p{C}\p{Zl}\p{Zp}]/gu

/** Escapes the unprintable characters in a line of JSON, whose values stay the same. */
export function printableJson (line: string): string {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  return line.replaceAll(unprintable, found => found === '\n' ? found : found.split('').map(escaped).join(''))
}

/**
 * Escapes unprintable characters in the form `\u{1b}`, so that user input cannot break out of its line. Applying it
 * twice changes nothing.
 */
export function printable (text: string): string {
  return text.replaceAll(unprintable, character => `\\u{${character.codePointAt(0)!.toString(16)}}`)
}

/** Matches the characters that a terminal does not print or treats as control codes, including line breaks. */
const unprintable = /[\p{C}\p{Zl}\p{Zp}]/gu

/**
 * Escapes unprintable characters in the form `\u{1b}`, so that user input cannot break out of its line. Applying it
 * twice changes nothing.
 */
export function printable (text: string): string {
  return text.replaceAll(unprintable, character => `\\u{${character.codePointAt(0)!.toString(16)}}`)
}

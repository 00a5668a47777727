/** Everything that a terminal does not print, or takes for an order. Line ends are among it. */
const unprintable = /[\p{C}\p{Zl}\p{Zp}]/gu

/** Returns text of users so that it cannot break out of its line: `\u{1b}` stands for what is unprintable. What it returns it does not change again. */
export function printable (text: string): string {
  return text.replaceAll(unprintable, character => `\\u{${character.codePointAt(0)!.toString(16)}}`)
}

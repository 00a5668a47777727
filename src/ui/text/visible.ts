/** Turns characters that would be invisible, or would reorder their neighbours, into visible text. */

/** Controls, format characters (among them the bidirectional ones), lone surrogates and line separators. */
export const hiddenCharacters = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu

/** A zero-width joiner between two pictographs is part of one emoji. */
const hiddenOrJoiner = new RegExp(
  `(?<=[\\p{Extended_Pictographic}\\p{Emoji_Modifier}]\\uFE0F?)(\\u200D)(?=\\p{Extended_Pictographic})|${hiddenCharacters.source}`,
  'gu'
)

/** Shows ASCII controls as their pictures (␀) and other hidden characters by number (‹U+202E›). */
export function visible (text: string, { keepsLines = false } = {}): string {
  return text.replace(hiddenOrJoiner, (character, joiner: string | undefined) => {
    if (joiner !== undefined || (keepsLines && (character === '\n' || character === '\t'))) return character
    const code = character.codePointAt(0)!
    if (code < 0x20) return String.fromCodePoint(0x2400 + code)
    return `‹U+${code.toString(16).toUpperCase().padStart(4, '0')}›`
  })
}

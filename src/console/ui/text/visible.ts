/** Turns characters that would be invisible, or would reorder their neighbours, into visible text. */

/** Controls, format characters (among them the bidirectional ones), lone surrogates and line separators. */
export const hiddenCharacters = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu

/** A zero-width joiner between two pictographs is part of one emoji. */
const emojiJoiner = /(?<=[\p{Extended_Pictographic}\p{Emoji_Modifier}]\uFE0F?)(\u200D)(?=\p{Extended_Pictographic})/u
const hiddenOrJoiner = new RegExp(`${emojiJoiner.source}|${hiddenCharacters.source}`, 'gu')

const names: Readonly<Record<string, string>> = { '\0': 'NUL', '\t': 'TAB', '\n': 'LF', '\r': 'CR', '\u001b': 'ESC' }

/** Replaces invisible characters with labels such as ‹LF› or ‹U+202E›, since many fonts have no symbols for them. */
export function visible (text: string, { keepsLines = false } = {}): string {
  return text.replace(hiddenOrJoiner, (character, joiner: string | undefined) => {
    if (joiner !== undefined || (keepsLines && (character === '\n' || character === '\t'))) return character
    return `‹${names[character] ?? `U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}`}›`
  })
}

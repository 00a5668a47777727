/**
 * Splits a .proto file into the tokens that protobufjs expects. Protobuf allows spaces and comments around the dots of
 * a name, after a minus and between the pieces of a string, so these are joined. The number of lines stays the same.
 */

const tokenPattern = new RegExp(
  [
    /\s+|\/\/[^\n]*|\/\*[^]*?(?:\*\/|$)/,
    /"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|'[^'\\\n]*(?:\\.[^'\\\n]*)*'?/,
    /\.?\d[\w.]*(?:(?<=[eE])[+-]\d+)?|\w+|[^]/
  ].map(({ source }) => source).join('|'),
  'g'
)

const escapePattern = /\\(?:([0-7]{1,3})|[xX]([\da-fA-F]{1,2})|(u[\da-fA-F]{4}|U000[\da-fA-F]{5})|(.))/g
const controls: Readonly<Record<string, string>> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }

/** Yields white space in place of comments. */
export function* tokensOf (source: string): Generator<string> {
  let [before, space] = [';', '']
  let pieces = ['']
  for (const [piece] of source.replace(/\r\n?/g, '\n').matchAll(tokenPattern)) {
    if (/^(\s|\/[/*])/.test(piece)) space += piece.replace(/[^\n]+/g, ' ')
    else if (continues(before, pieces, piece)) pieces.push(piece)
    else {
      if (pieces[0] !== '') yield before = joined(pieces)
      if (space !== '' || piece === '.') yield space || ' '
      pieces = [piece]
      space = ''
    }
  }
  yield joined(pieces)
}

const isString = (piece: string): boolean => piece.length > 1 && /^["']/.test(piece) && piece.at(-1) === piece[0]

function continues (before: string, pieces: readonly string[], piece: string): boolean {
  const last = pieces.at(-1)!
  if (last === '.' || last === '-') return /^\.?\w/.test(piece)
  if (piece !== '.') return isString(last) && isString(piece)
  // After a keyword, a dot begins a full name.
  return /^\w/.test(last) &&
    (pieces.length > 1 || !/^(?:[;{}](?:optional|required|repeated|extend)|\(stream)$/.test(before + last))
}

function joined (pieces: readonly string[]): string {
  if (!isString(pieces[0]!)) return pieces.join('').replace(/^(-?0)X/, '$1x')
  if (pieces.length === 1 && !pieces[0]!.includes('\\')) return pieces[0]!
  const text = Buffer.from(pieces.map(piece => bytesOf(piece.slice(1, -1))).join(''), 'latin1').toString()
  // protobufjs drops most other escapes.
  return `"${text.replace(/["\\\n]/g, character => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`)}"`
}

/** Escapes in octal and hexadecimal stand for single bytes of UTF-8. The result has a character for each byte. */
function bytesOf (literal: string): string {
  const utf8 = (text: string): string => Buffer.from(text).toString('latin1')
  return utf8(literal).replace(escapePattern, (_, octal?: string, hex?: string, point?: string, other?: string) => {
    if (other !== undefined) return controls[other] ?? other
    if (point !== undefined) return utf8(String.fromCodePoint(parseInt(point.slice(1), 16)))
    return String.fromCharCode(octal === undefined ? parseInt(hex!, 16) : parseInt(octal, 8))
  })
}

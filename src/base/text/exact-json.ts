/** Parses JSON without rounding its numbers, because messages often hold 64-bit ids. */

/** Node.js has these functions, but TypeScript's library does not declare them yet. */
const json = JSON as unknown as {
  parse(text: string, reviver: (key: string, value: unknown, context: { source: string }) => unknown): unknown
  rawJSON(source: string): object
  isRawJSON(value: unknown): value is { rawJSON: string }
}

/** Matches numbers that parsing might round. A double holds 15 digits exactly, and exponents up to 308. */
const mayRound = /[\d.]{16}|[eE][+-]?\d{3}/

/**
 * Like `JSON.parse`, but a number that would be rounded is returned as a `JSON.rawJSON` object, which `JSON.stringify`
 * writes with the original digits.
 * @throws SyntaxError, or RangeError if the text is nested too deeply
 */
export function parseExactly (text: string): unknown {
  if (!mayRound.test(text)) return JSON.parse(text)
  return json.parse(
    text,
    (_key, value, { source }) =>
      typeof value === 'number' && mayRound.test(source) && String(value) !== source ? json.rawJSON(source) : value
  )
}

/** Returns the digits of a number that {@link parseExactly} kept as text to avoid rounding, otherwise undefined. */
export const digitsOf = (value: unknown): string | undefined => json.isRawJSON(value) ? value.rawJSON : undefined

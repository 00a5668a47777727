/**
 * Indents JSON for display. It works on the text, because parsing would round large numbers and drop repeated keys.
 */

export interface Token {
  readonly kind: 'key' | 'string' | 'literal' | 'layout'
  readonly text: string
}

const indentMax = 40

/** Returns the tokens of an indented form, or nothing if the text is not a JSON object or array. */
export function indentedJson (text: string): Token[] | undefined {
  if (!isStructure(text)) return undefined
  const parts = text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g)!
  let depth = 0
  const line = (): string => `\n${'  '.repeat(Math.min(depth, indentMax))}`
  return parts.map((part, index): Token => {
    if (part === '{' || part === '[') depth++
    if (part === '}' || part === ']') depth--
    if ('{[,'.includes(part)) return { kind: 'layout', text: part + line() }
    if ('}]'.includes(part)) return { kind: 'layout', text: line() + part }
    if (part === ':') return { kind: 'layout', text: ': ' }
    if (/^[{[]/.test(part)) return { kind: 'layout', text: part.replace(/\s/g, '') }
    return { kind: !part.startsWith('"') ? 'literal' : parts[index + 1] === ':' ? 'key' : 'string', text: part }
  })
}

function isStructure (text: string): boolean {
  if (!/^\s*[{[]/.test(text)) return false
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

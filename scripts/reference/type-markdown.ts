/** Renders a public type as a Markdown section. */
import { type Call, type Doc, type Property, type PublicType, typeNames } from './public-types.ts'

/** Returns the link to a type's section relative to the current page, or undefined for an external type. */
export type Link = (name: string) => string | undefined

export function typeSection (
  { name, doc, declaration, properties, calls, isDisposable, interfaces }: PublicType,
  link: Link
): string {
  return [
    `## ${name}`,
    prose(doc.text),
    ...details(doc),
    ...declaration === undefined ? [] : [code(declaration), ...typeLinks(declaration, link, name)],
    ...properties.length === 0 ? [] : [table(properties, link)],
    ...interfaces.map(each => `It implements [${each}](${link(each)}), which documents its methods.`),
    ...isDisposable ? ['`await using` closes it at the end of the block.'] : [],
    ...calls.flatMap(call => callSection(call, link, name))
  ].filter(text => text !== '').join('\n\n')
}

function callSection ({ title, signature, doc }: Call, link: Link, type: string): string[] {
  const heading = title.startsWith(`${type}(`) ? [] : [`### ${title}`]
  return [...heading, code(signature), prose(doc.text), ...details(doc), ...typeLinks(signature, link, type)]
}

function table (properties: readonly Property[], link: Link): string {
  const rows = properties.map(({ name, isOptional, type, doc }) =>
    `| \`${name}${isOptional ? '?' : ''}\` | ${typeCell(type, link)} | ${
      prose(doc.text).replace(/\s+/g, ' ').replaceAll('|', '\\|')
    } |`
  )
  return ['| name | type | meaning |', '|---|---|---|', ...rows].join('\n')
}

function typeCell (type: string, link: Link): string {
  const text = `\`${type.replace(/\s+/g, ' ').replaceAll('|', '\\|')}\``
  const [, name] = /^(?:readonly )?([A-Z]\w+)(?:\[\])?(?: \| null)?$/.exec(type) ?? []
  const target = name === undefined ? undefined : link(name)
  return target === undefined ? text : `[${text}](${target})`
}

/** Renders the parameters, results and errors as a list, followed by the examples. */
function details ({ tags }: Doc): string[] {
  const of = (wanted: string): string[] => tags.filter(([name]) => name === wanted).map(([, text]) => text)
  const lines = [
    ...of('param').map(text => text.replace(/^(\w+)\s+/, '`$1`: ')),
    ...of('returns').map(text => `Returns ${text}`),
    ...of('throws').map(text =>
      text.replace(/^(\w+)\s*/, (_, name: string) => /Error$/.test(name) ? `Throws \`${name}\`: ` : `Throws ${name} `)
        .replace(/: $/, '')
    )
  ]
  return [lines.map(text => `- ${prose(text).replace(/\s+/g, ' ')}`).join('\n'), ...of('example').map(code)]
}

function typeLinks (text: string, link: Link, except: string): string[] {
  const names = [...new Set(text.match(typeNames))].filter(name => name !== except && link(name) !== undefined)
  return names.length === 0 ? [] : [`Types: ${names.map(name => `[${name}](${link(name)})`).join(', ')}`]
}

const code = (text: string): string => `\`\`\`ts\n${text}\n\`\`\``

/** Formats error codes as code, and turns paths of documentation pages into links. */
function prose (text: string): string {
  return text
    .replace(/(?<![`\w])([A-Z]{3,}(?:_[A-Z]+)+|CLOSED)(?![`\w])/g, '`$1`')
    .replace(/(?<![`/\w])docs\/([\w/-]+\.md)(#[\w-]+)?/g, '[$1](../../$1$2)')
}

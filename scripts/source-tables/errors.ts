/** A section for each error code of Kafka's protocol that brokers return. */
import { readFileSync } from 'node:fs'
import { ErrorCode, type ErrorName, isRetriable } from '../../src/protocol/domain/error-code.ts'
import { blocks, bullets, code, type Tables } from '../marked-tables.ts'
import { anchorOf } from '../site/contents.ts'
import { errorMeanings } from './error-meanings.ts'

const names = Object.keys(errorMeanings) as Array<keyof typeof errorMeanings>
const remedies = 'operations/client-errors.md'

/** Links to the section that has the error in its heading, or else in its text. */
function remedyOf (name: ErrorName, sections: readonly string[]): string {
  const naming = sections.filter(text => new RegExp(`\\b${name}\\b`).test(text)).map(text => text.split('\n')[0]!)
  const heading = naming.find(heading => heading.includes(name)) ?? naming[0]
  return heading === undefined ? '' : ` See [what to do](../${remedies}#${anchorOf(heading)}).`
}

function returned (): string {
  const sections = readFileSync(`docs/${remedies}`, 'utf8').split(/^##+ /m).slice(1)
  return blocks(...names.flatMap(name => {
    const meaning = errorMeanings[name]
    if (meaning === null) return []
    const facts = `Code ${ErrorCode[name]}, ${isRetriable(ErrorCode[name]) ? 'retriable' : 'not retriable'}.`
    return [`### ${name}`, `${facts} ${meaning}${remedyOf(name, sections)}`]
  }))
}

const unusedItem = (name: ErrorName): string =>
  `${code(name)}: ${ErrorCode[name]}${isRetriable(ErrorCode[name]) ? ', retriable' : ''}`

export const errorTables: Tables = {
  errors: returned,
  'other codes': () => bullets(names.filter(name => errorMeanings[name] === null).map(unusedItem))
}

/** Describes failures with their reason first, and repeats them briefly, because a long log is read from its end. */
import { stringify } from 'yaml'

export interface Failure {
  readonly file: string
  /** The file, the subtests, and the assertion's name or the error's message. */
  readonly title: string
  /** The lines that explain it, the most telling first. */
  readonly details: readonly string[]
  /**
   * The assertion's name and its line of code, or the error's message and fields. This is missing if the process has
   * failed, for example by dying or hanging.
   */
  readonly finding?: string | undefined
}

const summaryMax = { files: 20, failuresOfFile: 3, lines: 12, columns: 200, titleColumns: 1000 }
/** The fields of tap's diagnostics that say where a failure happened, and not why. */
const placeFields = ['at', 'stack', 'source', 'tapCaught']

/** Returns the lines of tap's diagnostics: the diff, other fields and causes, and then the stack. */
export function detailsOf (diagnostics: Readonly<Record<string, unknown>> | null): string[] {
  const { diff, stack, at } = diagnostics ?? {}
  const { fileName, lineNumber } = (at ?? {}) as { fileName?: string, lineNumber?: number }
  const withoutPlace = (key: unknown, value: unknown): unknown =>
    placeFields.includes(key as string) ? undefined : value
  const others = stringify({ ...diagnostics, diff: undefined }, withoutPlace, { lineWidth: 0 })
  const frames = typeof stack === 'string' ? stack : fileName === undefined ? '' : `${fileName}:${lineNumber}`
  return [...linesOf(diff), ...others === '{}\n' ? [] : linesOf(others), ...linesOf(frames).map(frame => `at ${frame}`)]
}

export function findingOf (name: string, diagnostics: Readonly<Record<string, unknown>> | null): string {
  // tap shows the lines around the failed one, and draws an arrow below it.
  const lines = linesOf(diagnostics?.source)
  const code = lines[lines.findIndex(line => /^-*\^$/.test(line)) - 1]
  const fields = detailsOf(diagnostics).filter(line => !line.startsWith('at '))
  return [name, code, ...fields].join('\n')
}

export const linesOf = (text: unknown): string[] => String(text ?? '').split('\n').filter(line => line.trim() !== '')

export const inFull = ({ title, details }: Failure): string => [`not ok  ${title}`, ...details].join('\n    ')

/** Returns the first failures of each file, with the first lines of each. */
export function failureSummary (failures: readonly Failure[]): string[] {
  if (failures.length === 0) return []
  const files = Array.from(Map.groupBy(failures, ({ file }) => file))
  const lines = files.slice(0, summaryMax.files).flatMap(([file, ofFile]) => {
    const omitted = ofFile.length - summaryMax.failuresOfFile
    return [
      ...ofFile.slice(0, summaryMax.failuresOfFile).map(briefly),
      ...omitted > 0 ? [`and ${omitted} more in ${file}`] : []
    ]
  })
  return ['', 'Failures:', ...lines, ...files.slice(summaryMax.files).map(([file]) => `not ok  ${file}`), '']
}

export function briefly (failure: Failure): string {
  const cut = (line: string, columns: number): string => line.length > columns ? `${line.slice(0, columns)}…` : line
  const details = failure.details.slice(0, summaryMax.lines).map(line => cut(line, summaryMax.columns))
  // A long diff must not hide the place.
  const frame = failure.details.find(line => line.startsWith('at '))
  if (frame !== undefined && failure.details.indexOf(frame) >= summaryMax.lines) details.push(frame)
  return inFull({ ...failure, title: cut(failure.title, summaryMax.titleColumns), details })
}

/** One thing that a release promises in its manual or in its tests. */
export interface Statement {
  readonly kind: 'sentence' | 'row' | 'example' | 'expectation'
  readonly path: string
  readonly line: number
  /** The heading above it, or the title of its test. */
  readonly scope: string
  /** The text on one line. */
  readonly text: string
  /** The text without its formatting. Statements with equal keys say the same. */
  readonly key: string
  /** The key of its whole paragraph or example. */
  readonly block?: string
}

export const oneLine = (text: string): string => text.replace(/\s+/g, ' ').trim()

/** Lists the changes of one operator that a source file allows, and says which tests judge them. */
import { posix } from 'node:path'
import ts from 'typescript'

export interface Mutant {
  readonly file: string
  readonly line: number
  /** The position of `from` in the file's text. */
  readonly start: number
  readonly from: string
  readonly to: string
  /** The line with the change, as in `if (a «< → <=» b)`. It identifies the mutant after the line has moved. */
  readonly text: string
  /** Such code runs once, when the first test loads the file. */
  readonly isOutsideFunctions: boolean
}

const pairs = ['< <=', '> >=', '=== !==', '&& ||', '&&= ||=', '+ -', '* /', '+= -=', '++ --', 'min max']
const opposites = new Map(pairs.map(pair => pair.split(' ') as [string, string]).flatMap(([a, b]) => [[a, b], [b, a]]))

/** A bug in a check changes nothing that the product does. */
function isCheck (node: ts.Node): boolean {
  if (ts.isCallExpression(node)) return node.expression.getText() === 'assert'
  return (ts.isMethodDeclaration(node) || ts.isFunctionDeclaration(node)) &&
    /^#?check\w*Invariants$/.test(node.name?.getText() ?? '')
}

const isText = (node: ts.Node): boolean =>
  ts.isStringLiteralLike(node) || ts.isTemplateExpression(node) ||
  (ts.isBinaryExpression(node) && node.operatorToken.getText() === '+' && (isText(node.left) || isText(node.right)))

function operatorOf (node: ts.Node): ts.Node | undefined {
  if (ts.isBinaryExpression(node)) return isText(node) ? undefined : node.operatorToken
  if (ts.isPostfixUnaryExpression(node)) return node.getLastToken()
  if (ts.isPropertyAccessExpression(node)) return node.expression.getText() === 'Math' ? node.name : undefined
  // The sign of a number such as -1 is no operation.
  const isPrefix = ts.isPrefixUnaryExpression(node) && !ts.isNumericLiteral(node.operand)
  return isPrefix ? node.getFirstToken() : undefined
}

export function mutantsOf (file: string, source: string): Mutant[] {
  const tree = ts.createSourceFile(file, source, ts.ScriptTarget.Latest, true)
  const lines = source.split('\n')
  const mutants: Mutant[] = []
  const visit = (node: ts.Node): void => {
    if (isCheck(node)) return
    const operator = operatorOf(node)
    const from = operator?.getText() ?? ''
    const to = from === '!' ? '' : opposites.get(from)
    if (operator !== undefined && to !== undefined) {
      const start = operator.getStart()
      const { line, character } = tree.getLineAndCharacterOfPosition(start)
      const [before, after] = [lines[line]!.slice(0, character), lines[line]!.slice(character + from.length)]
      const text = `${before}«${from} → ${to}»${after}`.trim()
      const isOutsideFunctions = ts.findAncestor(node, ts.isFunctionLike) === undefined
      mutants.push({ file, line: line + 1, start, from, to, text, isOutsideFunctions })
    }
    ts.forEachChild(node, visit)
  }
  visit(tree)
  return mutants.sort((a, b) => a.start - b.start)
}

/** The nearest folder of `test` that mirrors the file's folder, or one above it, and holds some of `tests`. */
export function testFolderOf (file: string, tests: readonly string[]): string {
  let folder = posix.dirname(file).replace(/^src/, 'test')
  while (folder.includes('/') && !tests.some(test => test.startsWith(`${folder}/`))) folder = posix.dirname(folder)
  return folder
}

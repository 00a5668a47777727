/** Finds what a test file expects: titles, assertions, awaited conditions, and the values that they compare with. */
import ts from 'typescript'
import { oneLine, type Statement } from './statement.ts'

const ofOneValue = /^(assert|until|(t|assert)\.(ok|notOk|error|resolves|doesNotThrow))$/
const ofTwoValues = /^(assert\.|t\.(equal|not|same|strict|match|has|type|throws|rejects|resolveMatch|emits))\w*$/

/** Describes the syntax tree, which has no layout, comments, quotes or trailing commas. */
function keyOf (node: ts.Node): string {
  if (ts.isParenthesizedExpression(node) || ts.isNonNullExpression(node) || ts.isAsExpression(node)) {
    return keyOf(node.expression)
  }
  const parts = [(node as ts.LiteralLikeNode).text ?? (node as ts.PrefixUnaryExpression).operator]
  node.forEachChild(child => {
    parts.push(keyOf(child))
  })
  return `${node.kind}(${parts.join()})`
}

/** True for a row in a table of cases, and for a variable whose name says that it is expected. */
function isExpectedValue (node: ts.Node): boolean {
  if (ts.isVariableDeclaration(node)) return /^(expected|wanted)/.test(node.name.getText())
  const isRow = ts.isArrayLiteralExpression(node) || ts.isObjectLiteralExpression(node)
  if (!isRow || !ts.isArrayLiteralExpression(node.parent)) return false
  const owner = ts.findAncestor(node.parent.parent, one => !ts.isAsExpression(one) && !ts.isSatisfiesExpression(one))!
  return ts.isForOfStatement(owner) || ts.isVariableDeclaration(owner)
}

export function statementsOfTest (path: string, code: string): Statement[] {
  const source = ts.createSourceFile(path, code, ts.ScriptTarget.ESNext, true)
  const found: Statement[] = []
  const visit = (node: ts.Node, scope: string): void => {
    const add = (key: string, text = node.getText()): void => {
      const line = source.getLineAndCharacterOfPosition(node.getStart()).line + 1
      found.push({ kind: 'expectation', path, line, scope, text: oneLine(text), key })
    }
    if (isExpectedValue(node)) return add(keyOf(node))
    if (ts.isCallExpression(node) && node.arguments.length > 0) {
      const [callee, first] = [node.expression.getText(), node.arguments[0]!]
      // The message after the values may change freely.
      const count = ofOneValue.test(callee) ? 1 : ofTwoValues.test(callee) ? 2 : 0
      if (count > 0) return add(callee + node.arguments.slice(0, count).map(keyOf).join())
      if (callee === 't.test') {
        scope = oneLine(first.getText()).replace(/^['"`]|['"`]$/g, '')
        add(keyOf(first), `t.test(${first.getText()})`)
      }
    }
    node.forEachChild(child => visit(child, scope))
  }
  visit(source, '')
  return found
}

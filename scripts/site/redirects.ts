/** Keeps the addresses in site/moved.json working on a host that only serves files. */
import { existsSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { addressOf } from './contents.ts'

/** Each former `PAGE` or `PAGE#ANCHOR`, and where its text is now. */
export const readMoves = (): Array<[from: string, to: string]> =>
  Object.entries(JSON.parse(readFileSync('site/moved.json', 'utf8')) as Record<string, string>)

/** The HTML that stands in for each removed page. The site's theme redirects the anchors of pages that remain. */
export function redirectPages (): Array<[address: string, html: string]> {
  const moves = readMoves()
  return moves.filter(([page]) => !page.includes('#') && !existsSync(page)).map(([page, successor]) => {
    const linkTo = (target: string): string => posix.relative(posix.dirname(addressOf(page)), addressOf(target))
    const anchors = moves.filter(([from]) => from.startsWith(`${page}#`))
      .map(([from, to]) => [from.slice(page.length), linkTo(to)])
    const link = linkTo(successor)
    const html = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Moved</title>
<link rel="icon" href="data:,">
<script>
const anchors = new Map(${JSON.stringify(anchors)})
location.replace(anchors.get(location.hash) ?? '${link}'${link.includes('#') ? '' : ' + location.hash'})
</script>
<p>This page has <a href="${link}">moved</a>.</p>
</html>
`
    return [addressOf(page), html]
  })
}

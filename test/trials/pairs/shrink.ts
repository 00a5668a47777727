/** Shortens a failing program, by leaving out one step, option or list element after another while it still fails. */

/** A program is malformed without these. */
const required = ['do', 'kind', 'topic', 'topics', 'groups', 'steps', 'messages', 'customers', 'group', 'ms', 'index']
const runsMax = 250

/** Yields the value without each of its parts in turn, beginning with the largest. */
function* smaller (value: any): Generator<any> {
  if (typeof value !== 'object') return
  if (Array.isArray(value)) {
    for (let i = value.length - 1; i >= 0; i--) yield value.toSpliced(i, 1)
    for (const [i, element] of value.entries()) for (const part of smaller(element)) yield value.with(i, part)
    return
  }
  for (const name of Object.keys(value).reverse()) {
    const { [name]: field, ...rest } = value
    const isNeeded = required.includes(name) || value.do === 'seek' || value.do === 'cancel'
    if (!isNeeded) yield rest
    for (const part of smaller(field)) yield { ...value, [name]: part }
  }
}

export async function shrink<Program> (
  program: Program,
  fails: (program: Program) => Promise<boolean>,
  isWellFormed = (_: Program) => true
): Promise<Program> {
  for (let runs = 0, index = 0, hasShrunk = false; runs < runsMax;) {
    const candidate: Program | undefined = smaller(program).drop(index).next().value
    if (candidate === undefined) {
      if (!hasShrunk) break
      ;[index, hasShrunk] = [0, false]
    } else if (isWellFormed(candidate) && ++runs > 0 && await fails(candidate)) [program, hasShrunk] = [candidate, true]
    else index++
  }
  return program
}

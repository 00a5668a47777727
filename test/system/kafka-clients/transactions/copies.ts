/** Whether each message of a topic is in its copy exactly once. */

const examplesMax = 5

/** @returns what is wrong; undefined: nothing. A message that was sent twice must be there twice. */
export function wrongCopies (input: readonly string[], output: readonly string[]): string | undefined {
  const left = new Map<string, number>()
  for (const value of input) left.set(value, (left.get(value) ?? 0) + 1)
  for (const value of output) left.set(value, (left.get(value) ?? 0) - 1)
  const told = (name: string, isSo: (count: number) => boolean): string[] => {
    const values = [...left].filter(([, count]) => isSo(count)).map(([value]) => value)
    return values.length === 0 ? [] : [`${values.length} ${name}: ${values.slice(0, examplesMax).join(', ')}`]
  }
  const wrong = [...told('missing', count => count > 0), ...told('too often', count => count < 0)]
  return wrong.length === 0 ? undefined : `${wrong.join('; ')}; of ${input.length} messages`
}

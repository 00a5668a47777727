/** Reads lines such as `name=value`, which forms use for headers and settings. */

/** A line without the separator is a name with an empty value. */
export function pairsOf (text: string | undefined, separator: string): Array<[name: string, value: string]> {
  return (text ?? '').split(/\r?\n/).filter(line => line.trim() !== '').map(line => {
    const [name, ...rest] = line.split(separator)
    return [name!.trim(), rest.join(separator).trim()]
  })
}

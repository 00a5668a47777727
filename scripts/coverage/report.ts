/** Sums up coverage by folder, and finds the pieces of code that never ran. */

/** Whether each line that counts has run, by file and in the order of the lines. */
export type Coverage = ReadonlyMap<string, ReadonlyMap<number, boolean>>

export function folderTable (coverage: Coverage): string[] {
  const row = (name: string, files: readonly string[]): string => {
    const lines = files.flatMap(file => [...coverage.get(file)!.values()])
    const percent = 100 * lines.filter(Boolean).length / Math.max(lines.length, 1)
    return `${String(lines.length).padStart(9)}${percent.toFixed(1).padStart(9)}  ${name}`
  }
  const files = [...coverage.keys()]
  const folders = Map.groupBy(files, file => file.split('/', 2).join('/'))
  return ['    lines    % run  folder', ...Array.from(folders, ([name, files]) => row(name, files)), row('src', files)]
}

/** Returns a row for each series of lines that never ran, the longest first. */
export function unusedPieces (coverage: Coverage): string[] {
  const pieces: Array<{ file: string, lines: number[] }> = []
  for (const [file, lines] of coverage) {
    let isInPiece = false
    for (const [line, hasRun] of lines) {
      if (!hasRun && !isInPiece) pieces.push({ file, lines: [] })
      if (!hasRun) pieces.at(-1)!.lines.push(line)
      isInPiece = !hasRun
    }
  }
  return pieces.sort((a, b) => b.lines.length - a.lines.length)
    .map(({ file, lines }) => `${String(lines.length).padStart(9)}  ${file}:${lines[0]}-${lines.at(-1)}`)
}
